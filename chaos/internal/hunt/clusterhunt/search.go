package clusterhunt

import (
	"context"
	"fmt"
	"strings"
	"time"

	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/known"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/page/document"
	"raftlab/chaos/schedule"
	"raftlab/internal/host/ownname"
)

// searcher is the hunt of a cluster in progress.
type searcher struct {
	*hunt.State
	list       *list       // nil during the first run
	drawing    *drawing    // the same
	generating *generating // the same
	sweeping   *sweeping   // the same
	storming   *storming   // the same
	smoke      *smokeTests // the same

	queue swarm.Queue
	turns map[runKey]swarm.Turn // of the runs that execute now

	listDone bool

	// By the position of a known finding:
	refuted   map[int][]known.Faults // under which its symptom is that of another bug
	faultless map[int]bool           // it has occurred without a fault

	triedWithoutFaults []string // the workloads and settings of retryWithoutFaults

	failedBefore []swarm.Run // of the last hunt, which this one has not begun yet

	found      findingSet // from which publish makes the findings of the summary
	examining  []*Variant // by a worker, now
	noOrdinary string     // why ordinary builds have not started

	crowdedRuns int // that have examined a variant

	workers workers
}

// Run searches until the deadline or the end of ctx, and writes the summary. It returns an error if the search could not begin.
func Run(ctx context.Context, h hunt.Hunt) (summary.Summary, error) {
	return h.Conduct(ctx, func(ctx context.Context, shared *hunt.State) error {
		s := &searcher{State: shared, turns: map[runKey]swarm.Turn{}, refuted: map[int][]known.Faults{}, faultless: map[int]bool{}}
		if err := s.begin(ctx); err != nil {
			return err
		}

		s.search(ctx)
		s.trustVirtualTime()
		s.merge()
		for _, v := range s.variants() { // a variant can become an example after its last stage
			s.addWaits(ctx, v)
		}
		s.publish()
		s.list.update(s.variants())
		return nil
	})
}

// begin executes the run without faults, and finds out which runs fit the system.
func (s *searcher) begin(ctx context.Context) error {
	var atATime string
	o, err := s.RunFirst(ctx, schedule.Load{}, nil)
	if err == nil {
		atATime, err = s.Fit(o)
	}
	if err != nil {
		if o.IsWrong() {
			s.Space = &swarm.Space{}
			s.Summary.Describe(s.Space, o.Result)
			s.count(o)
		}
		return err
	}

	if err := s.ReadCode(ctx, o.Dir); err != nil {
		s.Summary.Gaps = append(s.Summary.Gaps, scope.Gap{What: summary.CodeGap, Why: humanize.OneLine(err)})
	}
	s.list = newList(s.State)
	s.setAsideKnown(o)
	s.drawing = newDrawing(s.State, o)
	last := s.lastHunt()
	s.generating = newGenerating(s.State)
	s.sweeping = newSweeping(s.State)
	s.storming = newStorming(s.State, last)
	s.smoke = newSmokeTests(s.State)
	s.drawing.add(o)
	s.count(o)

	if len(s.list.rows) > 0 {
		s.Say("starting with a list of " + humanize.Count(len(s.list.rows), "scenario") + "; " +
			ownname.Command() + " list NAME explains one")
	}
	s.failedBefore = s.earlierFailures(last)
	if len(s.list.ledger.EarlierResults)+len(s.failedBefore) > 0 {
		s.Say("resuming an earlier hunt: previous failures first, then what is not covered yet; use a new --out to start over")
	}
	s.Say(fmt.Sprintf("injecting %s; %s", humanize.Count(len(s.Summary.Faults), "fault type"), atATime))
	return nil
}

// execute is like State.Run, but limits the length of the run, and learns from it.
func (s *searcher) execute(ctx context.Context, planned hunt.Outcome) *hunt.Outcome {
	if s.drawing == nil {
		return s.State.Run(ctx, planned)
	}

	planned.Run = planned.Run.Tolerant(s.Space.Named()...)
	planned.Prepare = s.drawing.bound
	o := s.State.Run(ctx, planned)
	if o.Searches() {
		for _, symptom := range o.Symptoms.Primary() {
			o.EvidenceOf(symptom) // without the lock, because it reads the run
		}
		s.doubtKnown(ctx, o)
	}

	s.Lock()
	defer s.Unlock()
	s.setAsideKnown(o)
	s.drawing.add(o)
	return o
}

// save writes the summary with the variants as they are now. The caller holds the lock.
func (s *searcher) save() {
	s.publish()
	if s.list != nil {
		s.list.update(s.variants())
	}
	s.State.Save()
}

// work does one stage of the examination of a variant, or executes a new run. It returns false if this worker has nothing more to do.
func (s *searcher) work(ctx context.Context) bool {
	s.Lock()
	variant, run, ok := s.next(ctx)
	number := s.Drawn
	s.Unlock()

	switch {
	case variant != nil:
		s.examine(ctx, variant)
	case ok:
		o := s.execute(ctx, hunt.Outcome{Run: run.Schedule, Label: run.About, Model: s.modelFor(run.Schedule)})
		o = s.compareDisks(ctx, o)
		s.count(o)
		s.adaptToMachine(ctx, o, number)
		s.retryExcused(ctx, o)
		s.retryKnown(ctx, o)
		s.retryWithoutFaults(ctx, o)
	}
	return ok
}

// next returns the next work of a worker: a variant, or else a new run. The caller holds the lock.
func (s *searcher) next(ctx context.Context) (*Variant, swarm.Run, bool) {
	searchEnded := s.CountReached() || s.CPUSpent()
	variant := s.nextToExamine(searchEnded)

	// The machine may have turned out to be too small. A surplus worker still examines, because the others may be in long runs.
	isSurplus := s.workers.working > s.Workers
	if variant == nil && !searchEnded && !isSurplus {
		if run, fits := s.failedOrNextRun(hunt.TimeLeft(ctx)); fits {
			s.Drawn++
			s.drawing.begin(run)
			return nil, run, true
		}
		variant = s.nextToExamine(true)
	}

	if variant == nil {
		s.workers.working--
		return nil, swarm.Run{}, false
	}
	s.examining = append(s.examining, variant)
	return variant, swarm.Run{}, true
}

// count adds a run of the search to the summary, and prints it.
func (s *searcher) count(o *hunt.Outcome) {
	s.Lock()
	defer s.Unlock()
	s.AddSignals(o)
	undecided := len(s.Summary.Undecided)
	word := s.AddRun(o)

	at := time.Since(s.Began).Round(time.Second)
	lines := []string{fmt.Sprintf("%6s  %-12s %-52s %8s operations", at, summary.OutcomeWord(word), o.Label, humanize.Thousands(o.Counts.Operations))}
	if len(s.Summary.Undecided) > undecided && len(o.Symptoms) == 0 { // the first run that had no verdict for this reason
		lines = append(lines, humanize.Shorten(s.Summary.Undecided[len(s.Summary.Undecided)-1].Reason, summary.LineMax))
	}
	if s.list != nil {
		lines = append(lines, s.list.add(o)...)
		s.smoke.add(o)
		defer s.advance(o)
	}
	if reason := summary.OutcomeReason(word); reason != "" && s.Summary.Runs[word] == 1 && len(lines) == 1 { // once explains the word
		lines = append(lines, reason)
	}
	lines = append(lines, s.file(o, o.Symptoms, nil)...)
	s.merge()
	s.Say(strings.Join(lines, "\n"+document.Indent))
	s.Release(o)
}
