package control

import (
	"fmt"
	"time"
)

// Timed is a Cluster in virtual time that knows what its run has cost.
type Timed interface {
	// Speed describes the whole run. Call it after Close.
	Speed() Speed
}

// Speed says how fast virtual time has passed, and what has kept the machine busy.
type Speed struct {
	Virtual time.Duration `json:"virtual_ns"` // from the start of the cluster to its end
	CPU     time.Duration `json:"cpu_ns"`     // of all programs and of the lab's process in that time
	// Busiest is the node that has written most often to its sockets, and MessagesPerSecond how often in a virtual second.
	Busiest           string  `json:"busiest_node,omitempty"`
	MessagesPerSecond float64 `json:"messages_per_second"`
}

// Slow reports whether the run was long enough for its speed to matter, and hardly faster than real time.
func (s Speed) Slow() bool { return s.CPU > 5*time.Second && s.Virtual < 3*s.CPU }

func (s Speed) String() string {
	text := fmt.Sprintf("%.1f virtual seconds per CPU second", s.Virtual.Seconds()/max(s.CPU, time.Millisecond).Seconds())
	if s.Busiest == "" {
		return text
	}
	return fmt.Sprintf("%s; the busiest node, %s, sent %.0f messages per virtual second", text, s.Busiest, s.MessagesPerSecond)
}
