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

// Shrinks counts the searches for a smaller run. One is finished if it has tried all its candidates, or has met another finding.
type Shrinks struct {
	Begun    int `json:"begun"`
	Finished int `json:"finished"`
}

func (s *Shrinks) add(finished bool) {
	s.Begun++
	if finished {
		s.Finished++
	}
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
	}
}

// Shrinking stops at one part in examiningParts of the time that all lanes have. With the repetitions and cuts that no finding is refused,
// this leaves 85 % to the search.
const examiningParts = 7

// affords reports whether the hunt has time for a further run that examines a finding and takes so long.
func (s *state) affords(run time.Duration) bool {
	if s.UntilFail { // no search follows the finding
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.CPU > 0 && s.summary.CPU.Examining+run > s.CPU/examiningParts {
		return false
	}
	all := (s.Deadline.Sub(s.began) - s.summary.Pace.First) * time.Duration(s.workers)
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
