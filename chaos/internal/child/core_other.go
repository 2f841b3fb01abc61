//go:build !linux

package child

// OnOneCore calls do. Only Linux can keep a process on one core.
func OnOneCore(do func()) { do() }

// StayOnCore does nothing.
func StayOnCore() (release func()) { return func() {} }

// LendCore returns a variable without effect.
func LendCore() (variable string, release func()) { return "RAFTLAB_CORE=", func() {} }

// HasLentCore returns false.
func HasLentCore() bool { return false }
