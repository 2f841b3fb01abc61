package apphunt

import (
	"fmt"
	"io/fs"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"
)

// machineWithCopy is the /proc of a machine with 8 GiB, on which a copy starts after the first look.
type machineWithCopy struct {
	began       time.Time
	mebibytes   int
	busyPercent int
}

func (m machineWithCopy) Open(name string) (fs.File, error) {
	ticks := int(time.Since(m.began) / time.Millisecond)
	available := 8 << 10
	if ticks > 0 {
		available -= m.mebibytes
	}

	busy := ticks * m.busyPercent / 100
	return fstest.MapFS{
		"proc/meminfo": {Data: fmt.Appendf(nil, "MemFree: 1 kB\nMemAvailable:  %d kB\n", available<<10)},
		"proc/stat":    {Data: fmt.Appendf(nil, "cpu  %d 0 0 %d 0 0 0 0 0 0\ncpu0 1 0 0 1 0 0 0 0 0 0\n", busy, ticks-busy)},
	}.Open(name)
}

func TestAsManyCopiesRunAsCoresAndMemoryAllow(t *testing.T) {
	t.Parallel()
	const usual, cores = 3, 2
	for _, c := range []struct {
		mebibytes, busyPercent int
		waits                  bool
		want                   int
	}{
		{300, 1, true, runsPerCoreMax * cores},
		{300, 1, false, usual},
		{3000, 1, true, 2},
		{7000, 1, false, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			gauge := StartResourceMonitor(machineWithCopy{time.Now(), c.mebibytes, c.busyPercent})
			defer gauge.Stop()
			time.Sleep(70 * time.Second) // in the bubble
			if got, why := gauge.ParallelRunsMax(usual, cores, c.waits); got != c.want {
				t.Errorf("%+v: %d copies, because %s", c, got, why)
			}
		})
	}
}

func TestWithoutProcTheUsualNumberOfCopiesRuns(t *testing.T) {
	t.Parallel()
	gauge := StartResourceMonitor(fstest.MapFS{})
	defer gauge.Stop()
	if got, _ := gauge.ParallelRunsMax(3, 2, true); got != 3 {
		t.Errorf("%d copies, want 3", got)
	}
}

func TestTheGaugeTellsHowBusyTheCoresAre(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gauge := StartResourceMonitor(machineWithCopy{began: time.Now(), busyPercent: 25})
		defer gauge.Stop()
		time.Sleep(10 * time.Second) // in the bubble

		if got := gauge.BusyShare(runStartGap); got != 0.25 {
			t.Errorf("the share is %v, want 0.25", got)
		}
	})
}
