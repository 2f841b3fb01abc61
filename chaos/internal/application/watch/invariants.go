package watch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
	"raftlab/internal/containers"
	"raftlab/internal/sleep"
)

// invariant is a Rule during a run. Watch.mu guards its fields.
type invariant struct {
	application.Invariant
	hosts    []*container
	twin     containers.Twin // instead of the hosts, if they are jobs
	held, at time.Time
	intact   time.Time // `held` when its output began; after damage, only the other requests have held
	before   string    // its output before the load began
	pending  string    // what the lab still waits for
}

func (i *invariant) record(zero time.Time) application.Invariant {
	r := i.Invariant
	held := i.held
	if r.Output != "" {
		r.At = i.at.Sub(zero)
		held = i.intact
	}
	if !held.IsZero() {
		r.HeldAt = held.Sub(zero)
	}
	return r
}

const (
	alwaysEvery     = 2 * time.Second
	eventuallyEvery = time.Second
	// While lines leave the output of an invariant, the application may be working through a backlog. It gets up to so many bounds for this.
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
			i.before = w.try(ctx, i).output
			continue
		}
		w.followers.Go(func() { w.followAlways(w.ctx, i) })
	}
	return nil
}

// followAlways executes an invariant until it is violated. It pauses for single requests, because its messages would pass for their steps.
func (w *Watch) followAlways(ctx context.Context, i *invariant) {
	var last time.Time
	mayBegin := func() bool {
		isDue := w.wantsAlways(i, last)
		if isDue {
			w.checks++
			last = time.Now()
		}
		return isDue
	}

	for w.until(ctx, mayBegin) {
		done := w.tryAlways(ctx, i, false)
		w.mu.Lock()
		w.checks--
		w.mu.Unlock()
		if done {
			return
		}
		sleep.For(ctx, alwaysEvery)
	}
}

// place gives a rule the containers of its service, or a twin if they have done their work.
func (w *Watch) place(ctx context.Context, rule application.Rule) (i *invariant, err error) {
	i = &invariant{Invariant: application.Invariant{Rule: rule}}
	w.mu.Lock()
	i.hosts, err = w.containersOf(rule.Command)
	job := err == nil && i.hosts[0].job
	w.mu.Unlock()
	files := rule.Files(w.system.Dir)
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

// result is that of one try of an invariant.
type result struct {
	output string // the violation
	in     string // the replica that has printed it
	ran    bool   // there is a violation, or each replica has said that there is none
}

// try executes an invariant once in each replica of its service, because each may have data of its own.
func (w *Watch) try(ctx context.Context, i *invariant) result {
	began := time.Now()
	hosts := i.hosts
	if i.twin != nil {
		hosts = hosts[:1]
	}

	found := result{ran: true}
	var problem string
	for _, host := range hosts {
		output, why := w.tryIn(ctx, i, host)
		if output != "" {
			found = result{output: output, ran: true}
			if len(hosts) > 1 {
				found.in = host.name
			}
			break
		}
		found.ran = found.ran && why == nil
		if !errors.Is(why, errDisturbed) {
			problem = cmp.Or(problem, humanize.Error(why))
		}
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	if !found.ran {
		i.Problem = cmp.Or(problem, i.Problem, errDisturbed.Error())
		return found
	}
	i.Problem = ""
	i.Runs++
	if i.IgnoredFrom > 0 || i.Eventually && w.listsOnlyHungWork(found.output) {
		found.output = ""
	}
	if found.output == "" && !i.isViolated() {
		i.held = later(i.held, began)
	}
	return found
}

var errDisturbed = errors.New("its service did not run")

// tryIn returns what an invariant newly prints in one container, or why it has no result.
func (w *Watch) tryIn(ctx context.Context, i *invariant, host *container) (string, error) {
	w.mu.Lock()
	// A server that has just started may answer with a notice, such as LOADING of Redis, for which its client exits with 0.
	serves := !host.struck && host.state.Running && (!w.warm || time.Since(host.state.Started) > steady)
	strikes := w.strikes
	calm := w.warm && w.recovered == strikes
	timeout := 2 * w.bound
	w.mu.Unlock()
	if i.twin == nil && !serves {
		return "", errDisturbed
	}

	limited, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("it did not end within %v", timeout))
	defer cancel()
	out, err := w.execute(limited, i, host)

	w.mu.Lock()
	defer w.mu.Unlock()
	if ctx.Err() != nil || host.struck {
		return "", errDisturbed
	}
	if err != nil {
		return "", cmp.Or(context.Cause(limited), err)
	}
	violation, problem := read(out, calm && w.strikes == strikes)
	if problem != "" {
		return "", errors.New(problem)
	}
	return w.withoutRemembered(i.Name, violation), nil
}

// read returns the violation that a command has printed, or why it has no result. Like diff, a script may also report a violation with the
// exit code 1. This counts only while all works, because test runners report a lost connection in the same way.
func read(out containers.Output, calm bool) (violation, problem string) {
	stdout, stderr := strings.TrimSpace(out.Stdout), strings.TrimSpace(out.Stderr)
	switch {
	case stdout != "" && stderr != "" && out.Exit == 0 && !calm: // a script may have compared the empty output of a query that failed
		return "", "it printed to standard error during a fault: " + application.Shorten(stderr)
	case stdout != "" && (out.Exit == 0 || out.Exit == 1 && stderr == "" && calm):
		return stdout, ""
	case out.Exit != 0:
		return "", exitText(out)
	case stderr != "": // the exit code of a pipeline hides the failure of its first program
		return "", "it printed only to standard error (if this is harmless, add 2>/dev/null): " + application.Shorten(stderr)
	}
	return "", ""
}

// tryAlways returns true if the invariant needs no further try.
func (w *Watch) tryAlways(ctx context.Context, i *invariant, final bool) bool {
	found := w.try(ctx, i)

	w.mu.Lock()
	defer w.mu.Unlock()
	i.Final = i.Final || (final && found.ran)
	if found.output != "" && !i.isViolated() {
		w.violate(i, found, time.Now())
	}
	return i.isViolated() || i.Final
}

// violate ends the run, unless the output may be only damage. It needs w.mu.
func (w *Watch) violate(i *invariant, found result, at time.Time) {
	if w.excusesRepetition(i, found.output) {
		i.held = at
		i.Growing = false
		i.Changing = false
		return
	}

	if i.Output == "" {
		i.In = found.in
		i.at = at
		i.intact = i.held
	}
	i.Output = strings.TrimSpace(i.Output + "\n" + found.output)
	i.Scope = ""
	if !i.Changing {
		i.Scope = w.scopeOf(found.output)
	}

	if i.Scope == application.HitRequests {
		w.damages.remember(i.Name, w.idsIn(found.output))
		i.Scope = application.UnknownRequests
		i.Final = false
		i.Growing = false
		i.held = at
		return
	}
	i.Faultless = w.firstFault.IsZero() || (i.Eventually && sameLines(found.output, i.before))
	w.breakOff()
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

// checkAlways executes each invariant in `always` once.
func (w *Watch) checkAlways(ctx context.Context) {
	w.eachInvariant(false, func(i *invariant) { w.tryAlways(ctx, i, false) })
}

// awaitAlways executes each invariant in `always` until it has a result, and reports whether all have had one in time.
func (w *Watch) awaitAlways(ctx context.Context) bool {
	began := time.Now()
	isOpen := func(i *invariant) bool { return !i.Eventually && !i.isViolated() && i.held.Before(began) }

	for {
		w.checkAlways(ctx)

		w.mu.Lock()
		hasResults := !slices.ContainsFunc(w.invariants, isOpen)
		w.mu.Unlock()
		if hasResults || w.Broken() || w.listener.Mutes() { // the end of a silence has a wait of its own
			return true
		}
		if time.Since(began) > w.bound || !sleep.For(ctx, eventuallyEvery) {
			return false
		}
	}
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
		w.awaitEventually(ctx, true)
		w.finishAlways(ctx)
		return
	}
	w.eachInvariant(false, func(i *invariant) { w.tryAlways(ctx, i, true) })
	w.eachInvariant(true, func(i *invariant) {
		found := w.try(ctx, i)
		w.mu.Lock()
		defer w.mu.Unlock()
		i.Final = i.Output != "" || (found.ran && found.output == "")
		if found.output != "" && !i.Final {
			i.Problem = "it printed " + application.Invariant{Output: found.output}.Brief()
		}
	})
}
