package watch

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/observe/panics"
	"raftlab/internal/backend/containers"
	"raftlab/internal/sleep"
	"raftlab/internal/text/mask"
)

// This file finds the crashes of the containers, in their exits and their logs. It changes the exitRelay, and the `crash` of a container.

// exitsEvery is the time between two reads of the exits. Its odd nanoseconds keep it from coinciding with another timer in virtual time.
const exitsEvery = 500*time.Millisecond + 719

// exitRelay checks each exit for a crash, and keeps it for the record of the run, because a backend reports an exit only once.
type exitRelay struct {
	*environment
	fleet  *fleet
	source containers.ExitRecorder
	turn   chan struct{} // guards `kept`; a wait for a mutex would stop virtual time
	kept   []containers.Exit
}

// FollowExits lets the Watch see crashes. A poll misses them, because the restart policy may have started the next process by then. The
// result has the exits of all services that aren't outside.
func (w *Watch) FollowExits(source containers.ExitRecorder) containers.ExitRecorder {
	r := &exitRelay{environment: w.environment, fleet: w.fleet, source: source, turn: make(chan struct{}, 1)}
	w.goroutines.Go(func() {
		for ; w.ctx.Err() == nil; sleep.For(w.ctx, exitsEvery) {
			r.turn <- struct{}{}
			_ = r.pull(w.ctx) // a backend repeats an error that has lost exits
			<-r.turn
		}
	})
	return r
}

func (r *exitRelay) TakeExits(ctx context.Context) ([]containers.Exit, error) {
	r.turn <- struct{}{}
	defer func() { <-r.turn }()

	err := r.pull(ctx)
	taken := r.kept
	r.kept = nil
	return taken, err
}

// pull takes the new exits from the backend.
func (r *exitRelay) pull(ctx context.Context) error {
	ended, err := r.source.TakeExits(ctx)

	r.lock()
	defer r.unlock()
	for _, exit := range ended {
		c := r.fleet.containerNamed(exit.Node) // nil for a second copy
		if c != nil && r.fleet.isOutside(c) {
			continue
		}
		r.kept = append(r.kept, exit)
		if c != nil {
			c.noteExit(exit, r.system)
		}
	}
	return err
}

// noteExit records a crash if the signal or the last lines of an exit prove a bug.
func (c *container) noteExit(exit containers.Exit, system *application.System) {
	if bug := cmp.Or(exits.FatalSignal(exit), fatalBug(exit)); bug != "" {
		c.noteCrash(fmt.Sprintf("crashed with %s (exit code %d)", bug, exit.Code), exit.At)
	}

	if exit.Code == goPanic {
		for text := range strings.Lines(exit.Log) {
			c.noteRuntimeError(containers.Line{At: exit.At, Text: strings.TrimSpace(text)}, system)
		}
	}
}

// goPanic is the exit code of a panic. Its message is in the log too, which the Watch doesn't read while a load runs.
const goPanic = 2

// noteRuntimeError fails a service for a line with a Go runtime error, even if a handler has recovered, or only a child process has died.
func (c *container) noteRuntimeError(line containers.Line, system *application.System) {
	if panics.RuntimeError(line.Text) == "" {
		return
	}

	text := mask.Plain(line.Text)
	if system.Harmless == nil || !system.Harmless.MatchString(text) {
		c.noteCrash(fmt.Sprintf("logged a Go runtime error: %q", application.Shorten(panics.RuntimeError(text))), line.At)
	}
}

func (c *container) noteCrash(detail string, at time.Time) {
	if c.crash.Symptom == "" {
		c.crash = c.trouble(application.Crashes, detail, at)
	}
}

// addLateCrash fails the last wait of a run for a crash that has come after it.
func (r *recovery) addLateCrash(c *container) {
	hasTrouble := slices.ContainsFunc(r.troubles, func(t trouble) bool { return t.Container == c.name })
	if r.fault == 0 && c.crash.Symptom != "" && !hasTrouble {
		r.troubles = append(r.troubles, c.crash)
	}
}
