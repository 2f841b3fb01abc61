package hunt

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/search/failure"
	"raftlab/chaos/schedule"
	"raftlab/linearizability"
)

// A run in real time is slow, and may fail only sometimes. Shrinking has at least realTriesMin of them, because a finding with all its
// faults explains few later runs.
const (
	realTriesMin = 3
	realTriesMax = 8
)

const (
	calmShrunk  = 6 * time.Second // length of the run that shows whether a finding needs no fault at all
	commandsMax = 2               // number of commands that are tried by name
)

var (
	errExplained = errors.New("another finding explains this one")
	errSpent     = errors.New("the time for shrinking has run out")
)

// shrinking is the search for a smaller run. The finding changes only in the end, so that it explains all that stands below it at any time.
type shrinking struct {
	*state
	finding  *Finding
	begin    schedule.Candidate
	smallest schedule.Candidate
	best     *outcome   // the run of `smallest`
	accepted []*outcome // each is smaller than the one before
	tried    []schedule.Candidate
}

func (s *state) newShrinking(f *Finding) *shrinking {
	begin := schedule.Candidate{Schedule: f.first.run}
	if f.first.hasClients() {
		begin.Clients = f.first.run.Load.Or(schedule.DefaultLoad).Clients
	}
	return &shrinking{state: s, finding: f, begin: begin, smallest: begin, best: f.first}
}

// guess tries the guesses of the source, and reports whether one has shown the finding. The finding is then confirmed and shrunk.
func (s *state) guess(ctx context.Context, f *Finding) bool {
	if f.OnlyOrdinary {
		return false
	}
	s.mu.Lock()
	guesses := s.source.guesses(f)
	s.mu.Unlock()

	search := s.newShrinking(f)
	for _, run := range guesses {
		if ctx.Err() != nil {
			break
		}
		shown, err := search.test(ctx, schedule.Candidate{Schedule: run, Clients: search.begin.Clients})
		if shown {
			s.mu.Lock()
			s.summary.Shrinks.add(true)
			search.finish()
			s.mu.Unlock()
			return true
		}
		if err != nil {
			break
		}
	}
	return false
}

// shrink cuts the run of a finding at its violation, and then searches for a smaller run as long as the hunt can afford it. `raftlab
// shrink` can continue from the result.
func (s *state) shrink(ctx context.Context, f *Finding) {
	search := s.newShrinking(f)
	err := search.cut(ctx)
	if err == nil {
		err = search.reduce(ctx)
	}
	if len(search.accepted) > 0 && (err == nil || errors.Is(err, errSpent)) {
		err = errors.Join(err, search.cutAgain(ctx))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	stopped := err != nil && ctx.Err() != nil || errors.Is(err, errSpent)
	finished := err == nil || errors.Is(err, errExplained)
	f.ShrinkingCut = stopped && !finished
	s.summary.Shrinks.add(finished)
	search.finish()
	if !stopped && !finished {
		s.tell(fmt.Sprintf("violation %d was not shrunk: %s", f.Number, humanize.OneLine(err)))
	}
}

// symptoms returns those of the finding in a run.
func (s *shrinking) symptoms(o *outcome) failure.Failure {
	return s.ordered(o.failure.Only(s.finding.Symptoms))
}

// untilViolation returns the smallest candidate without what follows its violation, and the time of the violation, which may be zero.
func (s *shrinking) untilViolation() (c schedule.Candidate, at time.Duration) {
	c, at = s.smallest, s.symptoms(s.best).CutAt(s.best.Faults)
	if at > 0 {
		c.Schedule = c.Schedule.Cut(s.best.Faults, s.best.ScheduleFrom, at)
	}
	return c, at
}

// cut needs no search, so each finding gets it if it removes a fault. The lab looks a little ahead in a schedule, so a run without its
// later lines can differ. In virtual time, a limit then ends the whole schedule at the violation, which changes nothing before it.
func (s *shrinking) cut(ctx context.Context) error {
	c, at := s.untilViolation()
	if len(c.Schedule.Events) == len(s.smallest.Schedule.Events) && s.space.Virtual && !s.affords(s.best.elapsed) {
		return errSpent
	}
	failed, err := s.run(ctx, c)
	if !failed && err == nil && s.space.Virtual {
		c = s.smallest
		c.Schedule.Limit = max(0, at-s.best.ScheduleFrom).Truncate(time.Millisecond) + 2*time.Millisecond
		_, err = s.run(ctx, c)
	}
	return err
}

// cutAgain removes the faults that follow the violation in the smallest run.
func (s *shrinking) cutAgain(ctx context.Context) (err error) {
	c, _ := s.untilViolation()
	if len(c.Schedule.Events) < len(s.smallest.Schedule.Events) {
		_, err = s.run(ctx, c)
	}
	return err
}

// reduce tries a run without faults, and then the candidates of a Shrinker, which keep at least one.
func (s *shrinking) reduce(ctx context.Context) error {
	if len(s.smallest.Schedule.Events) == 0 {
		return s.dropSettings(ctx)
	}
	calm := s.smallest
	calm.Schedule.Events, calm.Schedule.End = nil, min(calm.Schedule.End, calmShrunk)
	failed, err := s.try(ctx, calm)
	if err != nil {
		return err
	}
	if failed {
		return s.dropSettings(ctx)
	}
	commands := failure.Commands(s.best.Faults, s.symptoms(s.best).CutAt(s.best.Faults))
	shrinker := schedule.Shrinker{Tries: 1, Rate: 1, Quick: true, Commands: commands[:min(len(commands), commandsMax)], Try: s.try}
	_, err = shrinker.Shrink(ctx, s.smallest)
	return err
}

// dropSettings tries a run that needs no fault without each of its settings, so that the title names only those that matter.
func (s *shrinking) dropSettings(ctx context.Context) error {
	for _, setting := range s.smallest.Schedule.Settings {
		c := s.smallest
		c.Schedule.Settings = fault.Except(c.Schedule.Settings, []string{setting})
		_, err := s.try(ctx, c)
		if err != nil {
			return err
		}
	}
	return nil
}

// try implements schedule.Shrinker.Try.
func (s *shrinking) try(ctx context.Context, c schedule.Candidate) (bool, error) {
	granted := !s.space.Virtual && len(s.tried) < realTriesMin
	fixedClients := s.space.Load.Clients > 0 || s.begin.Clients == 0
	switch {
	case c.Equal(s.smallest):
		return true, nil
	case fixedClients && c.Clients != s.begin.Clients:
		return false, nil
	case !granted && !s.affords(s.best.elapsed), !s.space.Virtual && len(s.tried) >= realTriesMax:
		return false, errSpent
	}
	return s.run(ctx, c)
}

// run executes a candidate that is new, and reports whether it shows the finding.
func (s *shrinking) run(ctx context.Context, c schedule.Candidate) (bool, error) {
	switch {
	case c.Equal(s.smallest):
		return true, nil
	case ctx.Err() != nil || slices.ContainsFunc(s.tried, c.Equal):
		return false, ctx.Err()
	}
	s.tried = append(s.tried, c)
	return s.test(ctx, c)
}

// test executes a candidate, and reports whether it shows the finding.
func (s *shrinking) test(ctx context.Context, c schedule.Candidate) (bool, error) {
	f := s.finding
	o := s.execute(ctx, outcome{run: c.Loaded(), model: f.first.model, examines: true})
	s.mu.Lock()
	defer s.mu.Unlock()
	// An interrupt cannot undo a wrong answer, but it may be the cause of a long wait.
	same := o.shows(f) && (f.Safety || !o.Interrupted) && len(s.symptoms(o)) > 0
	if same {
		s.accept(c, o)
	} else {
		s.examined(o, f)
	}
	switch {
	case f.merged || same && s.explained(o):
		return same, errExplained
	case o.Interrupted:
		return same, ctx.Err()
	}
	return same, nil
}

func (s *shrinking) accept(c schedule.Candidate, o *outcome) {
	f := s.finding
	if f.Repeated == 0 {
		before, now := f.failure[0].Moment, s.symptoms(o)[0].Moment
		f.Tries, f.Repeated = f.Tries+1, 1
		f.Exact = before.At > 0 && before.At == now.At && slices.Equal(before.Operations, now.Operations)
	}
	s.accepted, s.smallest, s.best = append(s.accepted, o), c, o
}

// explained reports whether another finding explains all that a smaller run shows of this one.
func (s *shrinking) explained(o *outcome) bool {
	smaller := s.findingOf(o, s.symptoms(o))
	return slices.ContainsFunc(s.summary.Findings, func(other *Finding) bool {
		return other != s.finding && len(other.explains(smaller)) == len(s.finding.Symptoms)
	})
}

// overwritten reports whether the smallest run misses acknowledged writes that never come back. Its final reads need not prove the loss,
// because clients may have replaced the values, but it is no other kind of violation than a lost write of the first run.
func (s *shrinking) overwritten() bool {
	missed := func(k linearizability.KeyReport) bool {
		return k.Explanation != nil && k.Explanation.Pattern == linearizability.LostWrite
	}
	return len(s.best.Missed.Old) == 0 && slices.ContainsFunc(s.best.Linearizable.Failing(), missed)
}

// adoptDivergence gives the finding the signs of different replicas from the runs that show it under no other types of faults. The
// smallest run may end before the replicas have shown that they differ.
func (s *shrinking) adoptDivergence() {
	for _, o := range slices.Backward(append([]*outcome{s.finding.first}, s.accepted...)) {
		if o.excuse == "" && slices.Equal(faultsOf(o.begun()), s.finding.Faults) {
			s.adopt(o, o.failure.OfReplicas())
		}
	}
}

// adopt gives the finding those of the symptoms that no finding explains. The page shows them with their run.
func (s *shrinking) adopt(o *outcome, symptoms failure.Failure) {
	_, unexplained := s.summary.explaining(s.findingOf(o, o.failure))
	f, further := s.finding, symptoms.Only(unexplained)
	if len(further) == 0 {
		return
	}
	f.Symptoms = fault.Union(f.Symptoms, further.Names())
	f.Checks = fault.Union(f.Checks, further.Checks())
	f.Also = fault.Except(f.Also, f.Symptoms)
	f.Below = append(f.Below, Sighting{reasonOf(o, further), o.Dir})
	o.kept = true
}

// finish lets the finding show the smallest run, and files what this run does not explain.
func (s *shrinking) finish() {
	f := s.finding
	if len(s.accepted) > 0 && !f.merged {
		before := f.failure
		s.best.kept = true
		s.show(f, s.best, s.symptoms(s.best))
		if s.overwritten() {
			f.Symptoms = fault.Union(f.Symptoms, before.OfKind(linearizability.LostWrite).Names())
		}
		if f.Safety && s.space.Virtual {
			s.adoptDivergence()
		}
		f.final = true
		f.narrate()
		if s.begin.String() != s.smallest.String() { // otherwise only its limit or its settings have changed
			f.Shrunk = fmt.Sprintf("from %s to %s", s.begin, s.smallest)
			s.tell(fmt.Sprintf("violation %d was shrunk %s", f.Number, f.Shrunk))
		}
		s.tell(s.file(f.first, before.Without(f.Symptoms), f)...)
	}
	for _, o := range slices.Backward(s.accepted) {
		s.examined(o, f)
	}
}
