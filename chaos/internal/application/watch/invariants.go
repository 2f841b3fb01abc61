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
	"raftlab/internal/backend/containers"
	"raftlab/internal/sleep"
)

// This file executes the user's invariants. invariant.go judges what they print.

const (
	alwaysEvery     = 2 * time.Second
	eventuallyEvery = time.Second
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
	i = &invariant{Invariant: application.Invariant{Rule: rule}, limits: rule.Limits(w.system.Dir)}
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
		printed, why := w.tryIn(ctx, i, host)
		if printed.output != "" {
			found = printed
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
	if i.Eventually && w.trials.listsOnlyHungWork(found.output) && w.listener.Mutes() {
		found.output = ""
	}
	return i.note(found, problem, began)
}

var errDisturbed = errors.New("its service was not running")

// tryIn returns what an invariant newly prints in one container, or why it has no result.
func (w *Watch) tryIn(ctx context.Context, i *invariant, host *container) (result, error) {
	w.mu.Lock()
	// A server that has just started may answer with a notice, such as LOADING of Redis, for which its client exits with 0.
	serves := !host.struck && host.state.Running && (!w.warm || time.Since(host.state.Started) > steady)
	strikes := w.strikes
	calm := w.warm && w.recovered == strikes
	timeout := 2 * w.bound
	w.mu.Unlock()
	if i.twin == nil && !serves {
		return result{}, errDisturbed
	}

	limited, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("it timed out after %v", timeout))
	defer cancel()
	out, err := w.execute(limited, i, host)

	w.mu.Lock()
	defer w.mu.Unlock()
	if ctx.Err() != nil || host.struck {
		return result{}, errDisturbed
	}
	if err != nil {
		return result{}, cmp.Or(context.Cause(limited), err)
	}
	violation, problem := read(out, calm && w.strikes == strikes)
	if problem != "" {
		return result{}, errors.New(problem)
	}

	lines := strings.Count(violation, "\n") + 1
	isFull := slices.Contains(i.limits, lines) || slices.Contains(i.limits, len(w.ids.in(violation)))
	return result{output: w.damages.withoutRemembered(i.Name, violation, w.ids), full: isFull, ran: true}, nil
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

// violate ends the run, unless a repetition excuses the output, or it may be only damage. It needs w.mu.
func (w *Watch) violate(i *invariant, found result, at time.Time) {
	if trial, isExplained := w.trials.repeated.explain(found.output); isExplained {
		w.suspicions.add(trial.Number, trial.Strike.Receiver, suspectRepetition(i.Name))
		i.ignoreFrom(trial.Number, at)
		return
	}

	i.violate(found, at, &w.damages, w.now())
	if i.isViolated() {
		w.breakOff()
	}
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
		i.noteDespiteTrouble(found)
	})
}
