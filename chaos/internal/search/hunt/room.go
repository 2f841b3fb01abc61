package hunt

import (
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"raftlab/chaos/internal/humanize"
)

// Gauge measures how much of this machine one copy of an application needs. It looks at the whole machine during the first run, because
// the engine and the lab work for the copy too. Other programs can only make the copy seem larger, unless they free memory meanwhile.
type Gauge struct {
	root    fs.FS
	before  reading
	ticker  *time.Ticker
	done    chan struct{}
	sampler sync.WaitGroup
	latest  []reading
}

// reading is the state of the machine. It is zero on a system without /proc.
type reading struct {
	available   uint64 // bytes of memory
	busy, total uint64 // ticks of all cores since the boot
}

const (
	readingGap = 500 * time.Millisecond
	// readingsMax covers the last minute. The builds and the start are over then, and the copy only runs.
	readingsMax = int(time.Minute / readingGap)

	copyBytesMin = 256 << 20
	// A copy mostly waits, but each start and each recovery needs a core for some seconds.
	copiesPerCoreMax = 4
	usableShare      = 0.75 // of the cores and of the available memory
)

// StartGauge begins to measure. `root` is the root of the file system.
func StartGauge(root fs.FS) *Gauge {
	g := &Gauge{root: root, before: readMachine(root), ticker: time.NewTicker(readingGap), done: make(chan struct{})}
	g.sampler.Go(func() {
		for {
			select {
			case <-g.done:
				return
			case <-g.ticker.C:
				g.latest = append(g.latest[max(0, len(g.latest)-readingsMax):], readMachine(root))
			}
		}
	})
	return g
}

// Stop ends the measurement. Only its first call has an effect.
func (g *Gauge) Stop() {
	if g.ticker != nil {
		close(g.done)
		g.sampler.Wait()
		g.ticker.Stop()
		g.ticker = nil
	}
}

// Copies ends the measurement, and returns how many copies fit, and why no more do. `usual` copies fit unless memory is short. More fit
// only if they wait in real time, and leave the cores idle.
func (g *Gauge) Copies(usual, cores int, waits bool) (copies int, why string) {
	g.Stop()
	copies = usual
	if g.before.available == 0 {
		return copies, ""
	}

	if busy, measured := g.busyShare(); waits && measured {
		fitting := min(usableShare/max(busy, 0.001), float64(copiesPerCoreMax*cores))
		copies = max(usual, int(fitting))
		why = fmt.Sprintf("this machine was %.0f %% busy with one copy, and has %s", 100*busy, humanize.Count(cores, "core"))
	}

	needed := uint64(copyBytesMin)
	for _, r := range g.latest {
		needed = max(needed, g.before.available-min(r.available, g.before.available))
	}
	fitting := max(1, int(usableShare*float64(g.before.available)/float64(needed)))
	if fitting < copies {
		const mebibyte = 1 << 20
		return fitting, fmt.Sprintf("a copy needs about %d MiB of memory, and %d MiB are available", needed/mebibyte, g.before.available/mebibyte)
	}
	return copies, why
}

// busyShare returns the share of the cores that was busy. It is the median, so that the removal of the copy does not count.
func (g *Gauge) busyShare() (share float64, measured bool) {
	const span = int(4 * time.Second / readingGap) // includes the looks that the lab takes only every few seconds
	var shares []float64
	for i := span; i < len(g.latest); i++ {
		from, to := g.latest[i-span], g.latest[i]
		if to.total > from.total && to.busy >= from.busy {
			shares = append(shares, float64(to.busy-from.busy)/float64(to.total-from.total))
		}
	}
	if len(shares) == 0 {
		return 0, false
	}

	slices.Sort(shares)
	return shares[len(shares)/2], true
}

// readMachine reads the files that proc_meminfo(5), proc_stat(5) and Documentation/admin-guide/cgroup-v2.rst of Linux describe.
func readMachine(root fs.FS) (r reading) {
	if kilobytes := numbersAfter(root, "proc/meminfo", "MemAvailable:"); len(kilobytes) > 0 {
		r.available = kilobytes[0] << 10
	}

	limit := numbersAfter(root, "sys/fs/cgroup/memory.max", "") // none if it is "max"
	used := numbersAfter(root, "sys/fs/cgroup/memory.stat", "anon ")
	if len(limit) > 0 && len(used) > 0 && limit[0] > used[0] {
		r.available = min(r.available, limit[0]-used[0])
	}

	const idle, iowait, guest = 3, 4, 8 // the times of guests are part of earlier columns
	for column, ticks := range numbersAfter(root, "proc/stat", "cpu ") {
		if column >= guest {
			break
		}
		r.total += ticks
		if column != idle && column != iowait {
			r.busy += ticks
		}
	}
	return r
}

// numbersAfter returns the numbers in the first line of a file that begins with the label.
func numbersAfter(root fs.FS, file, label string) (numbers []uint64) {
	text, _ := fs.ReadFile(root, file) // other systems lack the file
	for line := range strings.Lines(string(text)) {
		rest, found := strings.CutPrefix(line, label)
		if !found {
			continue
		}
		for _, word := range strings.Fields(rest) {
			if n, err := strconv.ParseUint(word, 10, 64); err == nil {
				numbers = append(numbers, n)
			}
		}
		break
	}
	return numbers
}
