package lab

import (
	"context"
	"errors"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"raftlab/node/internal/clock"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// near reports whether `c` is ahead of the system clock by `off`, within 100 ms.
func near(c *Clock, off time.Duration) bool {
	return (time.Until(c.Now()) - off).Abs() < 100*time.Millisecond
}

func TestANewClockAgreesWithTheSystemClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []clock.Clock{clock.Or(nil), NewClock()} {
			if off := time.Until(c.Now()); off.Abs() > 100*time.Millisecond {
				t.Errorf("a new clock differs from the system clock by %v, want at most 100 ms", off)
			}
			ticker := c.NewTicker(time.Millisecond)
			<-ticker.C()
			if due := ticker.Due(); due != 1 {
				t.Errorf("Due returns %d for the first tick of a new clock, want 1", due)
			}
			ticker.Stop()
		}
	})
}

func TestResetRemovesAllStepsAndOffsets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewClock()
		for _, b := range []Change{{Jump: 5 * time.Second}, {Offset: -2 * time.Second}, {Jump: -time.Second}} {
			if err := c.Change(b); err != nil {
				t.Fatal(err)
			}
		}
		if got := c.Reading().Offset; got != 2*time.Second || !near(c, 2*time.Second) {
			t.Errorf("after steps of 5s, -2s and -1s, the clock is %v ahead of the system clock and reports the offset %v, want 2s for both", time.Until(c.Now()), got)
		}
		c.Reset()
		if got := c.Reading(); got.Offset != 0 || got.Rate != 1 || !near(c, 0) {
			t.Errorf("after Reset, the clock is %v ahead of the system clock (want 0), and reports the offset %v (want 0) and the rate %v (want 1)", time.Until(c.Now()), got.Offset, got.Rate)
		}
	})
}

func TestTheClockRateChangesReadingsAndTicks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, rate := range []float64{0.2, 5} {
			c := NewClock()
			ticker := c.NewTicker(20 * time.Millisecond)
			if err := c.Change(Change{Rate: rate}); err != nil {
				t.Fatal(err)
			}
			began, before := time.Now(), c.Reading()
			for range 4 {
				<-ticker.C()
				ticker.Due()
			}
			took, after := time.Since(began), c.Reading()
			if got := float64(after.Now.Sub(before.Now)) / float64(took); math.Abs(got-rate)/rate > 0.2 {
				t.Errorf("a clock with rate %v ran %v times as fast as the system clock; the two numbers may differ by 20 %%", rate, got)
			}
			// Four ticks take 80 ms at rate 1. The limit is 70 ms, because the ticker starts shortly before the measurement.
			if least := time.Duration(float64(70*time.Millisecond) / rate); took < least || after.Ticks != 4 {
				t.Errorf("at rate %v, four ticks took %v, want at least %v; the clock counted %d ticks, want 4", rate, took, least, after.Ticks)
			}
			ticker.Stop()
		}
	})
}

func TestStepsOfTheClockAddAndDelayTicks(t *testing.T) {
	c := NewClock()
	ticker := c.NewTicker(10 * time.Millisecond)
	defer ticker.Stop()
	due := func() int { <-ticker.C(); return ticker.Due() }
	c.Change(Change{Jump: 300 * time.Millisecond})
	if got := due(); got != 31 {
		t.Errorf("after a step forward by 30 ticks, Due returns %d, want 31", got)
	}
	c.Change(Change{Jump: time.Hour})
	if got := due(); got != ticksAtOnceMax+1 {
		t.Errorf("after a step forward by an hour, Due returns %d, want %d", got, ticksAtOnceMax+1)
	}
	c.Change(Change{Jump: -50 * time.Millisecond})
	for range 5 {
		if got := due(); got != 0 {
			t.Fatalf("while a step back delays five ticks, Due returns %d, want 0", got)
		}
	}
	if got := due(); got != 1 {
		t.Errorf("after the five delayed ticks, Due returns %d, want 1", got)
	}
	c.Change(Change{Jump: -time.Hour})
	c.Reset()
	if got := due(); got != 1 {
		t.Errorf("after Reset, Due returns %d, want 1", got)
	}
	c.Change(Change{Offset: time.Hour})
	if got := due(); got != 1 {
		t.Errorf("after a change of the offset, which does not affect ticks, Due returns %d, want 1", got)
	}
}

func TestTimeoutsFollowTheClock(t *testing.T) {
	c := NewClock()
	ctx, cancel := c.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	child, stop := context.WithCancel(ctx)
	defer stop()
	c.Change(Change{Jump: 59 * time.Minute})
	if ctx.Err() != nil {
		t.Fatal("the context ended one minute before its timeout")
	}
	c.Change(Change{Rate: 100})
	c.Change(Change{Jump: 2 * time.Minute})
	<-child.Done()
	if !errors.Is(ctx.Err(), context.DeadlineExceeded) || !errors.Is(child.Err(), context.DeadlineExceeded) {
		t.Errorf("the context has the error %v, and its child %v; want DeadlineExceeded for both", ctx.Err(), child.Err())
	}
	slow := NewClock()
	slow.Change(Change{Rate: 0.1})
	began := time.Now()
	ctx, cancel = slow.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	<-ctx.Done()
	if took := time.Since(began); took < 95*time.Millisecond {
		t.Errorf("a timeout of 10 ms at rate 0.1 took %v, want 100 ms", took)
	}
}

func TestATimeoutContextEndsWithItsParentAndWhenItIsCancelled(t *testing.T) {
	c := NewClock()
	parent, end := context.WithCancel(t.Context())
	ctx, cancel := c.WithTimeout(parent, time.Hour)
	end()
	<-ctx.Done()
	if !errors.Is(ctx.Err(), context.Canceled) {
		t.Errorf("after its parent was cancelled, the context has the error %v, want Canceled", ctx.Err())
	}
	cancel()
	ctx, cancel = c.WithTimeout(t.Context(), time.Hour)
	cancel()
	if <-ctx.Done(); !errors.Is(ctx.Err(), context.Canceled) || len(c.waits) != 0 {
		t.Errorf("after the context was cancelled, its error is %v (want Canceled) and the clock still has %d contexts (want 0)", ctx.Err(), len(c.waits))
	}
}

func TestInvalidClockChangesHaveNoEffect(t *testing.T) {
	c := NewClock()
	for _, b := range []Change{{Jump: 2 * time.Hour}, {Offset: -2 * time.Hour}, {Jump: math.MinInt64}, {Rate: -1}, {Rate: 0.001}, {Rate: 1000}, {Rate: math.NaN()}, {Rate: math.Inf(1)}} {
		if err := c.Change(b); !errors.Is(err, ErrChange) {
			t.Errorf("Change(%+v) returned %v, want ErrChange", b, err)
		}
	}
	if got := c.Reading(); got.Offset != 0 || got.Rate != 1 {
		t.Errorf("after invalid changes, the clock has the state %+v, want offset 0 and rate 1", got)
	}
}
