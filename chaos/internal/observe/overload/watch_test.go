package overload

import (
	"context"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"raftlab/internal/sleep"
)

func machineWith(cores int, load, quota string) machine {
	return machine{cores: cores, root: fstest.MapFS{
		"proc/loadavg":          {Data: []byte(load + " 0.50 0.50 50/200 4711\n")},
		"sys/fs/cgroup/cpu.max": {Data: []byte(quota + " 100000\n")},
	}}
}

func TestAHighLoadOrLateTimersAreAnOverload(t *testing.T) {
	for _, c := range []struct {
		load string
		late time.Duration // of each nap in the first ten seconds
		want bool
	}{{"9.00", 5 * time.Millisecond, false}, {"20.00", 0, true}, {"1.00", 75 * time.Millisecond, true}} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			stop := watch(machineWith(2, c.load, "max"), func(ctx context.Context, d time.Duration) bool {
				if time.Since(began) < 10*time.Second {
					d += c.late
				}
				return sleep.For(ctx, d)
			})
			<-time.After(time.Minute)
			if sign := stop(); sign.IsZero() == c.want {
				t.Errorf("%+v: got %#v", c, sign)
			}
		})
	}
}

func TestOnlyABubbleCountsAsVirtualTime(t *testing.T) {
	var inside bool
	synctest.Test(t, func(*testing.T) { inside = inVirtualTime() })
	if !inside || inVirtualTime() {
		t.Errorf("virtual time in a bubble: %v, outside: %v", inside, inVirtualTime())
	}
}

func TestABusyOrLimitedMachineBearsFewerRuns(t *testing.T) {
	for _, c := range []struct {
		cores       int
		load, quota string
		want        int
	}{{2, "2.50", "max", 3}, {2, "5.00", "max", 2}, {2, "45.00", "max", 1}, {8, "0.00", "max", 12}, {8, "0.00", "25000", 1}} {
		if got := machineWith(c.cores, c.load, c.quota).bears(); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

func TestWorkThatHasEndedDoesNotLowerTheNumberOfRuns(t *testing.T) {
	quietAgain := machine{cores: 2, root: fstest.MapFS{"proc/loadavg": {Data: []byte("9.00 4.00 2.00 1/200 4711\n")}}}
	if got := quietAgain.bears(); got != 3 {
		t.Errorf("got %d runs, want 3", got)
	}
}
