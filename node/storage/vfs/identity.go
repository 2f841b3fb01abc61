package vfs

// Identity returns a text that distinguishes a file from its copies. A file keeps its identity when it is renamed,
// when its file system is mounted elsewhere and when the machine restarts. If the file system cannot tell a file from its copies,
// Identity returns an empty string.
func Identity(f File) string {
	if f, ok := f.(interface{ Identity() string }); ok {
		return f.Identity()
	}
	return ""
}
