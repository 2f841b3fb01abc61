package summary

import (
	"fmt"
	"time"

	"raftlab/chaos/internal/humanize"
)

// Storms counts those in the judged runs of a hunt.
type Storms struct {
	Executed int           `json:"executed"`
	Earlier  int           `json:"earlier,omitempty"`     // of the hunts that this one continues
	Failover time.Duration `json:"failover_ns,omitempty"` // see swarm.Space.Failover
}

func (s Storms) plus(other Storms) Storms {
	return Storms{Executed: s.Executed + other.Executed, Earlier: max(s.Earlier, other.Earlier), Failover: max(s.Failover, other.Failover)}
}

func (s Storms) String() string {
	text := humanize.Count(s.Executed, "period")
	if s.Failover > 0 {
		text += fmt.Sprintf(", scaled to a failover time of %v", humanize.Duration(s.Failover))
	}
	if s.Earlier > 0 {
		text += "; earlier hunts had " + humanize.Thousands(s.Earlier) + " more"
	}
	return text
}
