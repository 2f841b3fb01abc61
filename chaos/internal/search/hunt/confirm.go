package hunt

// This file decides whether a variant counts against the system.
//
// A wrong answer is confirmed at once, because the record of its run proves it. A long wait can come from this machine, so it is repeated
// alone, and is confirmed if it recurs. It is dismissed if it recurs in none of its tries, and only a repetition that was judged is a try.
// Replicas that have differed are never dismissed.
//
// A long wait has an excuse if the machine was overloaded, or if the system does not promise availability. An excused wait confirms
// nothing. If it recurs alone, it persists. Without the promise, only a system that has not recovered for the final reads has failed, and a
// wait during the faults is no symptom. A failed recovery that the verdict of the run has excused is an excused wait too. A run with any
// other excused check is only tried again alone: see retryExcused.
//
// The hunt fails if a variant is confirmed, and passes only if all are dismissed. Its last line counts the failed runs that it has excused.
// If an application fails in virtual time without any fault, and passes in containers, the lab is to blame. This is no finding, and the
// hunt ends with ENVIRONMENT. Until the containers have had their try, such a failure is not confirmed.

import (
	"context"
	"fmt"
	"slices"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/search/failure"
	"raftlab/chaos/internal/search/findings"
	"raftlab/chaos/internal/search/swarm"
	"raftlab/chaos/verdict"
)

// repetitionsMax limits the runs that repeat the first run of a variant unchanged.
const repetitionsMax = 3

// Confirmed reports whether the hunt fails because of the finding.
func (f *Finding) Confirmed() bool {
	return f.status() >= findings.Repeated && !f.ofVirtualTime() && !f.awaitsContainers()
}

func (f *Finding) status() findings.Status {
	switch {
	case f.Safety:
		return findings.Proven
	case f.Repeated > 0:
		return findings.Repeated
	case f.Standing == unconfirmed:
		return findings.Open
	case f.Standing == dismissed:
		return findings.Dismissed
	case f.Persists > 0:
		return findings.Persistent
	case f.Tries >= f.triesMax() && !f.ofCopies():
		return findings.Dismissed
	}
	return findings.Open
}

func (f *Finding) persists() bool { return f.status() == findings.Persistent }

func (f *Finding) dismissed() bool { return f.status() == findings.Dismissed }

// ofVirtualTime reports whether an application has failed without any fault, but not in containers.
func (f *Finding) ofVirtualTime() bool {
	return f.Faultless && f.Ordinary != nil && f.Ordinary.passed()
}

// awaitsContainers reports whether an application has failed in virtual time without any fault, and no try in containers has had a verdict.
func (f *Finding) awaitsContainers() bool {
	untried := f.Ordinary != nil && f.Ordinary.Tries == 0
	return f.Faultless && untried && f.status() >= findings.Repeated
}

// ofCopies reports whether replicas have differed. One may have been behind, or wrong after a rare race, which no repetition rules out.
func (f *Finding) ofCopies() bool { return slices.Contains(f.Checks, verdict.CopiesCheck) }

// triesMax is smaller for an excused run, because a busy machine has many of them, and each try stops all other runs.
func (f *Finding) triesMax() int {
	if f.Excuse != "" {
		return 1
	}
	return repetitionsMax
}

// needsQuietMachine reports whether all other runs must wait for a repetition. The bounds of a cluster are a few seconds, which other runs
// can use up.
func (v *Variant) needsQuietMachine() bool { return !v.Safety }

// repeat tries the first run of a variant again, unless the variant has repeated already.
func (s *state) repeat(ctx context.Context, v *Variant) {
	due := func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return ctx.Err() == nil && v.Tries < v.triesMax() && v.Repeated == 0 && !v.merged
	}

	alone := v.needsQuietMachine()
	for n := 0; n < 2*repetitionsMax && due(); n++ { // a repetition without a verdict is no try
		o := s.again(ctx, outcome{run: v.first.run, model: v.first.model, replayed: v.first.replayed, alone: alone, examines: true})

		s.mu.Lock()
		s.credit(o, v)
		s.examined(o, v)
		s.creditLesser(o, v)
		s.mu.Unlock()
	}
}

// credit counts a repetition as a try of the examined variant. It also counts for another variant of the same run if it shows that one.
func (s *state) credit(o *outcome, examined *Variant) {
	for _, v := range s.variants() {
		if !o.repeats(v.first) {
			continue
		}

		recurs := v.failure.Recurs(o.failure)
		switch {
		case o.shows(v):
			v.Tries++
			v.Repeated++
			v.Exact = o.Fingerprint != "" && o.Fingerprint == v.first.Fingerprint
		case recurs && o.alone:
			v.Tries++
			v.Persists++
		case recurs: // with an excuse, which may come from the other runs
		case v == examined && o.tests(v):
			v.Tries++
		}
	}
}

// creditLesser handles a repetition that has shown only a lesser wait of the examined variant, and has begun a variant with it. This wait
// has then appeared again alone.
func (s *state) creditLesser(o *outcome, examined *Variant) {
	for _, v := range s.variants() {
		isLesserWait := v.first == o && !v.Safety && v.failure.Recurs(examined.failure)
		if !isLesserWait || !o.alone {
			continue
		}

		v.Tries = 1
		if o.excuse == "" {
			v.Repeated = 1
		} else {
			v.Persists = 1
		}
	}
}

// retryExcused executes a run again alone if its verdict has excused a failed check that no finding has. A violation of the second run is
// filed as any other. If that run excuses the check too, the cause is a fault and not this machine.
func (s *state) retryExcused(ctx context.Context, first *outcome) {
	excused := failure.Excused(first.Result).Without(first.failure.Names())
	if slices.Contains(s.space.NotPromised, swarm.Availability) {
		excused = excused.Of(verdict.Safety)
	}
	if len(excused) == 0 {
		return
	}

	for n := 0; n < repetitionsMax && ctx.Err() == nil; n++ {
		o := s.execute(ctx, outcome{run: first.run, model: first.model, alone: true, examines: true})

		s.mu.Lock()
		s.examined(o, nil)
		s.mu.Unlock()

		executed := o.Verdict != verdict.Environment || len(failure.Excused(o.Result)) > 0
		if executed && !o.Interrupted && o.err == nil {
			return
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.summary.Unrepeated++
}

// repetitions returns the rest of a sentence whose subject is the finding.
func (f *Finding) repetitions() string {
	switch {
	case f.Tries == 0:
		return "was not repeated, because the time for that ran out or no repetition had a verdict"
	case f.Exact:
		return "repeats exactly: a second run failed at the same moment in the same way"
	case f.persists():
		return "appeared again alone"
	case f.Repeated == 0:
		return "did not appear again in " + humanize.Count(f.Tries, "repetition")
	}
	return fmt.Sprintf("appeared again in %d of %s", f.Repeated, humanize.Count(f.Tries, "repetition"))
}
