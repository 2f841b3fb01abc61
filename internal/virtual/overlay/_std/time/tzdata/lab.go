package tzdata

// LabRegister does what the init function does, for the packages whose init functions run earlier.
func LabRegister() { registerLoadFromEmbeddedTZData(loadFromEmbeddedTZData) }
