package shrinking

import (
	"context"
	"errors"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/hunt/known"
	"raftlab/chaos/internal/hunt/retest"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/schedule"
	"raftlab/internal/sets"
)

// FaultlessMax is the length of the cheap run that shows whether a failure needs no fault at all.
const FaultlessMax = 6 * time.Second

const (
	commandsMax  = 2 // number of commands that a quick search tries by name
	firstStorms  = 3 // tries of a part of the last storm before the whole run is cut
	pinnedStorms = 4 // such tries with the nodes that its actions have hit
	killSeeds    = 6 // for a run with a kill in place of each power cut
)

// ErrSpent ends a search whose budget is used up.
var ErrSpent = errors.New("shrinking ran out of time")

// Run is the result of a candidate.
type Run struct {
	verdict.Result
	Shown  failure.Failure // the symptoms that belong to the failure, if the run has kept it
	Passed bool            // it could have shown the failure, and has not
}

// Search is the shrinking of one failed run.
type Search struct {
	// Execute runs a candidate. After an error, the search takes in the run, and ends.
	Execute func(context.Context, schedule.Candidate) (Run, error)
	// Affords reports whether the budget has room for a candidate of Reduce. It may be nil.
	Affords func(schedule.Candidate) bool
	// Say gets each executed candidate. It may be nil.
	Say func(c schedule.Candidate, fails bool)

	Exact        bool // a seed repeats its run
	Quick        bool // see schedule.Shrinker.Quick
	FixedClients bool
	KeepsPower   bool // no kill may take the place of a power cut
	Application  bool // a failure without faults is none of its findings, and its load has no values

	Smallest schedule.Candidate
	Best     verdict.Result  // the run of Smallest; zero if it is not known
	Symptoms failure.Failure // those of that run that belong to the failure

	Passed      []schedule.Schedule
	NeedsValues bool // the failure needs the padding of its values: see Needs

	failure     failure.Failure // of the original
	tried       []schedule.Candidate
	repeated    bool // some candidate has failed
	triedValues bool
}

// New begins with a run, and with the symptoms of which a smaller run must keep the first.
func New(original schedule.Candidate, run verdict.Result, symptoms failure.Failure) *Search {
	return &Search{Smallest: original, Best: run, Symptoms: symptoms, failure: symptoms}
}

// IsCrowded reports whether a run has storms that are not shrunk. Almost any change lets such a run pass, so a pass proves nothing.
func IsCrowded(run schedule.Schedule) bool { return run.StormActions() > chain.FewActions }

// Kept returns those symptoms of a run with which it keeps the failure, or nothing. A vaguer symptom is a price worth paying only for
// a crowded storm.
func (s *Search) Kept(symptoms failure.Failure) failure.Failure {
	isPrecise := s.failure.Recurs(s.Symptoms)
	if isPrecise && !IsCrowded(s.Smallest.Schedule) && !s.failure.Recurs(symptoms) {
		return nil
	}
	return s.failure.Kept(symptoms)
}

// Tried returns the number of executed candidates.
func (s *Search) Tried() int { return len(s.tried) }

// Shrink does both stages. It returns schedule.ErrNotReproduced if neither the original nor a smaller run fails.
func (s *Search) Shrink(ctx context.Context) error {
	var err error
	if !s.Exact || s.Best.Verdict == "" {
		err = s.confirm(ctx)
	}
	if err == nil {
		err = s.Begin(ctx, true)
	}
	if err == nil && !s.repeated {
		err = s.confirm(ctx)
	}
	if err == nil && len(s.Smallest.Schedule.Events) > 0 {
		err = s.Reduce(ctx)
	}
	return err
}

func (s *Search) confirm(ctx context.Context) error {
	fails, err := s.execute(ctx, s.Smallest)
	if err == nil && !fails {
		return schedule.ErrNotReproduced
	}
	return err
}

// Begin does the tries that need no search, whatever they cost. A failure that does not repeat only gets the run without faults, because
// no smaller run with faults is likely to show it.
func (s *Search) Begin(ctx context.Context, repeats bool) (err error) {
	if repeats && s.Exact && IsCrowded(s.Smallest.Schedule) {
		err = s.reduce(ctx, s.run, firstStorms, s.untilViolation)
	}
	if repeats && err == nil {
		err = s.cut(ctx)
	}
	if err == nil && !s.Application {
		err = s.dropAllFaults(ctx)
	}
	if repeats && err == nil && s.Exact && !s.Application {
		err = s.dropSpecialFaults(ctx)
	}
	return err
}

// Reduce searches as long as Affords allows.
func (s *Search) Reduce(ctx context.Context) error {
	before := s.Smallest
	err := s.keepPower(ctx, s.try)
	if err == nil {
		err = s.dropLastRestart(ctx)
	}
	if err == nil && s.Exact && IsCrowded(s.Smallest.Schedule) {
		err = s.reduce(ctx, s.try, pinnedStorms, s.pinnedUntilViolation)
	}
	if err == nil {
		err = s.reduce(ctx, s.try, 0, s.untilViolation)
	}
	if err == nil && s.Smallest.Schedule.StormActions() > 0 {
		err = s.keepPower(ctx, s.try)
	}
	if !s.Smallest.Equal(before) && (err == nil || errors.Is(err, ErrSpent)) {
		err = errors.Join(err, s.cutAgain(ctx))
	}
	if err == nil && !s.Application {
		err = s.dropEachKind(ctx)
	}
	if err == nil && !s.Application {
		err = s.shrinkValues(ctx, s.try)
	}
	return err
}

// untilViolation returns the smallest candidate without what follows its violation, and the time of the violation, which may be zero.
func (s *Search) untilViolation() (schedule.Candidate, time.Duration) {
	at := s.Symptoms.EndIn(s.Best)
	c := s.Smallest
	if at > 0 {
		c.Schedule = c.Schedule.Cut(s.Best.Faults, s.Best.ScheduleFrom, at)
	}
	return c, at
}

// pinnedUntilViolation is like untilViolation, but the actions of storms name the nodes that they have hit.
func (s *Search) pinnedUntilViolation() (schedule.Candidate, time.Duration) {
	pinned := *s
	pinned.Smallest.Schedule = withHitNodes(s.Smallest.Schedule, s.Best.Faults)
	return pinned.untilViolation()
}

// cut ends the run at its violation. The lab looks a little ahead in a schedule, so a run without its later lines can differ. If a seed
// repeats its run, a limit then ends the whole schedule at the violation, which changes nothing before it.
func (s *Search) cut(ctx context.Context) error {
	c, at := s.untilViolation()
	if !s.removesFault(c) && s.Exact && !s.affords(c) {
		return nil
	}

	fails, err := s.run(ctx, c)
	if fails || err != nil || !s.Exact || s.Application {
		return err
	}

	c = s.Smallest
	c.Schedule.Limit = max(0, at-s.Best.ScheduleFrom).Truncate(time.Millisecond) + 2*time.Millisecond
	_, err = s.run(ctx, c)
	return err
}

// cutAgain removes the faults that follow the violation in the smallest run.
func (s *Search) cutAgain(ctx context.Context) (err error) {
	c, _ := s.untilViolation()
	if s.removesFault(c) {
		_, err = s.run(ctx, c)
	}
	return err
}

func (s *Search) removesFault(c schedule.Candidate) bool {
	smallest := s.Smallest.Schedule
	return len(c.Schedule.Events) < len(smallest.Events) || c.Schedule.StormActions() < smallest.StormActions()
}

// dropAllFaults tries a short run that has only the settings. If that fails, it finds out which of them are needed, and which values.
func (s *Search) dropAllFaults(ctx context.Context) error {
	c := s.Smallest
	c.Schedule.Events = nil
	c.Schedule.End = min(c.Schedule.End, FaultlessMax)
	if _, err := s.run(ctx, c); err != nil || len(s.Smallest.Schedule.Events) > 0 {
		return err
	}

	c = s.Smallest
	c.Schedule.Settings = nil
	if _, err := s.run(ctx, c); err != nil {
		return err
	}

	for _, setting := range s.Smallest.Schedule.Settings {
		c = s.Smallest
		c.Schedule.Settings = sets.Without(c.Schedule.Settings, setting)
		if _, err := s.run(ctx, c); err != nil {
			return err
		}
	}
	return s.shrinkValues(ctx, s.run)
}

// dropSpecialFaults tries one run without each special fault, because known.yml names it until a run has failed without it.
func (s *Search) dropSpecialFaults(ctx context.Context) error {
	for _, kind := range known.Suspected(s.Best.Faults, s.Symptoms.TimeIn(s.Best)).Special() {
		c := s.Smallest
		c.Schedule = WithoutKinds(c.Schedule, known.Faults{kind})
		isPossible := !(kind == fault.PowerCut && s.KeepsPower) && c.Schedule.Validate() == nil
		if !isPossible || len(hunt.KindsOf(c.Schedule)) == 0 { // dropAllFaults has tried the latter
			continue
		}

		_, err := s.run(ctx, c)
		if err != nil {
			return err
		}
	}
	return nil
}

// attempt is run or try.
type attempt func(context.Context, schedule.Candidate) (fails bool, _ error)

// keepPower tries a crash in place of each power cut. If that suffices, the failure has nothing to do with durability.
func (s *Search) keepPower(ctx context.Context, try attempt) error {
	c := s.Smallest
	c.Schedule = WithCrashes(c.Schedule)
	if s.KeepsPower || s.Application || IsCrowded(c.Schedule) || c.Schedule.Validate() != nil {
		return nil
	}

	if !s.Exact { // its runs are too slow for more
		_, err := try(ctx, c)
		return err
	}

	// A run often passes by chance, so it gets further seeds, and proves no need.
	run := c.Schedule
	for n := range killSeeds {
		c.Schedule = retest.Reseeded(run, n)
		if fails, err := try(ctx, c); fails || err != nil {
			return err
		}
	}
	return nil
}

// dropLastRestart precedes the Shrinker, which would try to keep only the latest faults.
func (s *Search) dropLastRestart(ctx context.Context) error {
	c := s.Smallest
	c.Schedule = withoutLastRestart(c.Schedule)
	_, err := s.try(ctx, c)
	return err
}

// reduce tries so many candidates of a Shrinker, or all if that is zero. Those of a storm are parts of what `base` returns.
func (s *Search) reduce(ctx context.Context, try attempt, most int, base func() (schedule.Candidate, time.Duration)) error {
	_, at := base()
	shrinker := schedule.Shrinker{Tries: 1, Rate: 1, Quick: s.Quick, Commands: failure.Commands(record.TimelineOf(s.Best.Faults...), at), Try: try}
	if s.Quick {
		shrinker.Commands = shrinker.Commands[:min(len(shrinker.Commands), commandsMax)]
	}
	if most > 0 {
		shrinker.Runs = 1 + most // the first is the smallest run itself
	}
	shrinker.Cut = func() (schedule.Candidate, []fault.Record) {
		cut, _ := base()
		return cut, s.Best.Faults
	}

	_, err := shrinker.Shrink(ctx, s.Smallest)
	return err
}

// dropEachKind tries the smallest run without each type of fault that no run has shown to be needed. A Shrinker skips such runs if they
// look hopeless, and never removes the last fault.
func (s *Search) dropEachKind(ctx context.Context) error {
	for _, kind := range hunt.KindsOf(s.Smallest.Schedule) {
		if s.Proves(kind) {
			continue
		}

		c := s.Smallest
		ofKind := func(e schedule.Event) bool { return string(e.Fault.Kind) == kind && !swarm.Background(e) }
		c.Schedule.Events = slices.DeleteFunc(slices.Clone(c.Schedule.Events), ofKind)
		if c.Schedule.Validate() != nil {
			continue
		}
		if _, err := s.try(ctx, c); err != nil {
			return err
		}
	}
	return nil
}

// valueMin is the smallest padding that is worth a try.
const valueMin = 64

// shrinkValues tries values without padding, and then halves the padding.
func (s *Search) shrinkValues(ctx context.Context, try attempt) (err error) {
	if s.Smallest.Schedule.Load.ValueSize == 0 || s.triedValues || IsCrowded(s.Smallest.Schedule) {
		return nil
	}
	s.triedValues = true

	c := s.Smallest
	fails := func(run schedule.Schedule) (bool, error) {
		c.Schedule = run
		return try(ctx, c)
	}
	padded := c.Schedule
	plain := padded
	plain.Load.ValueSize = 0
	if !s.Exact { // its runs are too slow for a comparison
		_, err = fails(plain)
		return err
	}

	s.NeedsValues, err = Needs(padded, plain, fails)
	for halves := s.NeedsValues; halves && err == nil && s.Smallest.Schedule.Load.ValueSize/2 >= valueMin; {
		smaller := s.Smallest.Schedule
		smaller.Load.ValueSize /= 2
		halves, err = fails(smaller)
	}
	return err
}

func (s *Search) affords(c schedule.Candidate) bool { return s.Affords == nil || s.Affords(c) }

// try is like run, but only within the budget.
func (s *Search) try(ctx context.Context, c schedule.Candidate) (bool, error) {
	isNew := !c.Equal(s.Smallest) && !slices.ContainsFunc(s.tried, c.Equal)
	switch {
	case s.FixedClients && c.Clients != s.Smallest.Clients:
		return false, nil
	case isNew && !s.affords(c):
		return false, ErrSpent
	}
	return s.run(ctx, c)
}

// run is like execute, but executes no candidate twice.
func (s *Search) run(ctx context.Context, c schedule.Candidate) (bool, error) {
	switch {
	case c.Equal(s.Smallest):
		return true, nil
	case slices.ContainsFunc(s.tried, c.Equal):
		return false, ctx.Err()
	}
	return s.execute(ctx, c)
}

// execute reports whether a candidate keeps the failure. It is then the smallest.
func (s *Search) execute(ctx context.Context, c schedule.Candidate) (bool, error) {
	if ctx.Err() != nil {
		return false, ctx.Err()
	}

	s.tried = append(s.tried, c)
	run, err := s.Execute(ctx, c)
	fails := len(run.Shown) > 0
	if fails {
		s.Smallest = c
		s.Best = run.Result
		s.Symptoms = run.Shown
		s.repeated = true
	}
	if run.Passed {
		s.Passed = append(s.Passed, c.Schedule)
	}
	if s.Say != nil && (fails || err == nil) {
		s.Say(c, fails)
	}
	return fails, err
}
