package stacks

import (
	"regexp"
	"slices"
	"strings"
)

// Wait is a place at which some goroutines or threads of a process wait.
type Wait struct {
	Unit   string // goroutine or thread
	State  string // such as sync.Mutex.Lock, or a system call
	Frames []Frame
	Count  int
}

// Place is equal for two processes that wait in the same way.
func (w Wait) Place() string {
	place := w.State
	for _, frame := range w.Frames {
		place += " " + frame.String()
	}
	return place
}

var (
	// goroutineHeader matches what goroutineheader prints in Go's runtime/traceback.go. The minutes follow a comma, and a wait
	// in virtual time is marked as durable.
	goroutineHeader = regexp.MustCompile(`(?m)^goroutine \d+ [^\[]*\[([^,\]]+)`)
	// waitingThread matches what the supervisor of virtual time prints for a program from an image.
	waitingThread = regexp.MustCompile(`(?m)^\tthread \d+ at \S+ waits in (.*) \[`)
)

// Waits reads what a process has printed at SIGQUIT. It leaves out the goroutines that execute none of the program's own code.
func Waits(printed string) (all []Wait) {
	add := func(w Wait) {
		i := slices.IndexFunc(all, func(other Wait) bool { return other.Place() == w.Place() })
		if i < 0 {
			i = len(all)
			all = append(all, w)
		}
		all[i].Count++
	}

	for stack := range strings.SplitSeq(printed, "\n\n") {
		header := goroutineHeader.FindStringSubmatch(stack)
		frames := Go(stack)
		if header != nil && len(frames) > 0 {
			add(Wait{Unit: "goroutine", State: strings.TrimSuffix(header[1], " (durable)"), Frames: frames})
		}
	}
	for _, thread := range waitingThread.FindAllStringSubmatch(printed, -1) {
		add(Wait{Unit: "thread", State: thread[1]})
	}
	return all
}

// quitMark matches the first line that Go prints at SIGQUIT (sighandler in runtime/signal_unix.go), and that the supervisor prints.
var quitMark = regexp.MustCompile(`(?m)^(SIGQUIT: quit|process \d+, .*:)$`)

// AtQuit returns the end of a log that its process has printed at SIGQUIT, or nothing.
func AtQuit(log string) string {
	mark := quitMark.FindStringIndex(log)
	if mark == nil {
		return ""
	}
	return log[mark[0]:]
}
