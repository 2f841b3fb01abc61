//go:build linux && amd64

package kernel

import (
	"slices"

	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/supervisor/tracee"
)

// Locks of files and semaphores are real. A call that would wait for one is tried again and again.

func flock(t *thread, a args) outcome {
	fd := a[0].FD()
	operation := a[1].Uint()

	result := t.real(argument(fd), argument(operation|unix.LOCK_NB))
	if result == failure(unix.EWOULDBLOCK) && operation&unix.LOCK_NB == 0 {
		return t.tryLater()
	}
	return result
}

// fcntl stops only for the commands that wait for a lock, and for those that order signals about a descriptor.
func fcntl(t *thread, a args) outcome {
	fd := a[0].FD()
	command := a[1].Int()
	lockAt := a[2].Pointer()

	switch command {
	case unix.F_SETLKW:
		return t.awaitLock(fd, unix.F_SETLK, lockAt)
	case unix.F_OFD_SETLKW:
		return t.awaitLock(fd, unix.F_OFD_SETLK, lockAt)
	}

	t.k.Ignore("SIGIO")
	return pass
}

// triesBeforeDeadlock takes about 40 ms. Each other waiter tries again in that time, so the holder that it has seen is no longer stale.
const triesBeforeDeadlock = 10

func (t *thread) awaitLock(fd descriptor, withoutWait argument, lockAt pointer) outcome {
	result := t.real(argument(fd), withoutWait)
	isTaken := result == failure(unix.EAGAIN) || result == failure(unix.EACCES)
	if !isTaken {
		return result
	}

	// Linux looks for a deadlock only between the locks of processes (fcntl(2), "Open file description locks").
	if withoutWait == unix.F_SETLK && t.tries >= triesBeforeDeadlock {
		t.lockHolder = t.findLockHolder(fd, lockAt)
		if t.isDeadlocked() {
			return failure(unix.EDEADLK)
		}
	}
	return t.tryLater()
}

// findLockHolder returns the id of a process whose lock is in the way. It is not positive if the lock belongs to no process of the service.
func (t *thread) findLockHolder(fd descriptor, lockAt pointer) int {
	copyAt := t.scratch()
	tracee.Put(t, copyAt, tracee.Get[unix.Flock_t](t, lockAt))
	result := t.real(argument(fd), unix.F_GETLK, argument(copyAt))

	found := tracee.Get[unix.Flock_t](t, copyAt)
	if result != 0 || found.Type == unix.F_UNLCK {
		return 0
	}
	return int(found.Pid)
}

// isDeadlocked reports whether the chain from a waiter to the holder of its lock leads back to the process.
func (t *thread) isDeadlocked() bool {
	waiter := t
	for range t.k.processes {
		holder := t.k.threadByID(waiter.lockHolder)
		if holder == nil || holder.p.stopped { // a stopped process does not try again
			return false
		}
		if holder.p == t.p {
			return true
		}

		i := slices.IndexFunc(holder.p.threads, func(other *thread) bool { return other.lockHolder > 0 })
		if i < 0 {
			return false
		}
		waiter = holder.p.threads[i]
	}
	return false
}

// sembuf is that struct.
type sembuf struct {
	_             uint16 // the number of the semaphore
	change, flags int16
}

func semop(t *thread, a args) outcome {
	set := a[0].Int()
	operationsAt := a[1].Pointer()
	count := a[2].Uint()

	return t.changeSemaphores(set, operationsAt, count, forever)
}

func semtimedop(t *thread, a args) outcome {
	set := a[0].Int()
	operationsAt := a[1].Pointer()
	count := a[2].Uint()
	timeoutAt := a[3].Pointer()

	return t.changeSemaphores(set, operationsAt, count, t.timespec(timeoutAt))
}

func (t *thread) changeSemaphores(set int32, operationsAt pointer, count uint32, d timeout) outcome {
	noTimeAt := t.scratch()
	tracee.Put(t, noTimeAt, unix.Timespec{})
	result := t.instead(unix.SYS_SEMTIMEDOP, argument(set), argument(operationsAt), argument(count), argument(noTimeAt))
	if result != failure(unix.EAGAIN) || t.expired(d) {
		return result
	}

	// The kernel does not say which operation has had to wait. One that adds never does.
	var mayWait, mustNotWait bool
	for _, op := range tracee.GetAll[sembuf](t, operationsAt, int(count)) {
		switch {
		case op.change > 0:
		case op.flags&unix.IPC_NOWAIT != 0:
			mustNotWait = true
		default:
			mayWait = true
		}
	}
	if mustNotWait && mayWait {
		return t.refuse("a semop in which only some operations may wait", unix.EAGAIN)
	}
	if mustNotWait {
		return result
	}

	if t.interrupted() {
		return failure(unix.EINTR)
	}
	return t.tryLater()
}
