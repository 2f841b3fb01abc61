//go:build !linux

package child

// OnOneCore calls do. Only Linux can keep a process on one core.
func OnOneCore(do func()) { do() }

// StayOnCore does nothing.
func StayOnCore() (release func()) { return func() {} }
