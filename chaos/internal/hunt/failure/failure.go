package failure

import (
	"cmp"
	"math"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/story/diagnosis"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// Symptom is a violation, with what a hunt asks about it.
type Symptom verdict.Violation

// Name tells the symptoms of one run apart.
func (s Symptom) Name() string { return s.name().String() }

// Diagnosed returns the kind of a violation in a history of registers, or nothing.
func (s Symptom) Diagnosed() anomaly.Symptom { return verdict.Violation(s).Diagnosed() }

// Coincides reports whether two runs have shown their symptoms at the same moment, and with the same operations.
func (s Symptom) Coincides(other Symptom) bool {
	return s.Moment.At > 0 && s.Moment.At == other.Moment.At && slices.Equal(s.Moment.Operations, other.Moment.Operations)
}

// Failure lists the symptoms of a run, the gravest first.
type Failure []Symptom

// Of returns the symptoms of a run. It has at least one if the verdict is FAIL, and otherwise none.
func Of(r verdict.Result) (all Failure) {
	for _, v := range r.Violations() {
		all = append(all, Symptom(v))
	}
	return all
}

// ByTime returns the symptoms in the order in which the run has shown them. Those without a moment come last.
func (f Failure) ByTime() Failure {
	at := func(s Symptom) time.Duration { return cmp.Or(s.Moment.At, math.MaxInt64) }
	return slices.SortedStableFunc(slices.Values(f), func(a, b Symptom) int { return cmp.Compare(at(a), at(b)) })
}

// Told returns the symptom that gives a finding with this identity its title, events and cause. The failure must not be empty.
func (f Failure) Told(identity string) Symptom {
	ofFirstCheck := slices.DeleteFunc(f.ByTime(), func(s Symptom) bool { return s.Check.Name != f[0].Check.Name })

	// A store that changes values or keys also seems to lose writes, but no loss explains a value that nobody wrote.
	if invented := ofFirstCheck.OfKind(linearizability.NeverWritten); len(invented) > 0 {
		return invented[0]
	}
	if named := f.Like(identity); len(named) > 0 && named[0].Diagnosed().Loses() {
		return named[0]
	}
	return ofFirstCheck[0]
}

// CutAt returns the time after which a run with these faults is not needed to show the first symptom, or zero if that is not known. It
// includes the other symptoms that appear before a further fault begins.
func (f Failure) CutAt(faults []fault.Record) (at time.Duration) {
	if len(f) == 0 || f[0].Moment.At == 0 {
		return 0
	}

	at = f[0].Moment.At
	for _, s := range f.ByTime() {
		between := func(r fault.Record) bool { return at < r.From && r.From <= s.Moment.At }
		if !slices.ContainsFunc(faults, between) {
			at = max(at, s.Moment.At)
		}
	}
	return at
}

// TimeIn is like CutAt, but also has a time for some symptoms without a moment: the middle of a stall, and for the only message of a panic
// the moment of its check. It tells which faults came before, but a run cannot be cut there.
func (f Failure) TimeIn(r verdict.Result) time.Duration {
	if len(f) == 0 || f[0].Moment.At > 0 {
		return f.CutAt(r.Faults)
	}

	first := f[0]
	if s := first.Stall; s != nil {
		return (s.From + s.To) / 2
	}

	others := sets.Filter(Of(r), func(s Symptom) bool { return s.Check.Name == first.Check.Name && s.Name() != first.Name() })
	if len(others) == 1 && others[0].Kind == "" {
		return others[0].Moment.At
	}
	return 0
}

// EndIn is like CutAt, but also has a time for a stall in a round, which keeps it by itself for as long as it takes.
func (f Failure) EndIn(r verdict.Result) time.Duration {
	at := f.CutAt(r.Faults)
	if round, found := diagnosis.FailedRound(r.Faults, f.TimeIn(r)); found {
		return min(cmp.Or(at, round.To), round.To)
	}
	return at
}

// Commands returns the names of the commands that a run has begun until a time, the latest first. Zero means the whole run.
func Commands(t record.Timeline, until time.Duration) (names []string) {
	for _, e := range slices.Backward(t.Executions) {
		if until == 0 || e.From <= until {
			names = sets.With(names, e.Name)
		}
	}
	return names
}

// Excused returns the checks of a run that have failed, but whose verdict is not FAIL because the lab or a fault may be to blame.
func Excused(r verdict.Result) (symptoms Failure) {
	for _, c := range r.Checks {
		if c.Excused {
			symptoms = append(symptoms, Symptom{Check: c, Reason: c.Name + ": " + c.Reason})
		}
	}
	return symptoms
}

// Of returns the symptoms whose checks have one of the classes.
func (f Failure) Of(classes ...verdict.Class) Failure {
	return sets.Filter(f, func(s Symptom) bool { return s.Check.Is(classes...) })
}

// OfKind returns the symptoms with a pattern.
func (f Failure) OfKind(pattern linearizability.Pattern) Failure {
	return sets.Filter(f, func(s Symptom) bool { return s.Kind == string(pattern) })
}

// Without returns the symptoms that have none of the names.
func (f Failure) Without(names []string) Failure {
	return sets.Filter(f, func(s Symptom) bool { return !slices.Contains(names, s.Name()) })
}

// Only returns the symptoms that have one of the names.
func (f Failure) Only(names []string) Failure {
	return sets.Filter(f, func(s Symptom) bool { return slices.Contains(names, s.Name()) })
}

// Names returns the name of each symptom.
func (f Failure) Names() []string {
	return sets.Map(f, Symptom.Name)
}

// Checks returns the names of the checks that have failed.
func (f Failure) Checks() (names []string) {
	for _, s := range f {
		names = append(names, s.Check.Name)
	}
	return slices.Compact(names)
}

// ErrorsIn returns the errors that the nodes of a run have logged until the symptom was over.
func (s Symptom) ErrorsIn(r verdict.Result) (errors []string) {
	until := s.Moment.At
	if s.Stall != nil {
		until = s.Stall.To
	}

	for _, e := range r.LoggedErrors {
		if until == 0 || e.At <= until+logDelay {
			errors = append(errors, e.Words)
		}
	}
	return errors
}

// logDelay is how much later than its effect a line may reach the log.
const logDelay = time.Second
