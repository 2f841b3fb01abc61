package hunt

import (
	"fmt"
	"strings"
	"time"

	"raftlab/harness"
)

// fewRuns is the number of judged runs below which the last line says where the time has gone.
const fewRuns = 10

// Pace says where the time of a hunt has gone.
type Pace struct {
	OutOfTime bool          `json:"out_of_time,omitempty"` // more time would have given more runs
	First     time.Duration `json:"first_run_ns"`          // with the builds
	Longest   time.Duration `json:"longest_run_ns"`        // of the further runs of the search, in real time
	// Virtual has the times of all runs of the search, and the node that was busiest in any of them. It is zero in real time.
	Virtual harness.Speed `json:"virtual,omitzero"`
}

// add counts a run, even one that the end of the hunt has stopped: it may be the only one with faults.
func (p *Pace) add(o *outcome) {
	run := Pace{Longest: o.elapsed}
	if p.First == 0 {
		run = Pace{First: o.elapsed}
	}
	if o.Speed != nil {
		run.Virtual = *o.Speed
	}
	p.join(run)
}

func (p *Pace) join(other Pace) {
	p.OutOfTime = p.OutOfTime || other.OutOfTime
	p.First = max(p.First, other.First)
	p.Longest = max(p.Longest, other.Longest)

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
		parts = append(parts, fmt.Sprintf("the first run took %v with its builds", p.First.Round(time.Second)))
	}
	if p.Longest > 0 {
		parts = append(parts, fmt.Sprintf("a further run took up to %v", p.Longest.Round(time.Second)))
	}
	if p.Virtual.CPU > 0 {
		parts = append(parts, "time passed at "+p.Virtual.String())
	}
	return strings.Join(parts, ", ")
}
