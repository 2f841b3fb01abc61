package clusterhunt

import (
	"context"
	"slices"

	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
)

// This file decides whether a variant counts against the system.
//
// A wrong answer or a livelock is confirmed at once, because the record of its run proves it. A long wait can come from this machine, so it
// is repeated alone, and is confirmed if it recurs. Only a repetition that was judged is a try. If it recurs in none of its tries,
// it may be a rare race, so it is dismissed only if its run had an overload. Replicas that have differed are never dismissed. A busy machine cannot cause a wait in virtual time, so there it counts even if the
// hunt ends before its first try.
//
// A long wait has an excuse if the machine was overloaded, or if the system does not promise availability. An excused wait confirms
// nothing. If it recurs alone, it persists. Without the promise, only a system that has not recovered for the final reads has failed, and a
// wait during the faults is no symptom. A failed recovery that the verdict of the run has excused is an excused wait too. A run with any
// other excused check is only tried again alone: see retryExcused.
//
// The hunt fails if a variant is confirmed, and passes only if all are dismissed. Its last line counts the failed runs that it has excused.
// If an application fails in virtual time without any fault, and passes in containers, the lab is to blame. This is no finding, and the
// hunt ends with ENVIRONMENT. Until the containers have had their try, such a failure is not confirmed.

// needsQuietMachine reports whether all other runs must wait for a repetition. The bounds of a cluster are a few seconds, which other runs
// can use up.
func (v *Variant) needsQuietMachine() bool { return !v.Safety }

// repeat tries the first run of a variant again, unless the variant has repeated already.
func (s *searcher) repeat(ctx context.Context, v *Variant) {
	due := func() bool {
		s.Lock()
		defer s.Unlock()
		needsNoTry := v.Confirmed() || s.trusts(v)
		return ctx.Err() == nil && (s.Pays(v.first.CPU) || !needsNoTry) && v.Tries < v.TriesMax() && v.Repeated == 0 && !v.merged
	}

	alone := v.needsQuietMachine()
	for n := 0; n < 2*summary.RepetitionsMax && due(); n++ { // a repetition without a verdict is no try
		o := s.execute(ctx, hunt.Outcome{Run: v.first.Run, Model: v.first.Model, Replayed: v.first.Replayed, Alone: alone, Examines: true})

		s.Lock()
		s.credit(o, v)
		s.examined(o, v)
		s.creditLesser(o, v)
		s.Unlock()
	}
}

// trustVirtualTime confirms the long waits that the hunt had no time to repeat. All workers have ended.
func (s *searcher) trustVirtualTime() {
	for _, v := range s.variants() {
		v.VirtualWait = s.trusts(v)
	}
}

// trusts reports whether a variant is a long wait that counts without a try.
func (s *searcher) trusts(v *Variant) bool {
	isUnexcused := v.Excuse == "" && !v.first.Interrupted
	isUntriedWait := !v.Confirmed() && v.Tries == 0 && !slices.Contains(v.Checks, verdict.CopiesCheck)
	return s.Space.Virtual && !v.OnlyOrdinary && isUntriedWait && isUnexcused
}

// credit counts a repetition as a try of the examined variant. It also counts for another variant of the same run if it shows that one.
func (s *searcher) credit(o *hunt.Outcome, examined *Variant) {
	for _, v := range s.variants() {
		if !o.Repeats(v.first) {
			continue
		}

		recurs := v.failure.Recurs(o.Symptoms)
		switch {
		case v.showsIn(o):
			v.Tries++
			v.Repeated++
			v.Exact = o.Fingerprint != "" && o.Fingerprint == v.first.Fingerprint
		case recurs && o.Alone:
			v.Tries++
			v.Persists++
		case recurs: // with an excuse, which may come from the other runs
		case v == examined && o.Tests(v.Checks):
			v.Tries++
		}
	}
}

// creditLesser handles a repetition that has shown only a lesser wait of the examined variant, and has begun a variant with it. This wait
// has then appeared again alone.
func (s *searcher) creditLesser(o *hunt.Outcome, examined *Variant) {
	for _, v := range s.variants() {
		isLesserWait := v.first == o && !v.Safety && v.failure.Recurs(examined.failure)
		if !isLesserWait || !o.Alone {
			continue
		}

		v.Tries = 1
		if o.Excuse == "" {
			v.Repeated = 1
		} else {
			v.Persists = 1
		}
	}
}

// retryExcused executes a run again alone if its verdict has excused a failed check that no finding has. A violation of the second run is
// filed as any other. If that run excuses the check too, the cause is a fault and not this machine.
func (s *searcher) retryExcused(ctx context.Context, first *hunt.Outcome) {
	excused := failure.Excused(first.Result).Without(slices.Concat(first.Symptoms, first.Accepted).Names())
	if slices.Contains(s.Space.NotPromised, swarm.Availability) || swarm.IsDeadlocked(first.Result) {
		excused = excused.Of(verdict.Safety)
	}
	if len(excused) == 0 {
		return
	}

	for n := 0; n < summary.RepetitionsMax && ctx.Err() == nil; n++ {
		o := s.execute(ctx, hunt.Outcome{Run: first.Run, Model: first.Model, Alone: true, Examines: true})

		s.Lock()
		s.examined(o, nil)
		s.Unlock()

		executed := o.Verdict != verdict.Environment || len(failure.Excused(o.Result)) > 0
		if executed && !o.Interrupted && o.Err == nil {
			return
		}
	}

	s.Lock()
	defer s.Unlock()
	s.Summary.Unrepeated++
}
