//go:build linux && amd64

package kernel

import (
	"time"

	"raftlab/harness/cluster/virtual/internal/supervisor/protocol"
	"raftlab/harness/cluster/virtual/internal/supervisor/tracee"
	"raftlab/internal/virtual/wire"
)

// busyPeriod is the time since all threads of the service last waited. A call takes only microseconds of virtual time, so a loop nearly
// stops the clock even if it makes calls. The supervisor only measures such a period: the lab decides whether it is a loop.
type busyPeriod struct {
	began    int64
	cpu      time.Duration // real, of the programs and of the supervisor
	reported time.Duration // the part of it that the lab knows

	isMeasured bool
}

// busyMax ends a period of a service that lets the clock advance although it never waits, such as one that polls.
const busyMax = 5 * second

// reportEvery is the CPU time between two reports of one period.
const reportEvery = time.Second

// endBusyPeriod begins a new period if the service is idle, or if its clock has moved on.
func (k *kernel) endBusyPeriod() {
	isIdle := len(k.ready) == 0 && k.resting == 0
	if !isIdle && !k.wasIdle && k.now-k.busy.began < busyMax {
		return
	}

	if k.busy.reported > 0 {
		k.Tell(wire.Message{Op: protocol.Busy})
	}
	k.busy = busyPeriod{began: k.now}
	k.wasIdle = isIdle
}

// measureBusyPeriod adds the CPU time since its last call. It depends on real time, so it changes nothing that a program can see.
func (k *kernel) measureBusyPeriod() {
	used := sinceLastLook(0, &k.measured)
	for _, p := range k.processes {
		used += sinceLastLook(p.pid, &p.measured)
	}

	if !k.busy.isMeasured { // the time may belong to earlier periods
		k.busy.isMeasured = true
		return
	}

	k.busy.cpu += used
	if k.busy.cpu >= k.busy.reported+reportEvery {
		k.busy.reported = k.busy.cpu
		k.Tell(wire.Message{Op: protocol.Busy, A: int64(k.busy.cpu), B: k.busy.began})
		k.await()
	}
}

// sinceLastLook returns by how much the CPU time of a process has grown beyond `measured`, and updates that.
func sinceLastLook(pid int, measured *time.Duration) time.Duration {
	grown := max(0, tracee.CPUTime(pid)-*measured)
	*measured += grown
	return grown
}
