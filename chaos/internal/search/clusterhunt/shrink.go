package clusterhunt

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/chain"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/search/failure"
	"raftlab/chaos/internal/search/hunt"
	"raftlab/chaos/internal/search/retest"
	"raftlab/chaos/internal/search/summary"
	"raftlab/chaos/internal/search/swarm"
	"raftlab/chaos/schedule"
	"raftlab/chaos/verdict"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// A run in real time is slow, and may fail only sometimes. Shrinking has at least realTriesMin of them, because a variant with all its
// faults stands for few later runs.
const (
	realTriesMin = 3
	realTriesMax = 8
)

const (
	faultlessMax = 6 * time.Second // length of the cheap run that shows whether a variant needs no fault at all
	commandsMax  = 2               // number of commands that are tried by name
	killSeeds    = 6               // for a shrunk storm with a kill in place of each power cut
)

var (
	errCovered = errors.New("another variant stands for this one")
	errSpent   = errors.New("the time for shrinking has run out")
)

// shrinking is the search for a smaller run of a variant. The variant changes only at the end of a stage, so that the summary never names
// the files of a run that a smaller one replaces.
type shrinking struct {
	*searcher
	variant  *Variant
	original schedule.Candidate
	smallest schedule.Candidate
	best     *hunt.Outcome   // the run of `smallest`
	symptoms failure.Failure // those of that run that belong to the variant

	accepted []*hunt.Outcome // in this stage; each is smaller than the one before
	tried    []schedule.Candidate
	passed   []schedule.Schedule // of the runs that could have shown the variant, and have not

	survivesKill bool // a run has passed that had a kill in place of each power cut
}

func (s *searcher) newShrinking(v *Variant) *shrinking {
	original := schedule.Candidate{Schedule: v.first.Run, Clients: v.first.Run.Load.Or(schedule.DefaultLoad).Clients}
	return &shrinking{searcher: s, variant: v, original: original, smallest: original, best: v.first, symptoms: v.failure}
}

// begin does the part of shrinking that needs no search, and returns the next stage. A variant that does not repeat only gets the run
// without faults, because no smaller run with faults is likely to show it.
func (s *shrinking) begin(ctx context.Context, repeats bool) stage {
	var err error
	if repeats {
		err = s.cut(ctx)
	}
	if err == nil {
		err = s.dropAllFaults(ctx)
	}

	s.Lock()
	defer s.Unlock()
	if !repeats && len(s.accepted) == 0 {
		return lastTries
	}

	s.Summary.Shrinks.Begun++
	if err == nil && len(s.smallest.Schedule.Events) > 0 {
		s.variant.ShrinkingCut = true // unless the next stage gets its time
		s.commit()
		return longShrink
	}
	s.conclude(ctx, err)
	return lastTries
}

// shrink searches for a smaller run as long as the hunt can afford it. `raftlab shrink` can continue from the result.
func (s *shrinking) shrink(ctx context.Context) {
	err := s.keepPower(ctx)
	if err == nil {
		err = s.reduce(ctx)
	}
	if err == nil && s.smallest.Schedule.StormActions() > 0 {
		err = s.keepPower(ctx)
	}
	if len(s.accepted) > 0 && (err == nil || errors.Is(err, errSpent)) {
		err = errors.Join(err, s.cutAgain(ctx))
	}
	if err == nil {
		err = s.dropEachKind(ctx)
	}

	s.Lock()
	defer s.Unlock()
	s.conclude(ctx, err)
}

// conclude ends the search, which has stopped with this error. The caller holds the lock.
func (s *shrinking) conclude(ctx context.Context, err error) {
	finished := err == nil || errors.Is(err, errCovered)
	outOfTime := !finished && (ctx.Err() != nil || errors.Is(err, errSpent))

	s.variant.ShrinkingCut = outOfTime
	s.commit()

	switch {
	case finished:
		s.Summary.Shrinks.Finished++
	case !outOfTime:
		s.Tell(fmt.Sprintf("%s was not shrunk: %s", s.nameOf(s.variant), humanize.OneLine(err)))
	}
}

// untilViolation returns the smallest candidate without what follows its violation, and the time of the violation, which may be zero.
func (s *shrinking) untilViolation() (schedule.Candidate, time.Duration) {
	at := s.symptoms.EndIn(s.best.Result)
	c := s.smallest
	if at > 0 {
		c.Schedule = c.Schedule.Cut(s.best.Faults, s.best.ScheduleFrom, at)
	}
	return c, at
}

// cut ends the run at its violation. Each variant gets this try if it removes a fault. The lab looks a little ahead in a schedule, so a
// run without its later lines can differ. In virtual time, a limit then ends the whole schedule at the violation, which changes nothing
// before it.
func (s *shrinking) cut(ctx context.Context) error {
	c, at := s.untilViolation()
	if !s.removesFault(c) && s.Space.Virtual && !s.affords(s.best.Elapsed) {
		return nil
	}

	shown, err := s.run(ctx, c)
	if shown || err != nil || !s.Space.Virtual {
		return err
	}

	c = s.smallest
	c.Schedule.Limit = max(0, at-s.best.ScheduleFrom).Truncate(time.Millisecond) + 2*time.Millisecond
	_, err = s.run(ctx, c)
	return err
}

// cutAgain removes the faults that follow the violation in the smallest run.
func (s *shrinking) cutAgain(ctx context.Context) (err error) {
	c, _ := s.untilViolation()
	if s.removesFault(c) {
		_, err = s.run(ctx, c)
	}
	return err
}

func (s *shrinking) removesFault(c schedule.Candidate) bool {
	smallest := s.smallest.Schedule
	return len(c.Schedule.Events) < len(smallest.Events) || c.Schedule.StormActions() < smallest.StormActions()
}

// isCrowded reports whether a run has storms that are not shrunk. Almost any change lets such a run pass, so a pass proves nothing.
func isCrowded(run schedule.Schedule) bool { return run.StormActions() > chain.FewActions }

// dropAllFaults tries a short run that has only the settings. If that shows the variant, it finds out which of them are needed.
func (s *shrinking) dropAllFaults(ctx context.Context) error {
	c := s.smallest
	c.Schedule.Events = nil
	c.Schedule.End = min(c.Schedule.End, faultlessMax)
	if _, err := s.run(ctx, c); err != nil || len(s.smallest.Schedule.Events) > 0 {
		return err
	}

	c = s.smallest
	c.Schedule.Settings = nil
	if _, err := s.run(ctx, c); err != nil {
		return err
	}

	for _, setting := range s.smallest.Schedule.Settings {
		c = s.smallest
		c.Schedule.Settings = fault.Except(c.Schedule.Settings, []string{setting})
		if _, err := s.run(ctx, c); err != nil {
			return err
		}
	}
	return nil
}

// keepPower tries a crash in place of each power cut. If that suffices, the variant has nothing to do with durability.
func (s *shrinking) keepPower(ctx context.Context) error {
	c := s.smallest
	c.Schedule = withCrashes(c.Schedule)

	s.Lock()
	_, mayCrash := s.Summary.Faults[string(fault.Crash)]
	s.Unlock()
	if !mayCrash || isCrowded(c.Schedule) || c.Schedule.Validate() != nil {
		return nil
	}

	// A storm often passes by chance, so it gets further seeds, and proves no need.
	if c.Schedule.StormActions() > 0 {
		return s.tryWithSeeds(ctx, c)
	}

	passed := len(s.passed)
	_, err := s.try(ctx, c)
	s.survivesKill = len(s.passed) > passed
	return err
}

func (s *shrinking) tryWithSeeds(ctx context.Context, c schedule.Candidate) error {
	run := c.Schedule
	for n := range killSeeds {
		c.Schedule = retest.Reseeded(run, n)
		if shown, err := s.try(ctx, c); shown || err != nil {
			return err
		}
	}
	return nil
}

// reduce tries the candidates of a Shrinker. The last restart goes first, because the Shrinker would try to keep only the latest faults.
func (s *shrinking) reduce(ctx context.Context) error {
	c := s.smallest
	c.Schedule = withoutLastRestart(c.Schedule)
	if _, err := s.try(ctx, c); err != nil {
		return err
	}

	_, at := s.untilViolation()
	commands := failure.Commands(s.best.Faults, at)
	shrinker := schedule.Shrinker{Tries: 1, Rate: 1, Quick: true, Commands: commands[:min(len(commands), commandsMax)], Try: s.try}
	shrinker.Cut = func() (schedule.Candidate, []fault.Record) {
		cut, _ := s.untilViolation()
		return cut, s.best.Faults
	}
	_, err := shrinker.Shrink(ctx, s.smallest)
	return err
}

// dropEachKind tries the smallest run without each type of fault that no run has shown to be needed. A Shrinker skips such runs if they
// look hopeless, and never removes the last fault.
func (s *shrinking) dropEachKind(ctx context.Context) error {
	for _, kind := range hunt.KindsOf(s.smallest.Schedule) {
		if s.needs(kind) {
			continue
		}

		c := s.smallest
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

// ingredients returns the types of faults and the settings of a run.
func ingredients(run schedule.Schedule) []string {
	return slices.Concat(hunt.FaultsOf(run), settingsOf(run))
}

// needs reports whether a run has passed that had all ingredients of the smallest one except this, each at least as often. A run without any
// fault must also be as long, because the variant may only need time.
func (s *shrinking) needs(ingredient string) bool {
	smallest := s.smallest.Schedule
	smallest.Events = s.best.Until(s.symptoms).Events

	return slices.ContainsFunc(s.passed, func(run schedule.Schedule) bool {
		lacksOnlyThis := slices.Equal(fault.Except(ingredients(smallest), ingredients(run)), []string{ingredient})
		hasFewer := func(kind string) bool { return 0 < countOf(run, kind) && countOf(run, kind) < countOf(smallest, kind) }
		lacksRepetition := slices.ContainsFunc(fault.Except(hunt.KindsOf(smallest), strings.Fields(ingredient)), hasFewer)
		return lacksOnlyThis && !lacksRepetition && (len(hunt.KindsOf(run)) > 0 || run.End >= smallest.End)
	})
}

// unproven returns the value for Finding.Unproven. The faults count only together: a title with some of them would say that these suffice.
func (s *shrinking) unproven() (names []string) {
	run := s.best.Until(s.symptoms)
	mayBeNeedless := func(ingredient string) bool { return isCrowded(run) || !s.needs(ingredient) }

	faultsUnproven := slices.ContainsFunc(hunt.FaultsOf(run), mayBeNeedless)
	if faultsUnproven {
		names = hunt.FaultsOf(run)
	}
	if commands := commandsOf(run); faultsUnproven || len(commands) > 1 {
		names = append(names, commands...)
	}
	for _, setting := range settingsOf(run) {
		if mayBeNeedless(setting) {
			names = append(names, setting)
		}
	}
	return names
}

// try implements schedule.Shrinker.Try. It is like run, but only as long as the hunt can afford it.
func (s *shrinking) try(ctx context.Context, c schedule.Candidate) (bool, error) {
	fixedClients := s.Space.Load.Clients > 0
	granted := !s.Space.Virtual && len(s.tried) < realTriesMin
	usedUp := !s.Space.Virtual && len(s.tried) >= realTriesMax || s.exceedsCount(s.smallest.Schedule)
	needed := s.best.Elapsed
	if s.Space.Virtual && !isCrowded(s.smallest.Schedule) {
		needed += measuresMin * s.best.Elapsed
	}

	switch {
	case c.Equal(s.smallest):
		return true, nil
	case fixedClients && c.Clients != s.original.Clients:
		return false, nil
	case usedUp || !granted && !s.affordsSmaller(s.variant, needed):
		return false, errSpent
	}
	return s.run(ctx, c)
}

// run is like test, but executes no candidate twice.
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

// test executes a candidate, and reports whether it shows the variant.
func (s *shrinking) test(ctx context.Context, c schedule.Candidate) (bool, error) {
	v := s.variant
	o := s.execute(ctx, hunt.Outcome{Run: c.Loaded(), Model: v.first.Model, Examines: true})
	v.cpu += o.CPU

	s.Lock()
	defer s.Unlock()
	shown := s.isSame(o)
	if shown {
		s.accept(c, o)
	} else {
		s.examined(o, v)
	}
	if !shown && !v.merged && s.hasSameViolation(o) {
		s.transfer(v, o)
	}
	if o.Tests(v.Checks) && !v.failure.Recurs(o.Symptoms) && !slices.ContainsFunc(o.Symptoms, isVague) {
		s.passed = append(s.passed, c.Schedule)
	}

	switch {
	case v.merged || shown && s.isCovered():
		return shown, errCovered
	case o.Interrupted:
		return shown, ctx.Err()
	}
	return shown, nil
}

// isVague reports whether a symptom may be that of the variant, although the record does not prove it.
func isVague(s failure.Symptom) bool { return s.Diagnosed().Vague() }

// isSame reports whether a run can be the example of the variant.
func (s *shrinking) isSame(o *hunt.Outcome) bool {
	v := s.variant
	own := s.ownSymptoms(o)

	// An interrupt cannot undo a wrong answer, but it may be the cause of a long wait.
	trusted := v.Safety || !o.Interrupted
	keepsTitle := len(s.titleSymptoms().Without(own.Names())) == 0

	// A service has one check, whether it has ended for good or is only late.
	if v.failure[0].Check.Is(verdict.Safety) {
		own = own.Of(verdict.Safety)
	}
	return v.showsIn(o) && v.failure.Recurs(own) && trusted && keepsTitle && s.keepsCause(o, own)
}

// keepsCause reports whether a run shows the likely cause of the variant, if that has one.
func (s *shrinking) keepsCause(o *hunt.Outcome, symptoms failure.Failure) bool {
	causes := s.variant.Traits().Causes
	if len(causes) == 0 {
		return true
	}

	smaller := summary.Finding{Symptom: s.variant.Symptom, Dir: o.Dir}
	hunt.Narrate(&smaller, symptoms)
	return slices.Contains(smaller.Traits().Causes, causes[0])
}

// hasSameViolation reports whether a run was the same as the smallest one up to the violation, whatever has followed.
func (s *shrinking) hasSameViolation(o *hunt.Outcome) bool {
	return slices.ContainsFunc(o.Symptoms, s.symptoms[0].Coincides)
}

// titleSymptoms returns the lost writes or the panic after which the variant is named. Another failure of their check is not the same.
func (s *shrinking) titleSymptoms() failure.Failure {
	return sets.Filter(s.variant.firstFailure.Only([]string{s.variant.Symptom}), func(symptom failure.Symptom) bool {
		return symptom.Kind == string(linearizability.LostWrite) || symptom.Check.Name == verdict.PanicsCheck
	})
}

// ownSymptoms returns the symptoms of a run that the variant has, in its order, except those that have got a finding of their own. The
// caller holds the lock.
func (s *shrinking) ownSymptoms(o *hunt.Outcome) (own failure.Failure) {
	v := s.variant
	names := v.AllSymptoms()
	for _, part := range s.found.Split(o.Symptoms) {
		if part.Symptom != v.Symptom && s.found.Find(part.Symptom) != nil {
			names = fault.Except(names, part.Symptoms.Names())
		}
	}

	for _, name := range names {
		own = append(own, o.Symptoms.Only([]string{name})...)
	}
	return own
}

func (s *shrinking) accept(c schedule.Candidate, o *hunt.Outcome) {
	s.accepted = append(s.accepted, o)
	s.smallest = c
	s.best = o
	s.symptoms = s.ownSymptoms(o)

	if v := s.variant; v.Repeated == 0 {
		v.Tries++
		v.Repeated = 1
		v.Exact = v.failure[0].Coincides(s.symptoms[0])
	}
}

// isCovered reports whether another variant would stand for this one if it showed the smallest run.
func (s *shrinking) isCovered() bool {
	smaller := *s.variant
	s.show(&smaller, s.best, s.symptoms)

	_, found := s.groupOf(s.variant).Covering(s.variant, smaller.Traits())
	return found
}

// commit lets the variant show the smallest run, and files the runs that have led to it. The caller holds the lock.
func (s *shrinking) commit() {
	v := s.variant
	if len(s.accepted) > 0 && !v.merged {
		s.showSmallest()
	}
	v.Unproven = s.unproven()
	hasPowerCut := withCrashes(s.smallest.Schedule).String() != s.smallest.Schedule.String()
	v.SurvivesKill = s.survivesKill && hasPowerCut

	for _, o := range slices.Backward(s.accepted) {
		s.examined(o, v)
	}
	s.accepted = nil
}

// showSmallest also files the earlier example again. What the smaller run lacks is then a consequence, or belongs to another finding.
func (s *shrinking) showSmallest() {
	v := s.variant
	earlier := v.shown
	earlierSymptoms := v.failure
	checks := v.Checks

	s.best.Kept = true
	s.show(v, s.best, s.symptoms)
	v.Consequences = fault.Except(v.Consequences, v.Symptoms)
	v.Checks = fault.Union(v.Checks, fault.Except(checks, earlierSymptoms.Checks()))
	hunt.Narrate(&v.Finding, v.failure)

	if s.original.String() != s.smallest.String() { // otherwise only its limit or its settings have changed
		v.Shrunk = fmt.Sprintf("from %s to %s", s.original, s.smallest)
		s.Tell(s.nameOf(v) + " was shrunk " + v.Shrunk)
	}

	if len(hunt.KindsOf(s.best.Run)) == 0 {
		s.narrow()
		earlier = v.first
		earlierSymptoms = v.firstFailure
	}
	s.Tell(s.file(earlier, earlierSymptoms, v)...)
}

// narrow takes from a variant that needs no fault the consequences that it has shown only under faults.
func (s *shrinking) narrow() {
	v := s.variant
	group := s.found.Narrow(s.groupOf(v), v, v.failure)
	v.Symptom = group.Symptom
	v.Number = group.Number

	v.Consequences = fault.Except(v.Consequences, v.firstFailure.Names())
	v.Checks = fault.Union(v.failure.Checks(), fault.Except(v.Checks, v.firstFailure.Checks()))
	v.Below = slices.DeleteFunc(slices.Clone(v.Below), func(run summary.OtherRun) bool { return run.Dir == v.FirstDir })
}
