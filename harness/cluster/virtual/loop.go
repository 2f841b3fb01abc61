package virtual

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"time"

	"raftlab/internal/backend/containers"
	"raftlab/internal/text/mask"
	"raftlab/internal/text/stacks"
	"raftlab/internal/virtual/machine"
	"raftlab/internal/virtual/overlay"
)

// This file ends a process that never waits, and names its loop.

// The CPU time after which a process that has not waited ends the run. A node in Go always gets loopMin, which exceeds the usual election
// timeouts. An image may have an interpreter or a compiler, so it gets loopMin only if its log shows that it repeats itself.
const (
	loopMin = 5 * time.Second
	// imageLoopMin is for an image that either has served and logs no repetition, or has yet to serve and logs one.
	imageLoopMin = 20 * time.Second
	// imageStartMax is for an image that shows no sign of a loop, and may still load its code or its data.
	imageStartMax = time.Minute
)

// loopAfter returns the value for overlay.Process.LoopAfter, which measures only a Go program.
func (g *guest) loopAfter() time.Duration {
	if g.disk == nil || g.machine.Container != nil || !g.k.isUp.Load() {
		return 0
	}
	return g.k.withStart(loopMin)
}

// withStart extends a limit. A node may compute for long at its start, as for a key, and a restart repeats that.
func (k *conductor) withStart(limit time.Duration) time.Duration {
	if !k.isUp.Load() {
		return limit
	}
	return limit + 2*k.startup
}

func (k *conductor) noteStart(computed time.Duration) {
	if !k.isUp.Load() {
		k.startup = max(k.startup, computed)
	}
}

// busyPeriod is the time for which the programs of an image have not waited. It is zero until that has cost a second of CPU time.
type busyPeriod struct {
	began      time.Time
	cpu, limit time.Duration
	isLoop     bool // the CPU time has reached the limit
}

// noteBusy takes the report of a supervisor.
func (g *guest) noteBusy(cpu time.Duration, began time.Time) {
	g.k.noteStart(cpu)
	repeats := cpu >= loopMin && isRepetition(g.loggedSince(began), time.Since(began))
	limit := g.k.withStart(imageLimit(g.served, repeats))
	g.busy = busyPeriod{began: began, cpu: cpu, limit: limit, isLoop: cpu >= limit}
}

func imageLimit(served, repeats bool) time.Duration {
	switch {
	case served && repeats:
		return loopMin
	case served || repeats:
		return imageLoopMin
	}
	return imageStartMax
}

func (g *guest) loggedSince(t time.Time) []containers.Line {
	if g.log == nil {
		return nil
	}
	return g.log.after(t.Add(-time.Millisecond)) // a process runs a little ahead of the lab
}

// checkBusy returns an error if a process that has passed the turn loops, or was nearly stopping virtual time when the run was halted.
func (g *guest) checkBusy() error {
	isBusy := g.process.Computing >= time.Second || g.process.InSecond >= loopMin
	if g.machine.Container != nil {
		isBusy = g.busy.cpu >= loopMin || g.served && g.busy.cpu > 0
	}

	switch {
	case g.busy.isLoop:
		return overlay.ErrLoops
	case isBusy && g.k.halted():
		return overlay.ErrHalted
	}
	return nil
}

// abandon ends the run, with the stacks of the process in its log.
func (g *guest) abandon(cause error) {
	halt := machine.Halt{At: time.Now(), Endless: errors.Is(cause, overlay.ErrLoops)}
	limit := g.loopAfter()
	began := halt.At
	if g.busy.cpu > 0 {
		limit = g.busy.limit
		began = g.busy.began
	}
	if g.process != nil && g.machine.Container == nil {
		halt.Computed = max(g.process.Computing, g.process.InSecond)
	}

	line := repeatedLine(g.loggedSince(began))  // before the stacks
	_, printed := g.endProcess(syscall.SIGQUIT) // before fail; see conductor.stop
	clues := ""
	if frames := busyFrames(string(printed)); len(frames) > 0 {
		clues = fmt.Sprintf("; it was in %s at %s", frames[0].Function, frames[0].Line)
	}
	if line != "" {
		clues += fmt.Sprintf("; it kept logging %.200q", mask.Text(line))
	}
	clues += g.describeRequest()

	computed := fmt.Sprintf("has computed for %v of CPU time without a wait%s", limit.Round(time.Second), clues)
	isClusterNode := g.disk != nil && !g.k.setup.Application
	switch {
	case halt.Endless && isClusterNode:
		halt.Loop = g.name + " " + computed
		g.k.fail(halt)
	case halt.Endless:
		g.fail(errors.New("it " + computed))
	case errors.Is(cause, overlay.ErrHalted):
		halt.Loop = g.name + " was computing without a wait, which stops virtual time" + clues
		g.k.fail(halt)
	default:
		g.fail(fmt.Errorf("%w%s", cause, clues))
	}
	g.finish(syscall.SIGKILL)
}

// busyGoroutine matches what goroutineheader prints in Go's runtime/traceback.go.
var busyGoroutine = regexp.MustCompile(`(?m)^goroutine \d+ .*\[(running|runnable)`)

// busyFrames returns the program's own frames in the first goroutine that has any and does not wait. Go prints the running one first.
func busyFrames(printed string) []stacks.Frame {
	for stack := range strings.SplitSeq(printed, "\n\n") {
		frames := stacks.Go(stack)
		if busyGoroutine.MatchString(stack) && len(frames) > 0 {
			return frames
		}
	}
	return nil
}
