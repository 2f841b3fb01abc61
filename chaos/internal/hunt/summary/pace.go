package summary

import (
	"fmt"
	"strings"
	"time"

	"raftlab/internal/harness/control"
)

// fewRuns is the number of judged runs below which a hunt says where the time has gone.
const fewRuns = 10

// Pace says where the time of a hunt has gone.
type Pace struct {
	OutOfTime bool          `json:"out_of_time,omitempty"` // more time would have given more runs
	First     time.Duration `json:"first_run_ns"`          // with the builds
	Longest   time.Duration `json:"longest_run_ns"`        // of the further runs of the search, in real time
	// Virtual has the times of all runs of the search, and the node that was busiest in any of them. It is zero in real time.
	Virtual control.Speed `json:"virtual,omitzero"`
	// Judged and Unjudged are what the further runs of the search have cost, with and without a verdict: CPU time in virtual time, and
	// otherwise real time.
	Judged   time.Duration `json:"judged_ns,omitempty"`
	Unjudged time.Duration `json:"unjudged_ns,omitempty"`
}

// Join adds the times of a run, or of another hunt.
func (p *Pace) Join(other Pace) {
	p.OutOfTime = p.OutOfTime || other.OutOfTime
	p.First = max(p.First, other.First)
	p.Longest = max(p.Longest, other.Longest)
	p.Judged += other.Judged
	p.Unjudged += other.Unjudged

	p.Virtual.Virtual += other.Virtual.Virtual
	p.Virtual.CPU += other.Virtual.CPU
	if other.Virtual.MessagesPerSecond > p.Virtual.MessagesPerSecond {
		p.Virtual.Busiest = other.Virtual.Busiest
		p.Virtual.MessagesPerSecond = other.Virtual.MessagesPerSecond
	}
}

func (p Pace) String() string {
	var parts []string
	if p.First > 0 {
		parts = append(parts, fmt.Sprintf("the first run took %v including builds", p.First.Round(time.Second)))
	}
	if p.Longest > 0 {
		parts = append(parts, fmt.Sprintf("later runs took up to %v", p.Longest.Round(time.Second)))
	}
	if p.Virtual.CPU > 0 {
		parts = append(parts, "time passed at "+p.Virtual.String())
	}
	return strings.Join(parts, ", ")
}

// CPU is the CPU time of the runs of a hunt, by their purpose. It has all processes of a run except containers.
type CPU struct {
	First     time.Duration `json:"first_run_ns"` // with the builds
	Search    time.Duration `json:"search_ns"`
	Examining time.Duration `json:"examining_ns"` // repetitions and shrinking
	Ordinary  time.Duration `json:"ordinary_ns"`  // tries with ordinary builds
}

// Spent returns the CPU time of the search and of the runs that have examined its findings.
func (c CPU) Spent() time.Duration { return c.Search + c.Examining }

func (c CPU) plus(d CPU) CPU {
	return CPU{c.First + d.First, c.Search + d.Search, c.Examining + d.Examining, c.Ordinary + d.Ordinary}
}

// Shrinks counts the searches for a smaller run. One is finished if it has tried all its candidates, or has met another variant.
type Shrinks struct {
	Begun    int `json:"begun"`
	Finished int `json:"finished"`
}

// examiningText counts the runs that have examined findings.
func (s *Summary) examiningText() string {
	text := fmt.Sprintf("%d to reproduce and shrink violations", s.Examining)
	if s.CPU.Spent() > 0 {
		text += fmt.Sprintf(", using %.0f %% of the CPU time", 100*s.CPU.Examining.Seconds()/s.CPU.Spent().Seconds())
	}
	return text
}
