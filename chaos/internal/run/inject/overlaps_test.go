package inject

import (
	"testing"
	"testing/synctest"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/run/console"
	"raftlab/chaos/schedule"
)

func TestAnOuterFaultWaitsForAnInnerOneOnlyUpToALimit(t *testing.T) {
	for begins, want := range map[bool]time.Duration{false: innerBeginMax, true: fault.ProbeTimeout / 2} {
		synctest.Test(t, func(t *testing.T) {
			pauseAt := func(when time.Duration) *Scheduled {
				event := schedule.Event{When: schedule.At(when), For: 2 * time.Second, Fault: fault.Fault{Kind: fault.Pause}}
				return NewScheduled(event, fault.Injection{Fault: event.Fault})
			}
			outer := pauseAt(0)
			inner := pauseAt(time.Second)
			outer.after = []*Scheduled{inner}

			began := time.Now()
			if begins {
				inner.begin(moment{at: began})
			}
			in := Injector{Console: new(console.Console)}
			in.awaitInner(t.Context(), outer)

			if took := time.Since(began); took != want {
				t.Errorf("the inner fault never takes effect (it begins: %v), and the outer one waited %v, want %v", begins, took, want)
			}
		})
	}
}
