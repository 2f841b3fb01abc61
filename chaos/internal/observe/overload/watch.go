// Package overload decides whether this machine is so busy that it makes clients wait. A long wait then proves nothing about the system.
//
// There are two signs. Linux reports a high load average. On any system, and also under a CPU quota, the lab's own timers fire late.
package overload

import (
	"context"
	"fmt"
	"os"
	"time"

	"raftlab/internal/sleep"
)

// Variable names an environment variable. With the value Ignore, the machine never counts as overloaded.
const (
	Variable = "RAFTLAB_OVERLOAD"
	Ignore   = "ignore"
)

func ignored() bool { return os.Getenv(Variable) == Ignore }

// The machine is overloaded if the lab has lost lostMax of a window by waking up late. A nap is shorter than the period of a CPU quota,
// which is 100 ms by default (cpu.max in Linux's cgroup-v2.rst).
const (
	nap     = 20 * time.Millisecond
	window  = 5 * time.Second
	lostMax = 2 * time.Second
)

// Sign is the evidence of an overload. The zero Sign means that there was none.
type Sign struct {
	At    time.Time     `json:"at"`
	Load  float64       `json:"load,omitempty"` // the load average, if it was too high
	Cores int           `json:"cores,omitempty"`
	Lost  time.Duration `json:"lost_ns,omitempty"` // how late the timers of one window were in all, if that was too much
}

func (s Sign) IsZero() bool { return s.Load == 0 && s.Lost == 0 }

func (s Sign) String() string {
	if s.Load > 0 {
		return fmt.Sprintf("load average %.0f, cores: %d", s.Load, s.Cores)
	}
	return fmt.Sprintf("the lab itself waited %v for a CPU", s.Lost.Round(100*time.Millisecond))
}

// Now reports whether the load average shows an overload in the last minute.
func Now() bool { return !ignored() && !thisMachine().sign().IsZero() }

// Watch looks at the machine until the call of stop, which returns the last sign. It does nothing in virtual time, which no load can change.
func Watch() (stop func() Sign) {
	if ignored() || inVirtualTime() {
		return func() Sign { return Sign{} }
	}
	return watch(thisMachine(), sleep.For)
}

// inVirtualTime relies on time.Now, which has no monotonic reading in a synctest bubble (time_runtimeNow in runtime/time.go).
func inVirtualTime() bool {
	now := time.Now()
	return now == now.Round(0)
}

func watch(m machine, wait func(context.Context, time.Duration) bool) (stop func() Sign) {
	ctx, cancel := context.WithCancel(context.Background())
	result := make(chan Sign)

	go func() {
		var last Sign
		for ctx.Err() == nil {
			began := time.Now()
			var planned time.Duration
			for time.Since(began) < window && wait(ctx, nap) {
				planned += nap
			}
			lost := time.Since(began) - planned

			sign := m.sign()
			if lost >= lostMax {
				sign.Lost = lost
			}
			if !sign.IsZero() {
				last = sign
			}
		}
		result <- last
	}()

	return func() Sign {
		cancel()
		return <-result
	}
}
