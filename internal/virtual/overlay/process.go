package overlay

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"raftlab/internal/virtual/wire"
)

// patience is the real time that a program may need for one turn. A usual turn takes microseconds, but the machine may be busy.
const patience = 40 * time.Second

// Why a process has not passed the turn.
var (
	ErrEnded = errors.New("the process has ended")
	ErrStuck = fmt.Errorf("it has computed for %v without a wait; in virtual time, such a loop stops the clock and all other goroutines", patience)
	// ErrCrawls is for a loop with short waits. Real machines would give it all of a core too, but their clocks would go on.
	ErrCrawls = fmt.Errorf("it has computed for %v within a second of virtual time; it probably repeats something without a pause", patience)
	// ErrLoops is for a process that has used up Process.LoopAfter.
	ErrLoops = errors.New("it has computed for too long without a wait")
	// ErrHalted is for a long turn in a run that must end: see Process.Halted.
	ErrHalted = errors.New("the run was ended while the process computed")
)

// Process is a program that was built with the overlay. It runs only while the lab waits in Await.
type Process struct {
	*wire.Page
	pid        int
	bell, ring int // the lab waits at the first, and rings the process with the second
	lifeline   int // the process is killed when this is closed
	memory     []byte
	crash      *os.File // receives what the runtime prints

	// CPU is the time for which the process has computed. End sets it.
	CPU time.Duration
	// Signaled means that a real signal has ended it. End sets it.
	Signaled bool
	// Halted, if set, reports whether the run must end now. Await then waits only until the process has computed for a second.
	Halted func() bool
	// BeforeExit, if set, is called when a program with coverage counters is about to exit by itself.
	BeforeExit func()
	// LoopAfter, if not zero, limits Computing.
	LoopAfter time.Duration
	// Computing is the CPU time that the process has used while virtual time stood still, and InSecond that in the present second of
	// virtual time. Both are measured only now and then, so they may be too low.
	Computing, InSecond time.Duration

	instant   int64         // of virtual time, at which the process has last got the turn
	atInstant time.Duration // CPU time of the process at the first look in this instant; zero before it

	turns  int
	second int64         // of virtual time
	used   time.Duration // CPU time of the process when this second began
}

// Check returns an error unless the program was built with the overlay. An ordinary build would use the real network and the real disk.
func Check(path string) error {
	program, err := os.Open(path)
	if err != nil {
		return err
	}
	defer program.Close()

	part := make([]byte, 256<<10) // fresh memory for the whole program costs more than its start
	for at := int64(0); ; at += int64(len(part) - len(wire.Mark)) {
		switch n, err := program.ReadAt(part, at); {
		case bytes.Contains(part[:n], []byte(wire.Mark)):
			return nil
		case err == io.EOF:
			return fmt.Errorf("%s was not built for virtual time", path)
		case err != nil:
			return err
		}
	}
}

// Variable returns the value that a program finds. Go uses the first of two variables: see copyenv in package syscall.
func Variable(env []string, name string) string {
	for _, v := range env {
		if value, found := strings.CutPrefix(v, name+"="); found {
			return value
		}
	}
	return ""
}

// environment adds what the runtime needs: one processor.
func environment(env []string) []string {
	env = slices.DeleteFunc(slices.Clone(env), func(v string) bool { return strings.HasPrefix(v, "GOMAXPROCS=") })
	return append(env, "GOMAXPROCS=1")
}
