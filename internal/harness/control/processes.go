package control

import (
	"context"
	"syscall"
	"time"

	"raftlab/harness"
	"raftlab/internal/backend/wallclock"
)

type Killer interface {
	Kill(ctx context.Context, node string, signal syscall.Signal) error
}

// Restarter is a Killer on a platform that restarts a node automatically after its process has ended.
type Restarter interface {
	// Restart sends a signal that ends the process, waits until another process runs, and returns the final state of the old
	// process.
	Restart(ctx context.Context, node string, signal syscall.Signal) (ended harness.Probe, err error)
	// Grace returns how long Restart waits for the end of a process after SIGTERM. Then Restart sends SIGKILL.
	Grace(node string) time.Duration
}

// Replacer is a Cluster whose platform can replace nodes at any time, for example when an administrator drains a machine.
type Replacer interface {
	// Replaced returns the start time of the process in the replacement of the node. If the platform has not replaced the node,
	// or the process has restarted since then, Replaced returns the zero time.
	Replaced(node string) time.Time
}

// Machines is a Cluster that can drain and turn off the machines on which its nodes run.
type Machines interface {
	Machine(ctx context.Context, node string) (string, error)
	// Drain makes a machine refuse new nodes, and moves the given nodes to other machines.
	Drain(ctx context.Context, machine string, nodes []string) error
	Undrain(ctx context.Context, machine string) error
	// PowerOff ends everything that runs on a machine, at once.
	PowerOff(ctx context.Context, machine string) error
	// PowerOn turns a machine on, and returns when its nodes run again.
	PowerOn(ctx context.Context, machine string) error
}

// Pauser can stop a node's process without ending it.
type Pauser interface {
	Pause(ctx context.Context, node string) error
	Resume(ctx context.Context, node string) error
}

// NetworkPauser is a Pauser that reports whether Pause stops only the network of a node, while its code and its timers continue.
type NetworkPauser interface {
	Pauser
	PausesOnlyNetwork() bool
}

// Memory describes how much memory a node uses, according to the kernel.
type Memory struct {
	Used   uint64 // bytes, including the page cache
	Scarce uint64 // how often the present process of the node needed more memory than its limit
	// Killed is the time at which the kernel first killed the node for lack of memory since the last call of LimitMemory with a
	// limit. Killed is zero if the kernel has not killed the node.
	Killed time.Time
}

type Limiter interface {
	LimitCPU(ctx context.Context, node string, cpus float64) error // 0: no limit
	// Throttled returns how often the node had to wait because it had used up its CPU limit.
	Throttled(ctx context.Context, node string) (uint64, error)
	// LimitMemory limits the memory of a node. Zero means no limit. If the node already uses more than the limit, the kernel
	// tries to free memory. If this fails, LimitMemory returns an error with cgroup v1, and the kernel kills the node with cgroup
	// v2.
	LimitMemory(ctx context.Context, node string, bytes uint64) error
	Memory(ctx context.Context, node string) (Memory, error)
}

// ClockChanger is a Cluster that can change the wall clock of a node. Timeouts do not change, because programs measure them with
// the monotonic clock.
type ClockChanger interface {
	// SetClock sets the difference between the clock of a node and the correct time, in whole seconds. Zero corrects the clock.
	SetClock(ctx context.Context, node string, by time.Duration) error
	// ClockUse returns how often the processes of the node have read the changed clock, and whether one waits for a time of it.
	ClockUse(ctx context.Context, node string) (ClockUse, error)
}

// ClockUse contains the number of reads by the process that has read the clock most often. The field Waits is true if a process of the
// node has told the kernel to wait until a time of the wall clock.
type ClockUse = wallclock.Use

// Executor is a Cluster that can run a program beside a node, such as in its container.
type Executor interface {
	// Execute returns nil if the program ends with the exit code 0. Otherwise, the error contains the end of its output. If the program
	// cannot be started, the error wraps ErrUnsupported. Each element of env is KEY=value.
	Execute(ctx context.Context, node string, args, env []string) error
}
