//go:build linux && amd64

package kernel

import (
	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/supervisor/sandbox"
	"raftlab/harness/cluster/virtual/internal/supervisor/tracee"
)

// priorities have no effect, because the seed alone orders the threads. A program only reads what it has set, and a child inherits it.
type priorities struct {
	niceness      int32
	policy        int32
	io            int32
	excludedCores uint8
}

const allCores = 1<<sandbox.Cores - 1

// prioritiesOf returns those of the thread with an id, or with zero those of the caller. A thread that the supervisor does not run, such
// as a zombie, has the usual ones.
func (t *thread) prioritiesOf(id int32) *priorities {
	if id == 0 {
		return &t.priorities
	}
	if other := t.k.threadByID(int(id)); other != nil {
		return &other.priorities
	}
	return &priorities{}
}

// prioritiesFor is prioritiesOf for the calls that can also mean a process group or a user.
func (t *thread) prioritiesFor(isOneThread bool, id int32) *priorities {
	if !isOneThread {
		t.k.Ignore("the priority of a process group or a user")
		return &priorities{}
	}
	return t.prioritiesOf(id)
}

// The range of the niceness.
const nicenessMin, nicenessMax = -20, 19

func getpriority(t *thread, a args) outcome {
	which := a[0].Int()
	id := a[1].Int()

	// A negative result would be an error, so the kernel returns 20 minus the niceness (getpriority(2)).
	return outcome(20 - t.prioritiesFor(which == unix.PRIO_PROCESS, id).niceness)
}

func setpriority(t *thread, a args) outcome {
	which := a[0].Int()
	id := a[1].Int()
	niceness := a[2].Int()

	t.prioritiesFor(which == unix.PRIO_PROCESS, id).niceness = min(max(niceness, nicenessMin), nicenessMax)
	return 0
}

// ioOfThread is IOPRIO_WHO_PROCESS.
const ioOfThread = 1

func ioprioGet(t *thread, a args) outcome {
	which := a[0].Int()
	id := a[1].Int()

	return outcome(t.prioritiesFor(which == ioOfThread, id).io)
}

func ioprioSet(t *thread, a args) outcome {
	which := a[0].Int()
	id := a[1].Int()
	priority := a[2].Int()

	if priority < 0 {
		return failure(unix.EINVAL)
	}
	t.prioritiesFor(which == ioOfThread, id).io = priority
	return 0
}

func getscheduler(t *thread, a args) outcome {
	id := a[0].Int()

	return outcome(t.prioritiesOf(id).policy)
}

func setscheduler(t *thread, a args) outcome {
	id := a[0].Int()
	policy := a[1].Int()

	switch policy &^ unix.SCHED_RESET_ON_FORK {
	case unix.SCHED_NORMAL, unix.SCHED_BATCH, unix.SCHED_IDLE:
		t.prioritiesOf(id).policy = policy
	case unix.SCHED_FIFO, unix.SCHED_RR: // a program may rely on it that no other thread runs in between
		t.k.Ignore("a real-time priority")
	default:
		return failure(unix.EINVAL)
	}
	return 0
}

func getaffinity(t *thread, a args) outcome {
	id := a[0].Int()
	size := a[1].Uint()
	maskAt := a[2].Pointer()

	const maskSize = 8
	if size == 0 || size%maskSize != 0 {
		return failure(unix.EINVAL)
	}
	tracee.Put(t, maskAt, uint64(allCores&^t.prioritiesOf(id).excludedCores))
	return maskSize
}

func setaffinity(t *thread, a args) outcome {
	id := a[0].Int()
	maskAt := a[2].Pointer()

	// Linux refuses a mask without any of its cores. But the user has chosen it for a machine that may have more than ours.
	cores := tracee.Get[uint8](t, maskAt) & allCores
	if cores != 0 {
		t.prioritiesOf(id).excludedCores = allCores &^ cores
	}
	return 0
}
