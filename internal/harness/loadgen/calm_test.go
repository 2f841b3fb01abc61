package loadgen_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/harness"
	"raftlab/harness/systems/httpkv"
	"raftlab/internal/harness/loadgen"
	"raftlab/linearizability"
)

// switched is a system that answers at once, and notes the times of the calls.
type switched struct {
	httpkv.System

	mu    sync.Mutex
	down  bool
	calls map[int][]time.Time // by client
}

func (s *switched) Dial(string, func(context.Context) (string, error)) (harness.Client, error) {
	return s, nil
}

func (s *switched) Close() error { return nil }

func (s *switched) Do(_ context.Context, op linearizability.Operation) linearizability.Result {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls[op.Client] = append(s.calls[op.Client], time.Now())
	if s.down {
		return linearizability.Result{Outcome: linearizability.Failed, Error: "refused"}
	}
	return linearizability.Result{Outcome: linearizability.OK}
}

func (s *switched) set(down bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.down = down
}

// withCalmLoad starts 20 clients with the rates 400 and `calm`. The function `rate` waits, and returns the operations per second meanwhile.
func withCalmLoad(t *testing.T, calm float64, test func(t *testing.T, s *switched, load *loadgen.Load, rate func(time.Duration) float64)) {
	synctest.Test(t, func(t *testing.T) {
		rec, _ := record(t)
		defer rec.Close()
		s := &switched{calls: map[int][]time.Time{}}
		load, err := loadgen.StartLoad(t.Context(), stopped{}, s, loadgen.LoadConfig{Clients: 20, Rate: 400, Calm: calm, Generator: registers(t), Recorder: rec})
		if err != nil {
			t.Fatal(err)
		}
		defer load.Stop()
		<-time.After(time.Second)
		test(t, s, load, func(d time.Duration) float64 {
			before := load.Counts().Total.Operations
			<-time.After(d)
			return float64(load.Counts().Total.Operations-before) / d.Seconds()
		})
	})
}

func TestACalmLoadHasItsFullRateOnlyWhileItHurries(t *testing.T) {
	withCalmLoad(t, 40, func(t *testing.T, _ *switched, load *loadgen.Load, rate func(time.Duration) float64) {
		before := rate(5 * time.Second)
		end := load.Hurry()
		atOnce, during := rate(100*time.Millisecond), rate(5*time.Second)
		end()
		justAfter := rate(300 * time.Millisecond)
		rate(time.Second)
		if after := rate(5 * time.Second); min(before, after) < 40 || max(before, after) > 60 || min(atOnce, during, justAfter) < 380 {
			t.Errorf("the rates are %g, then %g, %g and %g, and then %g; want about 40, 400 and 40", before, atOnce, during, justAfter, after)
		}
	})
}

func TestFewClientsProbeAnOutageAndWakeTheOthersAtItsEnd(t *testing.T) {
	withCalmLoad(t, 40, func(t *testing.T, s *switched, load *loadgen.Load, rate func(time.Duration) float64) {
		s.set(true)
		end := load.Hurry()
		rate(time.Second)
		if during := rate(time.Second); during > 100 {
			t.Errorf("the clients tried %g operations per second in an outage, want at most 100", during)
		}
		end()
		rate(time.Second)
		s.set(false)
		rate(200 * time.Millisecond)
		if after := rate(200 * time.Millisecond); after < 380 {
			t.Errorf("just after an outage, the rate is %g, want about 400", after)
		}
	})
}

// The check of availability does not count the part of a pause that exceeds a second.
func TestNoClientOfACalmLoadRestsForASecond(t *testing.T) {
	withCalmLoad(t, 0.1, func(t *testing.T, s *switched, _ *loadgen.Load, rate func(time.Duration) float64) {
		rate(5 * time.Second)
		s.set(true)
		rate(time.Minute)
		s.mu.Lock()
		defer s.mu.Unlock()
		for client := range 20 {
			calls := append(s.calls[client], time.Now())
			for i := 1; i < len(calls); i++ {
				if pause := calls[i].Sub(calls[i-1]); pause >= time.Second {
					t.Fatalf("client %d has rested for %v, want less than a second", client, pause)
				}
			}
			if len(calls) < 66 {
				t.Errorf("client %d has made %d calls in 66 seconds, want one in each", client, len(calls)-1)
			}
		}
	})
}
