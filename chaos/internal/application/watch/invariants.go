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

// This file runs the user's invariants and setup commands. It changes the invariants. A violation also ends the run in the findings, or is
// noted in the damages, or becomes a suspicion. invariant.go interprets the output, and eventually.go has the wait for `eventually`.

// invariantChecker runs the invariants of a run.
type invariantChecker struct {
	*environment
	timeline *timeline
	fleet    *fleet
	findings *findings
	damages  *damages
	bursts   *bursts
	trials   *trialLog

	all     []*invariant
	running int // background runs of invariants in `always` that haven't ended
}

// The pauses between two runs of an invariant.
const (
	alwaysEvery     = 2 * time.Second
	eventuallyEvery = time.Second
)

// setUp runs each command of the field `setup` once, in the first container of its service.
func (ic *invariantChecker) setUp(ctx context.Context) error {
	patience := ic.timeline.startLimit
	ctx, cancel := context.WithTimeoutCause(ctx, patience, fmt.Errorf("timed out after %v; raise --start-within", patience))
	defer cancel()

	for _, command := range ic.system.Setup {
		placed, err := ic.place(ctx, application.Rule{Command: command})
		if err != nil {
			return err
		}

		out, err := ic.execute(ctx, placed, placed.hosts[0])
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		if err != nil {
			return fmt.Errorf("the setup in %s did not finish: %w", command.Service, err)
		}
		if out.Exit != 0 {
			return fmt.Errorf("the setup in %s failed with %s", command.Service, exitText(out))
		}
	}
	return nil
}

// start places the invariants. Those in `always` then run in the background, and those in `eventually` once, for their output without a load.
func (ic *invariantChecker) start(ctx context.Context) error {
	for _, rule := range ic.system.Rules {
		i, err := ic.place(ctx, rule)
		if err != nil {
			return err
		}
		ic.lock()
		ic.all = append(ic.all, i)
		ic.unlock()
		if rule.Eventually {
			i.before = ic.try(ctx, i).output
			continue
		}
		ic.goroutines.Go(func() { ic.followAlways(ic.ctx, i) })
	}
	return nil
}

// followAlways runs an invariant until it is violated. It pauses for single requests, because its messages would pass for their steps.
func (ic *invariantChecker) followAlways(ctx context.Context, i *invariant) {
	var last time.Time
	mayBegin := func() bool {
		isDue := ic.timeline.wantsAlways(i, last)
		if isDue {
			ic.running++
			last = time.Now()
		}
		return isDue
	}

	for ic.until(ctx, mayBegin) {
		done := ic.tryAlways(ctx, i, false)
		ic.lock()
		ic.running--
		ic.unlock()
		if done {
			return
		}
		sleep.For(ctx, alwaysEvery)
	}
}

// place copies the files of a command into the containers of its service, or starts a twin if these are jobs.
func (ic *invariantChecker) place(ctx context.Context, rule application.Rule) (i *invariant, err error) {
	i = &invariant{Rule: rule, limits: rule.Limits(ic.system.Dir)}
	ic.lock()
	i.hosts, err = ic.fleet.containersOf(rule.Command)
	job := err == nil && i.hosts[0].job
	ic.unlock()
	files := rule.Files(ic.system.Dir)
	if job {
		i.twin, err = ic.inside.Twin(ctx, i.hosts[0].name, ic.system.Dir, files)
		return i, err
	}
	for _, c := range i.hosts {
		err = cmp.Or(err, ic.inside.Provide(ctx, c.name, ic.system.Dir, files))
	}
	return i, err
}

// execute runs the command of an invariant once, in its twin or in one of its hosts.
func (ic *invariantChecker) execute(ctx context.Context, i *invariant, host *container) (containers.Output, error) {
	if i.twin == nil {
		return ic.inside.Run(ctx, host.name, i.Args)
	}
	shell, err := i.twin.Open(ctx)
	if err != nil {
		return containers.Output{}, err
	}
	defer shell.Close()
	return shell.Run(ctx, containers.Request{Args: i.Args})
}

// try runs an invariant once in each replica of its service, because each may have data of its own.
func (ic *invariantChecker) try(ctx context.Context, i *invariant) result {
	began := time.Now()
	hosts := i.hosts
	if i.twin != nil {
		hosts = hosts[:1]
	}

	found := result{ran: true}
	var problem string
	for _, host := range hosts {
		printed, why := ic.tryIn(ctx, i, host)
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

	ic.lock()
	defer ic.unlock()
	if i.Eventually && ic.trials.listsOnlyHungWork(found.output) && ic.listener.Mutes() {
		found.output = ""
	}
	return i.note(found, problem, began)
}

var errDisturbed = errors.New("its service was not running")

// tryIn returns what an invariant newly prints in one container, or why it has no result.
func (ic *invariantChecker) tryIn(ctx context.Context, i *invariant, host *container) (result, error) {
	t := ic.timeline
	ic.lock()
	// A server that has just started may answer with a notice, such as LOADING of Redis, for which its client exits with 0.
	serves := !host.stopped && host.state.Running && (!t.warm || time.Since(host.state.Started) > steady)
	faults := t.faults
	undisturbed := t.warm && t.recovered == faults
	timeout := 2 * t.timeLimit
	ic.unlock()
	if i.twin == nil && !serves {
		return result{}, errDisturbed
	}

	limited, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("it timed out after %v", timeout))
	defer cancel()
	out, err := ic.execute(limited, i, host)

	ic.lock()
	defer ic.unlock()
	if ctx.Err() != nil || host.stopped {
		return result{}, errDisturbed
	}
	if err != nil {
		return result{}, cmp.Or(context.Cause(limited), err)
	}
	violation, problem := read(out, undisturbed && t.faults == faults)
	if problem != "" {
		return result{}, errors.New(problem)
	}

	lines := strings.Count(violation, "\n") + 1
	isFull := slices.Contains(i.limits, lines) || slices.Contains(i.limits, len(ic.damages.ids.in(violation)))
	return result{output: ic.damages.withoutRemembered(i.Name, violation), full: isFull, ran: true}, nil
}

// tryUnfiltered is like try, but its output also has the requests that were wrong before, and it records nothing.
func (ic *invariantChecker) tryUnfiltered(ctx context.Context, i *invariant) result {
	ctx, cancel := context.WithTimeout(ctx, 2*ic.timeline.timeLimit)
	defer cancel()

	for _, host := range i.hosts {
		out, err := ic.execute(ctx, i, host)
		violation, problem := read(out, true)
		if err != nil || problem != "" {
			return result{}
		}
		if violation != "" {
			return result{output: violation, ran: true}
		}
	}
	return result{ran: true}
}

// tryAlways runs an invariant in `always` once, and reports whether it needs no further try. `final` says that the run is at its end.
func (ic *invariantChecker) tryAlways(ctx context.Context, i *invariant, final bool) bool {
	found := ic.try(ctx, i)

	ic.lock()
	defer ic.unlock()
	i.Final = i.Final || (final && found.ran)
	if found.output != "" && !i.isViolated() {
		ic.violate(i, found, time.Now())
	}
	return i.isViolated() || i.Final
}

// violate ends the run, unless a repeated request explains the output, or it may be only damage.
func (ic *invariantChecker) violate(i *invariant, found result, at time.Time) {
	if trial, isExplained := ic.trials.repeated.explain(found.output); isExplained {
		ic.findings.suspect(trial.Number, trial.Strike.Receiver, suspectRepetition(i.Name))
		i.ignoreFrom(trial.Number, at)
		return
	}

	i.violate(found, at, ic.damages, ic.timeline.hadFault())
	if i.isViolated() {
		ic.findings.breakOff()
	}
}

// each calls `do` concurrently for the invariants in `eventually`, or for those in `always`, and waits. Call it without the lock.
func (ic *invariantChecker) each(eventually bool, do func(*invariant)) {
	var all sync.WaitGroup
	for _, i := range ic.all {
		if i.Eventually == eventually {
			all.Go(func() { do(i) })
		}
	}
	all.Wait()
}

// checkAlways runs each invariant in `always` once.
func (ic *invariantChecker) checkAlways(ctx context.Context) {
	ic.each(false, func(i *invariant) { ic.tryAlways(ctx, i, false) })
}

// checkAll waits for the invariants in `eventually`, and then runs those in `always` once.
func (ic *invariantChecker) checkAll(ctx context.Context) {
	ic.awaitEventually(ctx, false)
	ic.checkAlways(ctx)
}

// awaitAlways runs each invariant in `always` until it has a result, and reports whether all have had one in time.
func (ic *invariantChecker) awaitAlways(ctx context.Context) bool {
	began := time.Now()
	isOpen := func(i *invariant) bool { return !i.Eventually && !i.isViolated() && i.held.Before(began) }

	for {
		ic.checkAlways(ctx)

		ic.lock()
		hasResults := !slices.ContainsFunc(ic.all, isOpen)
		ic.unlock()
		if hasResults || ic.findings.isBroken() || ic.listener.Mutes() { // the end of a mute has a wait of its own
			return true
		}
		if time.Since(began) > ic.timeline.timeLimit || !sleep.For(ctx, eventuallyEvery) {
			return false
		}
	}
}

// finishAlways gives each invariant in `always` its final result.
func (ic *invariantChecker) finishAlways(ctx context.Context) {
	began := time.Now()
	ic.each(false, func(i *invariant) {
		for ctx.Err() == nil && !ic.tryAlways(ctx, i, true) && time.Since(began) < ic.timeline.timeLimit {
			sleep.For(ctx, eventuallyEvery)
		}
	})
}

// finishDespiteTrouble runs each invariant a last time although a service doesn't work, so that one bug hides no other.
func (ic *invariantChecker) finishDespiteTrouble(ctx context.Context) {
	ic.each(false, func(i *invariant) { ic.tryAlways(ctx, i, true) })
	ic.each(true, func(i *invariant) {
		found := ic.try(ctx, i)
		ic.lock()
		defer ic.unlock()
		i.noteDespiteTrouble(found)
	})
}
