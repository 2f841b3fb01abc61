//go:build linux && amd64

package kernel

import (
	"errors"
	"fmt"

	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/supervisor/protocol"
	"raftlab/harness/cluster/virtual/internal/supervisor/tracee"
	"raftlab/internal/virtual/wire"
)

// command is a process that the lab has started.
type command struct {
	k       *kernel
	number  int
	process *process
	outputs [2]int // -1 after their end
	exited  bool

	stdin               int // -1 if it is closed
	unwritten           []byte
	inputEnded, stalled bool
}

func (k *kernel) start(number int, spec protocol.Command) {
	c := &command{k: k, number: number, stdin: -1, outputs: [2]int{-1, -1}}
	started, err := k.box.Start(spec)
	if err != nil {
		k.Tell(wire.Message{Op: wire.Print, ID: 2, A: int64(number), Data: fmt.Appendf(nil, "raftlab: %v\n", err)})
		c.exit(exitCodeOf(err))
		return
	}

	k.commands[number] = c
	c.stdin = started.Stdin
	c.outputs = [2]int{started.Stdout, started.Stderr}
	for i, fd := range c.outputs {
		k.mirrors.Watch(fd, unix.EPOLLIN, func() { c.print(i) })
	}

	t := k.adopt(started.Thread, nil)
	t.user = user{ids: [2]identity{{spec.UID, spec.UID, spec.UID}, {spec.GID, spec.GID, spec.GID}}, groups: spec.Groups}
	t.fileIDs = [2]uint32{spec.UID, spec.GID}
	t.p.command = c
	c.process = t.p
	t.prepareProgram()
}

// print passes on what waits in the standard output or the standard error.
func (c *command) print(i int) {
	for c.outputs[i] >= 0 {
		data := c.k.space(64 << 10)
		n, err := unix.Read(c.outputs[i], data)
		if err == unix.EAGAIN {
			return
		}
		tracee.Check("read the output of a program", err)

		if n == 0 {
			c.k.mirrors.Forget(c.outputs[i])
			tracee.Close(c.outputs[i])
			c.outputs[i] = -1
		} else if !c.exited { // otherwise a child has kept the pipe
			c.k.Tell(wire.Message{Op: wire.Print, ID: 1 + i, A: int64(c.number), Data: data[:n]})
		}
	}
}

// feed takes bytes for the standard input, or its end. The command may have exited.
func (c *command) feed(data []byte) {
	if c == nil || c.stdin < 0 {
		return
	}

	c.unwritten = append(c.unwritten, data...)
	c.inputEnded = c.inputEnded || len(data) == 0
	c.flush()
}

func (c *command) flush() {
	if c.stdin < 0 {
		return
	}

	n, err := unix.Write(c.stdin, c.unwritten)
	c.unwritten = c.unwritten[max(n, 0):]
	readerGone := err != nil && err != unix.EAGAIN
	if readerGone || c.exited {
		c.unwritten = nil
		c.inputEnded = true
	}

	stalled := len(c.unwritten) > 0
	if stalled && !c.stalled {
		c.k.mirrors.Watch(c.stdin, unix.EPOLLOUT, c.flush)
	} else if c.stalled && !stalled {
		c.k.mirrors.Forget(c.stdin)
	}
	c.stalled = stalled

	if c.inputEnded && !stalled {
		tracee.Close(c.stdin)
		c.stdin = -1
	}
}

func (c *command) exit(code int) {
	c.print(0)
	c.print(1)
	c.k.Tell(wire.Message{Op: protocol.Exited, ID: c.number, A: int64(code)})
	if c.number == protocol.Main {
		panic(ended(code))
	}

	c.exited = true
	c.flush()
	delete(c.k.commands, c.number)
}

// signalCommand sends SIGKILL to the process group of a command, and other signals only to its process.
func (k *kernel) signalCommand(number int, signal unix.Signal) {
	c := k.commands[number]
	if c == nil {
		return
	}

	target := c.process.pid
	if signal == unix.SIGKILL && number == protocol.Main {
		c.exit(killed)
	} else if signal == unix.SIGKILL {
		target = -target
	}
	tracee.Check("send a signal", unix.Kill(target, signal))

	k.killing = signal == unix.SIGKILL
	k.noticeSignals()
	k.killing = false
}

// space returns memory that is valid until the next call.
func (k *kernel) space(size int) []byte {
	if size > len(k.buffer) {
		k.buffer = make([]byte, size)
	}
	return k.buffer[:size]
}

// exitCodeOf returns the code with which a shell reports that it cannot execute a command.
func exitCodeOf(err error) int {
	if errors.Is(err, unix.ENOENT) {
		return 127
	}
	return 126
}
