package application

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/internal/containers"
	"raftlab/internal/sleep"
)

// invariant is a Rule during a run. Watch.mu guards its fields.
type invariant struct {
	Invariant
	hosts    []*container
	twin     containers.Twin // instead of the hosts, if they are jobs
	held, at time.Time
	before   string // its output before the load began
	pending  string // what the end of the run still waits for
}

func (i *invariant) record(zero time.Time) Invariant {
	r := i.Invariant
	if !i.held.IsZero() {
		r.HeldAt = i.held.Sub(zero)
	}
	if r.Output != "" {
		r.At = i.at.Sub(zero)
	}
	return r
}

const (
	alwaysEvery     = 2 * time.Second
	eventuallyEvery = time.Second
	// While the output of an invariant changes, the application may be working through a backlog. It gets up to so many bounds for this.
	backlogBounds = 4
)

func (w *Watch) startInvariants(ctx context.Context) error {
	for _, rule := range w.system.Rules {
		i, err := w.place(ctx, rule)
		if err != nil {
			return err
		}
		w.mu.Lock()
		w.invariants = append(w.invariants, i)
		w.mu.Unlock()
		if rule.Eventually {
			i.before, _ = w.try(ctx, i)
			continue
		}
		w.followers.Go(func() {
			for ; w.ctx.Err() == nil && !w.tryAlways(w.ctx, i, false); sleep.For(w.ctx, alwaysEvery) {
			}
		})
	}
	return nil
}

// place gives a rule the containers of its service, or a twin if they have done their work.
func (w *Watch) place(ctx context.Context, rule Rule) (i *invariant, err error) {
	i = &invariant{Invariant: Invariant{Rule: rule}}
	w.mu.Lock()
	i.hosts, err = w.containersOf(rule.Command)
	job := err == nil && i.hosts[0].job
	w.mu.Unlock()
	files := rule.files(w.system.Dir)
	if job {
		i.twin, err = w.inside.Twin(ctx, i.hosts[0].name, w.system.Dir, files)
		return i, err
	}
	for _, c := range i.hosts {
		err = cmp.Or(err, w.inside.Provide(ctx, c.name, w.system.Dir, files))
	}
	return i, err
}

func (w *Watch) execute(ctx context.Context, i *invariant, host *container) (containers.Output, error) {
	if i.twin == nil {
		return w.inside.Run(ctx, host.name, i.Args)
	}
	shell, err := i.twin.Open(ctx)
	if err != nil {
		return containers.Output{}, err
	}
	defer shell.Close()
	return shell.Run(ctx, containers.Request{Args: i.Args})
}

// try executes an invariant once. `ran` is false if it has no result.
func (w *Watch) try(ctx context.Context, i *invariant) (output string, ran bool) {
	w.mu.Lock()
	// A server that has just started may answer with a notice, such as LOADING of Redis, for which its client exits with 0.
	free := slices.IndexFunc(i.hosts, func(c *container) bool {
		return i.twin != nil || !c.struck && c.state.Running && (w.learning() || time.Since(c.state.Started) > steady)
	})
	strikes, calm, began, timeout := w.strikes, w.recovered == w.strikes && !w.learning(), time.Now(), 2*w.bound
	if free < 0 {
		i.Problem = cmp.Or(i.Problem, "its service did not run")
	}
	w.mu.Unlock()
	if free < 0 {
		return "", false
	}
	limited, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("it did not end within %v", timeout))
	defer cancel()
	out, err := w.execute(limited, i, i.hosts[free])
	w.mu.Lock()
	defer w.mu.Unlock()
	if ctx.Err() != nil || i.hosts[free].struck {
		return "", false
	}
	if err != nil {
		i.Problem = humanize.Error(cmp.Or(context.Cause(limited), err))
		return "", false
	}
	if output, i.Problem = read(out, calm && w.strikes == strikes); i.Problem != "" {
		return "", false
	}
	i.Runs++
	if output == "" && i.Output == "" {
		i.held = began
	}
	return output, true
}

// read returns the violation that a command has printed, or why it has no result. Like diff, a script may also report a violation with the
// exit code 1. This counts only while all works, because test runners report a lost connection in the same way.
func read(out containers.Output, calm bool) (violation, problem string) {
	stdout, stderr := strings.TrimSpace(out.Stdout), strings.TrimSpace(out.Stderr)
	switch {
	case stdout != "" && stderr != "" && out.Exit == 0 && !calm: // a script may have compared the empty output of a query that failed
		return "", "it printed to standard error during a fault: " + shorten(stderr)
	case stdout != "" && (out.Exit == 0 || out.Exit == 1 && stderr == "" && calm):
		return stdout, ""
	case out.Exit != 0:
		return "", exitText(out)
	case stderr != "": // the exit code of a pipeline hides the failure of its first program
		return "", "it printed only to standard error (if this is harmless, add 2>/dev/null): " + shorten(stderr)
	}
	return "", ""
}

// tryAlways returns true if the invariant needs no further try.
func (w *Watch) tryAlways(ctx context.Context, i *invariant, final bool) bool {
	output, ran := w.try(ctx, i)
	w.mu.Lock()
	defer w.mu.Unlock()
	i.Final = i.Final || final && ran
	if output != "" && i.Output == "" {
		i.Output, i.at, i.Faultless = output, time.Now(), w.firstFault.IsZero()
		w.breakOff()
	}
	return i.Output != "" || i.Final
}

func (w *Watch) eachInvariant(eventually bool, do func(*invariant)) {
	var all sync.WaitGroup
	for _, i := range w.invariants {
		if i.Eventually == eventually {
			all.Go(func() { do(i) })
		}
	}
	all.Wait()
}

func (w *Watch) finishAlways(ctx context.Context) {
	began := time.Now()
	w.eachInvariant(false, func(i *invariant) {
		for ; ctx.Err() == nil && !w.tryAlways(ctx, i, true) && time.Since(began) < w.bound; sleep.For(ctx, eventuallyEvery) {
		}
	})
}

// checkDespiteTrouble executes the invariants although a service has not recovered, so that one mistake hides no other. Like an operator,
// it first starts the containers that have ended. While a service does not work, work that is not done yet is no violation.
func (w *Watch) checkDespiteTrouble(ctx context.Context, start Starter) {
	if len(w.invariants) == 0 {
		return
	}
	if w.revive(ctx, start) {
		w.awaitEventually(ctx)
		w.finishAlways(ctx)
		return
	}
	w.eachInvariant(false, func(i *invariant) { w.tryAlways(ctx, i, true) })
	w.eachInvariant(true, func(i *invariant) {
		output, ran := w.try(ctx, i)
		w.mu.Lock()
		defer w.mu.Unlock()
		i.Final = ran && output == ""
	})
}

// awaitEventually executes each invariant until it holds, or until its output has stayed the same for the time of a recovery.
func (w *Watch) awaitEventually(ctx context.Context) {
	began := time.Now()
	w.eachInvariant(true, func(i *invariant) {
		defer w.setPending(i, "")
		last, changed := "", began
		for ; ctx.Err() == nil; sleep.For(ctx, eventuallyEvery) {
			tried := time.Now()
			output, ran := w.try(ctx, i)
			if ran && !sameLines(output, last) {
				last, changed = output, tried
			}
			stuck := tried.Sub(changed) > w.bound
			over := stuck || tried.Sub(began) > backlogBounds*w.bound
			w.setPending(i, cmp.Or(i.Problem, Invariant{Output: output}.Brief()))
			w.mu.Lock()
			if ran && (output == "" || over) {
				i.Final, i.Output, i.at, i.Changing = true, output, tried, output != "" && !stuck
				i.Faultless = output != "" && (w.firstFault.IsZero() || sameLines(output, i.before))
			}
			if i.Output != "" {
				w.breakOff()
			}
			w.mu.Unlock()
			if over || i.Final {
				return
			}
		}
	})
}

func (w *Watch) setPending(i *invariant, text string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	i.pending = text
}

// sameLines ignores the order, which a database does not promise.
func sameLines(a, b string) bool {
	sorted := func(text string) []string { return slices.Sorted(strings.SplitSeq(text, "\n")) }
	return slices.Equal(sorted(a), sorted(b))
}
