//go:build linux && amd64

package kernel

import (
	"fmt"

	"golang.org/x/sys/unix"

	"raftlab/internal/virtual/wire"
)

// systemCall is an entry of the table.
type systemCall struct {
	name   string
	handle handler
	mark   mark
	gaps   []gap // why it is partial
}

// unhindered is the handler of a call at which no thread stops. The call never waits, and its result repeats.
var unhindered handler

func (c *systemCall) isUnhindered() bool { return c.name != "" && c.handle == nil }

// mark says how much of its manual page a call covers.
type mark int

const (
	_ mark = iota

	// isWhole means that valid arguments get an answer that Linux could give in a container. Invalid ones may get another error, or none.
	isWhole
	isPartial
)

// gap is a case in which a call does not behave as on Linux.
type gap struct {
	reason string

	// isNamed says that the verdict names the case when a program meets it. The other gaps are those that nearly each program meets without
	// harm, those that some real kernels have too, and those that the supervisor does not notice.
	isNamed bool
}

func named(reason string) gap  { return gap{reason: reason, isNamed: true} }
func silent(reason string) gap { return gap{reason: reason} }

func whole(name string, handle handler) systemCall {
	return systemCall{name: name, handle: handle, mark: isWhole}
}

func partial(name string, handle handler, gaps ...gap) systemCall {
	return systemCall{name: name, handle: handle, mark: isPartial, gaps: gaps}
}

// optional is a call that programs try, and do without, because it is missing from some kernel or file system that is in use.
func optional(name string, err unix.Errno) systemCall {
	return partial(name, always(failure(err)), silent("it fails as on a kernel or file system without it"))
}

func always(result outcome) handler { return func(*thread, args) outcome { return result } }

func ioUringSetup(t *thread, _ args) outcome {
	const dockerRefusesToo = 1
	t.k.name(wire.Message{Op: wire.Refused, A: dockerRefusesToo}, "io_uring")
	return failure(unix.ENOSYS)
}

// Emulated returns the numbers of the calls that have a handler.
func Emulated() (numbers []int) {
	for number := range table {
		if table[number].handle != nil {
			numbers = append(numbers, number)
		}
	}
	return numbers
}

// missingCalls has the names of some calls that are not in the table, and that programs are likely to miss.
var missingCalls = map[uint64]string{
	unix.SYS_MOUNT: "mount", unix.SYS_UMOUNT2: "umount2", unix.SYS_UNSHARE: "unshare", unix.SYS_SETNS: "setns",
	unix.SYS_PTRACE: "ptrace", unix.SYS_SECCOMP: "seccomp", unix.SYS_BPF: "bpf", unix.SYS_TEE: "tee",
	unix.SYS_MSGGET: "msgget", unix.SYS_MQ_OPEN: "mq_open", unix.SYS_KEYCTL: "keyctl", unix.SYS_PERF_EVENT_OPEN: "perf_event_open",
	unix.SYS_USERFAULTFD: "userfaultfd", unix.SYS_CLOCK_SETTIME: "clock_settime", unix.SYS_SETHOSTNAME: "sethostname",
}

func describeCall(number uint64) string {
	name := missingCalls[number]
	if number < callsMax && table[number].name != "" {
		name = table[number].name
	}

	if name == "" {
		return fmt.Sprint("the system call ", number)
	}
	return "the system call " + name
}
