// Package protocol is what the lab and a supervisor say to each other, beyond package wire.
//
// A supervisor runs the unmodified programs of one service. To the conductor it is an overlay.Process like any other: it has a Page, takes
// turns, asks questions, and sends the same messages for sockets. It ends when the main command does, with the exit code of that command.
//
// Of the Page, it reads Seed, Preempt (one of so many calls lets another thread run), Stall, Address, Buffer, From, Now and Skew. The wall
// clock of the service shows the time of the lab plus Skew.
package protocol

import (
	"encoding/json"

	"raftlab/internal/virtual/wire"
)

// Spec is what a service finds at its start. Paths of the real machine are absolute.
type Spec struct {
	// Image is the real directory with the unpacked image. It never changes.
	Image string
	// Layer is a real directory that receives the changes to the image, and that the next supervisor of the service may get again. The
	// changed files are in its subdirectory "upper", as overlayfs stores them. Without a Layer, the service sees Image and all that is
	// mounted below it read-only, and the targets of Mounts must exist, except below a Mount that can be changed.
	Layer string
	// Mounts are made in the order of the lengths of their targets. The supervisor adds /proc, /sys, /dev and /dev/shm, and nothing in /etc.
	Mounts []Mount

	Hostname string
	// Main becomes process 1. Without Args, process 1 only waits, and the supervisor runs until it is stopped.
	Main Command
	// Init makes Main process 2, for which signals have their usual effects. Process 1 then only disposes of orphans.
	Init bool
	// Assertions, if not empty, is the path of a file whose content also goes to the stream wire.Assertions.
	Assertions string

	// Boot is the time of the lab at which the monotonic clock was zero. As in a container, a restart does not change it.
	Boot int64
	// Began is the real time of the first file of the run. Where the real kernel has given a file this time or a later one, the service
	// sees a virtual time instead. Both times are nanoseconds since 1970.
	Began int64
}

// Mount puts a real file or directory into the service.
type Mount struct {
	Source   string // empty for a new tmpfs
	Target   string
	ReadOnly bool
	Own      bool // only this service writes to Source
	Recorded bool // the Recorder sees the changes below Target
}

// Command is a program to start in the service.
type Command struct {
	Args, Env []string // Args[0] is searched in the PATH of Env, as Docker does
	Dir       string   // is made if it is missing; default: "/"
	// Users are pretended: the process sees these numbers, each file seems to be its own, and it may do what root may.
	UID, GID uint32
	Groups   []uint32
	Stdin    bool // wire.Input feeds the standard input; otherwise that is /dev/null
}

// Main is the number of Spec.Main. The lab numbers further commands from 1, and below wire.FirstSocket.
//
// wire.Input and wire.Signal have the number of their command as ID. wire.Print has it as A. A command that cannot be executed prints why,
// and exits with 127 or 126, as in a shell.
const Main = 0

// Further kinds of messages.
const (
	Exited        wire.Op = 64 + iota // from the supervisor, after the output; ID: a command, A: its exit code
	Quit                              // from the lab; A: the signal of supervisor.Stop
	MakeSpecial                       // a link, pipe or socket on the disk; B: fs.FileMode, data: path, NUL, and the content of a link
	SyncedOutside                     // from a supervisor with a disk; data: a directory outside of all Mounts, in which a file was synced

	// Busy is from a supervisor whose programs have not waited for a second of CPU time. A is that CPU time, or zero when they have waited
	// again, and B is when they began. Real time decides when it is sent, so it is no part of a fingerprint.
	Busy
)

// KilledOutside explains a SIGKILL that neither a program nor the lab has sent.
const KilledOutside = "was killed from outside of the run, perhaps for lack of memory"

// AtOnce is the time of Quit, which is the only message in its box.
const AtOnce = -1

// Setup returns the first message for a supervisor.
func Setup(s Spec) wire.Message {
	data, _ := json.Marshal(s) // these types cannot fail
	return wire.Message{Op: wire.Setup, ID: Main, Data: data}
}

// Run returns the message that starts a further command. It sorts before wire.Input and wire.Signal.
func Run(number int, c Command) wire.Message {
	data, _ := json.Marshal(c) // these types cannot fail
	return wire.Message{Op: wire.Setup, ID: number, Data: data}
}
