package known

import (
	"maps"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/story/diagnosis"
	"raftlab/internal/sets"
)

// Faults is a set of types of faults.
type Faults []fault.Kind

// Injected returns the types that a run has begun until a time; zero means the whole run.
func Injected(records []fault.Record, until time.Duration) (kinds Faults) {
	for _, r := range record.TimelineOf(records...).Injections {
		if until == 0 || r.From <= until {
			kinds = sets.Union(kinds, Faults{r.Fault.Kind})
		}
	}
	slices.Sort(kinds)
	return kinds
}

// Suspected returns the types that a violation at a time may need. No later run would have the faults of all generated rounds again, so
// those of earlier rounds count only if they can leave damage on a disk.
func Suspected(records []fault.Record, at time.Duration) Faults {
	recent := Injected(diagnosis.WithoutOtherRounds(records, at), at)
	return slices.DeleteFunc(Injected(records, at), func(kind fault.Kind) bool {
		leavesDamage := kind.DiskHarm() == fault.LostWrites || kind.DiskHarm() == fault.IOErrors
		return !slices.Contains(recent, kind) && !leavesDamage
	})
}

// SuspectedOf is Suspected for a symptom of a run.
func SuspectedOf(s failure.Symptom, run verdict.Result) Faults {
	return Suspected(run.Faults, failure.Failure{s}.TimeIn(run))
}

// Accepting returns the faults with which a finding accepts a symptom of this run, and of no run without one of its special faults. If an
// earlier round had one of them, the finding needs all faults of the failed round: see hasFaultsIn.
func Accepting(s failure.Symptom, run verdict.Result) Faults {
	at := failure.Failure{s}.TimeIn(run)
	suspected := Suspected(run.Faults, at)
	if (Finding{Faults: suspected.Special()}).hasFaultsIn(run.Faults, at) {
		return suspected.Special()
	}
	return suspected.telling()
}

// Special leaves out the faults that only separate, delay or restart nodes, or move the leadership. Each of them causes elections and lets
// followers lag, so a bug that one has shown comes again under the others.
func (f Faults) Special() Faults {
	delaysSyncs := func(kind fault.Kind) bool { return kind.DiskHarm().DelaysSyncs() }
	return slices.DeleteFunc(f.telling(), delaysSyncs).without(
		fault.Partition, fault.OneWay, fault.Bridge, fault.Ring, fault.Hold, fault.ClientCut,
		fault.Loss, fault.Reorder, fault.Duplicate, fault.Bandwidth, fault.Reset, fault.Truncate,
		fault.Pause, fault.CPU, fault.Burst,
		fault.Crash, fault.Rolling, fault.DrainMachine, fault.Transfer, fault.Command, fault.Chain,
	)
}

// Unnamed returns those faults of a run that would tell another bug from the finding, if the run needs them. A message names its bug under
// any fault, and so did a finding without faults before version 3.
func (f Finding) Unnamed(faults Faults) Faults {
	if failure.Parse(f.Check).HasMessage() || !f.Complete && len(f.Faults) == 0 {
		return nil
	}
	return faults.without(f.Faults...)
}

// includes has for a type of fault the simpler ones whose effect it has too.
var includes = map[fault.Kind]Faults{
	fault.PowerCut: {fault.Crash},
	fault.PowerOff: {fault.Crash, fault.PowerCut},
	fault.Rolling:  {fault.Crash},
	fault.OneWay:   {fault.Partition},
	fault.Bridge:   {fault.Partition},
	fault.Ring:     {fault.Partition},
}

// Within reports whether a run with the other faults has all of these.
func (f Faults) Within(other Faults) bool {
	for _, kind := range other {
		f = f.without(kind).without(includes[kind]...)
	}
	return len(f) == 0
}

func (f Faults) without(kinds ...fault.Kind) Faults {
	return sets.Except(f, kinds)
}

// telling leaves out latency and idle clients, which are in most runs, and so tell no bugs apart.
func (f Faults) telling() Faults {
	slowsSyncs := func(kind fault.Kind) bool { return kind.DiskHarm() == fault.SlowSyncs }
	return slices.DeleteFunc(f.without(fault.Delay, fault.Idle), slowsSyncs)
}

// Covers reports whether the finding of a cluster stands for a symptom of a run.
func (f Finding) Covers(s failure.Symptom, run verdict.Result) bool {
	isFormerlyApart := !f.Complete && s.Diagnosed() == anomaly.DeposedWrite && f.Check != s.Name() // from other lost writes
	mayBeOtherBug := failure.Parse(f.Check).LacksFunction(s) || len(f.Unlisted(s.ErrorsIn(run))) > 0
	mayBeLoss := f.Strict && MayHideLoss(f.Check, s.Diagnosed())
	if f.OnlyHit() || !f.names(s) || isFormerlyApart || mayBeOtherBug || mayBeLoss {
		return false
	}

	at := failure.Failure{s}.TimeIn(run)
	if !f.Exact {
		run.Faults = asInVersion1(run.Faults)
	}

	mayNameLaterFaults := !f.Complete && s.Exit != nil // exits had no time before version 3
	return f.hasFaultsIn(run.Faults, at) || mayNameLaterFaults && f.hasFaultsIn(run.Faults, 0)
}

// MayHideLoss reports whether a check accepts no lost write, and a symptom that it could explain may be one.
func MayHideLoss(check string, symptom anomaly.Symptom) bool {
	accepted := failure.Parse(check).Diagnosed()
	return symptom == anomaly.MissedWrite && accepted.Explains(symptom) && !accepted.Loses()
}

// names reports whether a symptom is, or may be, that of the finding. A stale read without a role may have any bug behind it that explains
// a missed write, which is what 850a38b5 and earlier call it.
func (f Finding) names(s failure.Symptom) bool {
	mayExplainRead := s.Diagnosed() == anomaly.StaleRead && failure.Parse(f.Check).Diagnosed().Explains(anomaly.MissedWrite)
	return mayExplainRead || failure.Compare(f.Check, s) >= failure.Vaguer
}

// hasFaultsIn reports whether a run has had the faults of the finding until a time; zero means the whole run. Most runs with generated
// rounds have an earlier power cut, so the damage of earlier rounds counts only for a finding that names all faults of the failed round too.
func (f Finding) hasFaultsIn(records []fault.Record, at time.Duration) bool {
	recent := Injected(diagnosis.WithoutOtherRounds(records, at), at)
	if recent.telling().Within(f.Faults) {
		return f.Faults.Within(Suspected(records, at))
	}
	return f.Faults.Within(recent)
}

// Needs has for the name of each symptom the smallest sets of faults under which runs have shown it.
type Needs map[string][]Faults

// With returns a copy that also has these runs.
func (n Needs) With(symptom string, runs ...Faults) Needs {
	sets := slices.Clone(n[symptom])
	for _, faults := range runs {
		faults = faults.telling()
		if !slices.ContainsFunc(sets, func(set Faults) bool { return set.Within(faults) }) {
			sets = append(slices.DeleteFunc(sets, faults.Within), faults)
		}
	}

	all := Needs{}
	maps.Copy(all, n)
	all[symptom] = sets
	return all
}
