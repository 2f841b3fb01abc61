//go:build linux && amd64

package kernel

import (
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

// lockWaiting is fcntl, which stops only for F_SETLKW and F_OFD_SETLKW.
func lockWaiting(t *thread, a args) outcome {
	fd := a[0].FD()
	command := a[1].Int()

	withoutWait := argument(unix.F_SETLK)
	if command == unix.F_OFD_SETLKW {
		withoutWait = unix.F_OFD_SETLK
	}

	result := t.real(argument(fd), withoutWait)
	isTaken := result == failure(unix.EAGAIN) || result == failure(unix.EACCES)
	if !isTaken {
		return result
	}
	return t.tryLater()
}

// sembuf is that struct.
type sembuf struct{ number, change, flags uint16 }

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

	for _, op := range tracee.GetAll[sembuf](t, operationsAt, int(count)) {
		if op.flags&unix.IPC_NOWAIT != 0 {
			return result
		}
	}

	if t.interrupted() {
		return failure(unix.EINTR)
	}
	return t.tryLater()
}
