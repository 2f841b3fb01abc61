//go:build linux && amd64

package kernel

import (
	"fmt"
	"os"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/supervisor/protocol"
	"raftlab/internal/virtual/wire"
)

const killed = 128 + int(unix.SIGKILL)

func (k *kernel) Page() *wire.Page { return k.page }

func (k *kernel) Tell(m wire.Message) {
	if !k.page.Out.Fits(len(m.Data)) {
		k.await()
	}
	m.At = min(k.now, k.page.Now)
	k.page.Out.Put(m)
}

func (k *kernel) Ask(m wire.Message) (int64, unix.Errno) {
	k.Tell(m)
	k.await()
	if k.page.Answer < 0 {
		return 0, unix.Errno(-k.page.Answer)
	}
	return k.page.Answer, 0
}

// Refuse names a call that fails, although Linux has it.
func (k *kernel) Refuse(what string) { k.name(wire.Message{Op: wire.Refused}, what) }

// Ignore names a call that succeeds without the effect that it has on Linux.
func (k *kernel) Ignore(what string) { k.name(wire.Message{Op: wire.Ignored}, what) }

func (k *kernel) name(m wire.Message, what string) {
	text := what + "\x00"
	if k.current != nil {
		text += k.current.p.program
	}

	if !k.named[text] {
		k.named[text] = true
		m.Data = []byte(text)
		k.Tell(m)
	}
}

// await lets the lab execute the messages. The turn goes on.
func (k *kernel) await() {
	k.page.Asks = true
	k.ring()
	k.page.Asks = false
}

func (k *kernel) endTurn(next int64) {
	k.page.Next = next
	k.page.Hash = k.hash
	k.page.ClockReads = k.clock.WallReads
	k.ring()

	k.now = max(k.now, k.page.From)
	k.setSkew(k.page.Skew)
}

// ring gives the lab the turn, and returns when the supervisor has it again.
func (k *kernel) ring() {
	if !k.bell(unix.SYS_WRITE, wire.LabBellFD) || !k.bell(unix.SYS_READ, wire.OwnBellFD) { // the lab has ended
		panic(ended(killed))
	}
	k.passed = time.Now()

	if at, found := k.page.In.First(); found && at == protocol.AtOnce {
		if k.page.In.Pop().A == int64(unix.SIGQUIT) {
			k.describe()
		}
		panic(ended(killed))
	}
}

// bell does not tell the scheduler of Go that it waits, which would wake another thread in each turn.
func (k *kernel) bell(call, fd uintptr) bool {
	var b byte
	for {
		n, _, err := unix.RawSyscall(call, fd, uintptr(unsafe.Pointer(&b)), 1)
		if err != unix.EINTR {
			return n == 1
		}
		k.setTicking(false) // a supervisor without a turn needs no CPU
	}
}

// describe prints what each thread is doing.
func (k *kernel) describe() {
	for _, p := range k.processes {
		fmt.Fprintf(os.Stderr, "process %d, %s:\n", p.id, p.program)
		for _, t := range p.threads {
			doing := "computes"
			if t.inCall {
				doing = fmt.Sprintf("waits in %s %x", describeCall(t.number), t.args)
			}
			fmt.Fprintf(os.Stderr, "\tthread %d at %#x %s\n", t.id, t.Regs.Rip, doing)
		}
	}
}
