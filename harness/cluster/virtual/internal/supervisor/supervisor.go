// Package supervisor runs unmodified Linux programs in virtual time. One seed gives one run.
//
// A supervisor is the lab's own binary, started again under another name. Each binary that imports this package can be one, also a test.
// Package protocol has what it says to the lab. Its parts are:
//
//   - kernel: the scheduler, and the table of system calls with their answers and their gaps
//   - sandbox: the namespaces and mounts of a service, and the start of a command
//   - tracee: ptrace, and the proof that a thread spins
//   - inet and mirror: TCP and UDP, and how the real kernel learns that such a socket is ready
//   - vdso, instruction and procfs: the other ways on which a program could see the real machine
//   - recorder: the bridge to the lab's disk
package supervisor

import (
	"cmp"
	"errors"
	"fmt"
	"syscall"

	"raftlab/harness/cluster/virtual/internal/supervisor/protocol"
	"raftlab/internal/host/hugeheap"
	"raftlab/internal/virtual/overlay"
	"raftlab/internal/virtual/wire"
)

// name is the first argument of a supervisor.
const name = "raftlab-supervisor"

// patienceVariable shortens kernel.Patience for a test.
const patienceVariable = "PATIENCE"

// oftenVariable calls kernel.LookOften for a test.
const oftenVariable = "LOOK_OFTEN"

// environment is that of a supervisor. Signals for preemption would only interrupt its waits. Without HOST_PROC, an init function
// of testcontainers-go would read the state of all processes of the machine: see HideProcesses in chaos/internal/child.
var environment = []string{"GODEBUG=asyncpreemptoff=1", "GOGC=400", "HOST_PROC=/dev/null/raftlab", hugeheap.Variable + "=1"}

// Start starts the supervisor of a service. As with overlay.Start, prepare fills in the Page, and the first turn begins at once. A
// supervisor that cannot set up the service, or cannot go on, sends wire.Broken and ends.
func Start(spec protocol.Spec, prepare func(*wire.Page)) (*overlay.Process, error) {
	if errPlatform != nil {
		return nil, errPlatform
	}
	return overlay.Start("/proc/self/exe", []string{name}, environment, func(page *wire.Page) {
		page.In.Put(protocol.Setup(spec))
		prepare(page)
	})
}

// Stop replaces Process.End for a supervisor that has passed the turn, also with a question, or has ended. No program of the service runs
// again. When Stop returns, all its processes are gone with their locks and mounts, and Process.CPU includes their time. With SIGQUIT,
// printed says what each thread was waiting for. Otherwise it is empty, unless the supervisor itself has crashed.
func Stop(p *overlay.Process, signal syscall.Signal) (exit int, printed []byte) {
	for range p.In.Take {
	}
	p.In.Put(wire.Message{Op: protocol.Quit, A: int64(signal), At: protocol.AtOnce})
	for p.Continue() == overlay.ErrCrawls { // which has not passed the turn
	}
	return p.End(syscall.SIGKILL)
}

// Check returns nil if a supervisor can run on this machine. Otherwise the error says in one line why not, and what to do.
func Check() error {
	p, err := Start(protocol.Spec{Image: "/"}, func(page *wire.Page) { page.Address = 10<<24 | 1 })
	if err != nil {
		return err
	}

	err = p.Await()
	var cause error
	for m := range p.Out.Take {
		if m.Op == wire.Broken {
			cause = errors.New(string(m.Data))
		}
	}
	Stop(p, syscall.SIGKILL)

	cause = cmp.Or(cause, err)
	if cause != nil {
		return fmt.Errorf("virtual time cannot run images: %w", cause)
	}
	return nil
}
