package labguest

import "syscall"

// The real kernel keeps the locks of files. A wait in it would stop all goroutines, so a call that must wait tries again after each
// release.

// The commands of fcntl for locks that belong to an open file: F_OFD_GETLK, F_OFD_SETLK and F_OFD_SETLKW.
const getOwnLock, setOwnLock, awaitOwnLock = 36, 37, 38

var released chan struct{} // nil if no goroutine waits

// unlocked is called after each call that may have released a lock.
func unlocked() {
	if released != nil {
		close(released)
		released = nil
	}
}

func lock(c *request, waits bool) (uintptr, errno) {
	for {
		result, err := c.Do()
		if err == 0 {
			unlocked()
		}
		if err != syscall.EAGAIN || !waits {
			return result, err
		}
		if released == nil {
			released = make(chan struct{})
		}
		<-released
	}
}

func flock(c *request) (uintptr, errno) {
	waits := c.Arg(1)&syscall.LOCK_NB == 0
	c.Set(1, c.Arg(1)|syscall.LOCK_NB)
	return lock(c, waits)
}

func lockRange(c *request) (uintptr, errno) {
	switch c.Arg(1) {
	case syscall.F_SETLKW:
		c.Set(1, syscall.F_SETLK)
		return lock(c, true)
	case awaitOwnLock:
		c.Set(1, setOwnLock)
		return lock(c, true)
	case syscall.F_GETLK, getOwnLock:
		result, err := c.Do()
		if l := (*syscall.Flock_t)(c.Pointer(2)); err == 0 && l.Type != syscall.F_UNLCK && l.Pid > 0 {
			l.Pid = syscall.LabPID
		}
		return result, err
	}
	return lock(c, false)
}
