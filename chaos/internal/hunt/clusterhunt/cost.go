package clusterhunt

import (
	"cmp"
	"time"

	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/schedule"
)

// Long shrinking stops when examining has used one part in examiningParts of the time that all workers have. The cheap tries count for
// that part, but can go beyond it. No try begins for which the CPU budget has no room.
const examiningParts = 7

// cost is what a run takes. CPU time counts against the CPU budget, and the time on the clock against the deadline. On a busy machine, the
// clock runs several times as fast.
type cost struct{ cpu, clock time.Duration }

// costOf takes the time on the clock for a run whose CPU time was not measured.
func costOf(o *hunt.Outcome) cost { return cost{cpu: cmp.Or(o.CPU, o.Elapsed), clock: o.Elapsed} }

func (c cost) times(factor float64) cost {
	return cost{cpu: time.Duration(factor * float64(c.cpu)), clock: time.Duration(factor * float64(c.clock))}
}

// affords reports whether the hunt has time for a further run that examines a finding.
func (s *searcher) affords(run cost) bool {
	s.Lock()
	defer s.Unlock()
	return s.Pays(run.cpu) && (s.UntilFail || s.fitsShare(run, s.CPU, s.Deadline)) // no search follows the finding of UntilFail
}

// pays reports whether the CPU budget has room for a cheap try that costs as much as this run.
func (s *searcher) pays(like *hunt.Outcome) bool {
	s.Lock()
	defer s.Unlock()
	return s.Pays(like.CPU)
}

// Shrinking in virtual time begins only if the hunt affords so many runs like the smallest one, because it seldom finishes with fewer.
const (
	shrinkingRuns = 10
	crowdedFactor = 3 // for a storm that is not shrunk
)

// affordsShrinking reports whether the long search for a smaller run than this one can finish.
func (s *searcher) affordsShrinking(v *Variant, smallest *hunt.Outcome) bool {
	runs := float64(shrinkingRuns)
	if isCrowded(smallest.Run) {
		runs *= crowdedFactor
	}
	return !s.Space.Virtual || s.affordsSmaller(v, costOf(smallest).times(runs))
}

// What a variant uses beyond variantCPU in virtual time, it must also leave for later findings. Each run of a livelock can cost as much.
const variantCPU = 20 * time.Second

// withReserve adds the time that a variant must leave.
func (s *searcher) withReserve(v *Variant, run cost) cost {
	if !s.Space.Virtual {
		return run
	}

	reserve := max(0, v.cpu-variantCPU)
	return cost{cpu: run.cpu + reserve, clock: run.clock + reserve}
}

// affordsSmaller is like affords for a run that shrinks a variant. An example with storms may use a second part of the hunt, because it
// explains nothing until it is shrunk, and earlier findings may have used up the first.
func (s *searcher) affordsSmaller(v *Variant, run cost) bool {
	run = s.withReserve(v, run)
	if s.affords(run) {
		return true
	}

	s.Lock()
	defer s.Unlock()
	twiceAsLong := s.Deadline.Add(s.Deadline.Sub(s.Began))
	return v.StormActions > 0 && s.isExample(v) && s.Pays(run.cpu) && s.fitsShare(run, 2*s.CPU, twiceAsLong)
}

// crowdedRunsMin lets a hunt with a small count still shrink a storm.
const crowdedRunsMin = 30

// exceedsCount reports whether --count leaves no further try for whole storms. Such a hunt often has a distant deadline, and each try
// costs as much as a run of the search, and may show a further violation.
func (s *searcher) exceedsCount(run schedule.Schedule) bool {
	s.Lock()
	defer s.Unlock()
	isCounted := s.Runs > 0 && !s.UntilFail && isCrowded(run)
	return isCounted && s.crowdedRuns >= max(crowdedRunsMin, s.Runs/examiningParts)
}

// affordsVariant is like affords for the repetition of a variant that is not the example. It gets only a part of the time that has passed,
// so that the rest stays for the findings that come later. The caller holds the lock.
func (s *searcher) affordsVariant(run cost, searchEnded bool) bool {
	if searchEnded {
		return s.fitsShare(run, s.CPU, s.Deadline)
	}
	return s.fitsShare(run, min(s.CPU, s.Summary.CPU.Spent()), time.Now())
}

// fitsShare reports whether examining stays within its part of a hunt with these limits after a further run. Zero CPU time means no limit.
func (s *searcher) fitsShare(run cost, cpu time.Duration, end time.Time) bool {
	if cpu > 0 && s.Summary.CPU.Examining+run.cpu > cpu/examiningParts {
		return false
	}

	all := (end.Sub(s.Began) - s.Summary.Pace.First) * time.Duration(s.Workers)
	return s.Summary.ExaminingTook+run.clock <= all/examiningParts
}
