package watch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/chaos/internal/wire/tap"
	"raftlab/internal/sleep"
	"raftlab/internal/text/suggest"
)

// This file gives package tap the project for its single requests. Trials that follow each other at once share one wait for a recovery,
// because that costs more than a trial.

// single implements tap.Application.
type single struct {
	w      *Watch
	shells chan *client // that are free; in containers, a new one takes longer than most requests
}

func (w *Watch) newProject() (p *tap.Project, release func()) {
	s := single{w: w, shells: make(chan *client, 2)} // a trial has up to two requests at a time

	w.mu.Lock()
	defer w.mu.Unlock()
	p = &tap.Project{Listener: w.listener, Application: s, Catalog: w.baseline.Steps, Patience: w.bound / 2, OneAtATime: w.clients == 1}
	return p, s.close
}

func (s single) close() {
	for len(s.shells) > 0 {
		(<-s.shells).Close()
	}
}

func (s single) NewID() int64 {
	s.w.mu.Lock()
	defer s.w.mu.Unlock()

	s.w.ids.last++
	return s.w.ids.last
}

func (s single) Request(ctx context.Context, name string, id int64) string {
	for _, l := range s.w.loads {
		i := slices.IndexFunc(l.commands, func(c application.Command) bool { return c.Request == name })
		if i < 0 {
			continue
		}

		c := s.clientOf(l)
		defer func() { s.shells <- c }()
		_, problem := c.request(ctx, l.commands[i], strconv.FormatInt(id, 10))
		return problem
	}
	return fmt.Sprintf("the load has no request %q", name)
}

func (s single) clientOf(l *load) *client {
	select {
	case c := <-s.shells:
		if c.load == l {
			return c
		}
		c.Close()
	default:
	}
	return &client{w: s.w, load: l}
}

func (s single) ContainerOf(service string) (name string, runs bool) {
	s.w.mu.Lock()
	defer s.w.mu.Unlock()

	c := s.w.firstOf(service)
	if c == nil {
		return "", false
	}
	return c.name, true
}

// firstOf returns the first container of a service that is no job, or nil. It needs w.mu.
func (w *Watch) firstOf(service string) *container {
	for _, c := range w.running() {
		if c.state.Service == service {
			return c
		}
	}
	return nil
}

func (s single) Hit(containers []string, stops bool) {
	s.w.mu.Lock()
	defer s.w.mu.Unlock()
	s.w.hit(containers, stops)
}

func (s single) AwaitWork(ctx context.Context, name string) {
	w := s.w
	started := time.Now()
	w.until(ctx, func() bool {
		c := w.containerNamed(name)
		isSilent := func(ask application.Ask) bool {
			return ask.Every <= steady && !c.askedAnyhow(ask).last.After(c.looked.Add(-lookEvery))
		}
		works := c.looked.After(started) && c.symptom == "" && !slices.ContainsFunc(c.asksForWork(w.tapped()), isSilent)
		return works || time.Since(started) > w.bound/2
	})
}

// listSteps adds the steps of the load to the baseline, if the run needs them. The steady load has not begun.
func (w *Watch) listSteps(ctx context.Context, patience time.Duration) {
	project, release := w.newProject()
	defer release()
	if !w.system.ListsSteps || len(project.Catalog.Requests) > 0 || w.listener.Err() != nil {
		return
	}

	var names []string
	for _, command := range w.system.Load {
		names = append(names, command.Request)
	}
	if len(names) > 0 {
		project.List(ctx, names, patience)
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	withSteps := *w.baseline
	withSteps.Steps = project.Catalog
	w.baseline = &withSteps
	w.listed = w.system.Baseline == nil || len(names) > 0
}

// StrikeAtStep is Strike for a fault whose targets are not known yet. TryStep follows.
func (w *Watch) StrikeAtStep() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.beginFault()
}

// beginSingle ends the steady load and the invariants, and gives the project a moment for the work that is left.
func (w *Watch) beginSingle(ctx context.Context) {
	w.mu.Lock()
	hadBegun := w.single
	w.single = true
	w.mu.Unlock()
	if hadBegun {
		return
	}

	w.pauseLoad(ctx)
	w.until(ctx, func() bool { return w.checks == 0 })
	if len(w.loads) > 0 {
		sleep.For(ctx, time.Second)
	}
}

// endSingle needs w.mu.
func (w *Watch) endSingle() {
	if w.single {
		w.single = false
		w.loadPaused = false
		w.atRequest = false
		w.hopeless = false
	}
}

// TryStep executes a strike, or the same fault at all steps of its request. `remark` says why it does the latter.
func (w *Watch) TryStep(ctx context.Context, number int, strike steps.Strike, p steps.Processes) (trials []steps.Trial, remark string, _ error) {
	if err := w.listener.Err(); err != nil {
		return nil, "", fmt.Errorf("the lab cannot see the messages between services: %w", err)
	}
	project, release := w.newProject()
	defer release()

	strikes, remark := w.strikesFor(strike, project.Catalog)
	for i, strike := range strikes {
		if i > 0 && !w.judgeWithinSweep(ctx, number, strikes[i-1], strike) {
			break
		}

		w.beginSingle(ctx)
		trial, err := w.tryNumbered(ctx, project, number, strike, p)
		trials = append(trials, trial)
		if err != nil {
			return trials, remark, err
		}
	}
	return trials, remark, nil
}

// tryNumbered executes a strike, and records it as a trial of a fault.
func (w *Watch) tryNumbered(ctx context.Context, project *tap.Project, number int, strike steps.Strike, p steps.Processes) (steps.Trial, error) {
	began := time.Now()
	trial, err := w.tryOne(ctx, project, number, strike, p)
	trial.Number = number

	w.mu.Lock()
	defer w.mu.Unlock()
	if trial.Hung != "" && w.listener.Mutes() {
		w.backsOff = w.backsOff.Add(time.Since(began))
	}
	w.trials.add(trial, time.Now())
	return trial, err
}

// judgeWithinSweep waits for a recovery between two trials of one fault, where a hunt would do so too. It reports whether the sweep goes on.
func (w *Watch) judgeWithinSweep(ctx context.Context, number int, before, next steps.Strike) bool {
	w.mu.Lock()
	isDue := w.hopeless || w.listener.Mutes() || len(w.trials.unjudged) >= steps.BatchMax || before.Batch() != next.Batch()
	w.mu.Unlock()

	if isDue {
		w.Healed()
		w.Recover(ctx, number)
		w.StrikeAtStep()
	}
	return ctx.Err() == nil && w.broken.Err() == nil
}

func (w *Watch) tryOne(ctx context.Context, project *tap.Project, number int, strike steps.Strike, p steps.Processes) (trial steps.Trial, err error) {
	w.mu.Lock()
	w.atRequest = !strike.InBackground()
	hopeless := w.hopeless || slices.ContainsFunc(w.running(), func(c *container) bool { return c.isDown() && !c.struck })
	w.mu.Unlock()
	if hopeless || w.listener.Mutes() {
		return steps.Trial{Strike: strike, Cut: true, Evidence: "the application had not recovered from an earlier fault"}, nil
	}

	if strike.Fault == steps.Twice {
		trial, err = twice{w, project, number, p}.try(ctx, strike)
	} else {
		trial, err = project.Try(ctx, strike, p)
	}
	if !errors.Is(err, tap.ErrBroken) {
		return trial, err
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	w.hopeless = true
	return trial, nil
}

// strikesFor returns the strike itself, unless it names no step, or a fix has changed the steps.
func (w *Watch) strikesFor(strike steps.Strike, catalog steps.Catalog) (strikes []steps.Strike, remark string) {
	strike.Step = catalog.Locate(strike.Step)
	all := catalog.Beside(strike.Step)
	former := w.system.FormerSteps
	_, isKnown := catalog.Find(strike.Step)
	hasChanged := w.listed && former != nil && !(isKnown && steps.Same(former.Beside(strike.Step), all))
	isGone := !isKnown && w.system.Regression.Check != "" // a hunt has written the name, so it is no typing error

	switch {
	case strike.Sweeps():
	case hasChanged || isGone:
		remark = "the steps have changed, so the fault goes to all " + humanize.Count(len(all), "step") + " of this version"
		w.mu.Lock()
		w.trials.stepsChanged = true
		w.mu.Unlock()
	case isKnown:
		return []steps.Strike{strike}, ""
	default:
		var names []string
		for _, listed := range slices.Concat(catalog.All(), catalog.Starts) {
			names = append(names, listed.Words())
		}
		return []steps.Strike{strike}, "the lab has not listed this step; " + suggest.Hint(strike.Words(), names, "see baseline in record.json")
	}

	w.mu.Lock()
	links := w.links()
	w.mu.Unlock()
	isOutside := func(service string) bool { return slices.Contains(w.system.Outside, service) }

	for _, listed := range all {
		strike.Step = listed.Step
		isFair := strike.Fault.IsFairAt(application.SiteOf(listed, catalog, links, isOutside, w.clients))
		if isFair && !isOutside(strike.Victim()) && strike.IsPossibleWith(listed.Errors) {
			strikes = append(strikes, strike)
		}
	}
	slices.SortStableFunc(strikes, func(a, b steps.Strike) int { return cmp.Compare(a.Victim(), b.Victim()) })
	return strikes, remark
}
