package virtual

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"strings"
	"syscall"
	"time"

	"raftlab/internal/virtual/machine"
	"raftlab/internal/virtual/overlay"
)

// This file ends a process that does not pass the turn, and names its loop.

// abandon ends the run, with the stacks of the process in its log.
func (g *guest) abandon(cause error) {
	_, stacks := g.endProcess(syscall.SIGQUIT) // before fail; see conductor.stop
	place := ""
	if function := busyFunction(string(stacks)); function != "" {
		place = "; it was in " + function
	}

	if errors.Is(cause, overlay.ErrHalted) {
		g.k.fail(machine.Halt{At: time.Now(), Loop: g.name + " was computing without a wait, which stops virtual time" + place})
	} else {
		g.fail(fmt.Errorf("%w%s", cause, place))
	}
	g.finish(syscall.SIGKILL)
}

// These match what goroutineheader and traceback2 print in Go's runtime/traceback.go.
var (
	busyGoroutine = regexp.MustCompile(`(?m)^goroutine \d+ .*\[(running|runnable)`)
	stackFrame    = regexp.MustCompile(`(?m)^(\S+)\(.*\)\n\t(\S+:\d+)`)
)

// busyFunction returns the innermost function outside of the standard library in the first goroutine that does not wait. Go prints the
// running one first. The result is empty if there is none.
func busyFunction(stacks string) string {
	for stack := range strings.SplitSeq(stacks, "\n\n") {
		if !busyGoroutine.MatchString(stack) {
			continue
		}
		for _, frame := range stackFrame.FindAllStringSubmatch(stack, -1) {
			if !standardFile.MatchString(frame[2]) {
				return fmt.Sprintf("%s at %s", path.Base(frame[1]), path.Base(frame[2]))
			}
		}
	}
	return ""
}

// standardFile matches the usual folders of the standard library. A missing dot would not tell, because many modules have none.
var standardFile = regexp.MustCompile(`^(bufio|bytes|container|context|crypto|encoding|errors|fmt|hash|internal|io|log|maps|math|net|os|` +
	`reflect|runtime|slices|sort|strconv|strings|sync|syscall|time|unicode)/`)
