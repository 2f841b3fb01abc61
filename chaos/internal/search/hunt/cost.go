package hunt

import (
	"fmt"
	"time"
)

// CPU is the CPU time of the runs of a hunt, by their purpose. It has all processes of a run except containers.
type CPU struct {
	First     time.Duration `json:"first_run_ns"` // with the builds
	Search    time.Duration `json:"search_ns"`
	Examining time.Duration `json:"examining_ns"` // repetitions and shrinking
	Ordinary  time.Duration `json:"ordinary_ns"`  // tries with ordinary builds
}

// spent returns the CPU time of the search and of the runs that have examined its findings.
func (c CPU) spent() time.Duration { return c.Search + c.Examining }

func (c CPU) plus(d CPU) CPU {
	return CPU{c.First + d.First, c.Search + d.Search, c.Examining + d.Examining, c.Ordinary + d.Ordinary}
}

// Shrinks counts the searches for a smaller run. One is finished if it has tried all its candidates, or has met another variant.
type Shrinks struct {
	Begun    int `json:"begun"`
	Finished int `json:"finished"`
}

// charge counts what a run has cost. The caller holds s.mu.
func (s *state) charge(o *outcome) {
	cpu := &s.summary.CPU
	switch {
	case s.space == nil:
		cpu.First += o.cpu
	case o.replayed != "":
		cpu.Ordinary += o.cpu
	case o.examines:
		cpu.Examining += o.cpu
		s.summary.examiningTook += o.elapsed
	default:
		cpu.Search += o.cpu
		s.longestSearch = max(s.longestSearch, o.elapsed)
	}
}

// Long shrinking stops when examining has used one part in examiningParts of the time that all workers have. The cheap tries, which no
// finding is refused, count for that part, but can go beyond it.
const examiningParts = 7

// affords reports whether the hunt has time for a further run that examines a finding and takes so long.
func (s *state) affords(run time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.UntilFail || s.fitsShare(run, s.CPU, s.Deadline) // no search follows the finding of UntilFail
}

// affordsVariant is like affords for a variant that is not the example. It gets only a part of the time that has passed, so that the rest
// stays for the findings that come later. The caller holds s.mu.
func (s *state) affordsVariant(run time.Duration, searchEnded bool) bool {
	if searchEnded {
		return s.fitsShare(run, s.CPU, s.Deadline)
	}
	return s.fitsShare(run, min(s.CPU, s.summary.CPU.spent()), time.Now())
}

// fitsShare reports whether examining stays within its part of a hunt with these limits after a further run. Zero CPU time means no limit.
func (s *state) fitsShare(run, cpu time.Duration, end time.Time) bool {
	if cpu > 0 && s.summary.CPU.Examining+run > cpu/examiningParts {
		return false
	}

	all := (end.Sub(s.began) - s.summary.Pace.First) * time.Duration(s.workers)
	return s.summary.examiningTook+run <= all/examiningParts
}

// examiningText returns a sentence about the runs that have examined findings.
func (s *Summary) examiningText() string {
	text := fmt.Sprintf("Further runs that repeated and shrank violations: %d", s.Examining)
	if s.CPU.spent() > 0 {
		text += fmt.Sprintf(", with %.0f %% of the CPU time", 100*s.CPU.Examining.Seconds()/s.CPU.spent().Seconds())
	}
	return text + "."
}
