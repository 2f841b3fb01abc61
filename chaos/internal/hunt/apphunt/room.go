package apphunt

import (
	"fmt"
	"io/fs"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Gauge measures how much of this machine one copy of an application needs. It looks at the whole machine, because
// the engine and the lab work for the copy too. Other programs can only make the copy seem larger, unless they free memory meanwhile.
type Gauge struct {
	root    fs.FS
	before  reading
	ticker  *time.Ticker
	done    chan struct{}
	sampler sync.WaitGroup

	mu     sync.Mutex
	latest []reading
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
				g.mu.Lock()
				g.latest = append(g.latest[max(0, len(g.latest)-readingsMax):], readMachine(root))
				g.mu.Unlock()
			}
		}
	})
	return g
}

// Stop ends the measurement.
func (g *Gauge) Stop() {
	close(g.done)
	g.sampler.Wait()
	g.ticker.Stop()
}

// Copies returns how many copies fit at most, and why no more do. Call it after the first run. `usual` copies fit unless memory is short.
// More may fit if they wait in real time; Busy then tells when.
func (g *Gauge) Copies(usual, cores int, waits bool) (copies int, why string) {
	g.mu.Lock()
	defer g.mu.Unlock()

	copies = usual
	if g.before.available == 0 {
		return copies, ""
	}
	if waits {
		copies = copiesPerCoreMax * cores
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
	return copies, ""
}

// Busy returns the share of the cores that has been busy in the last span, of at most a minute.
func (g *Gauge) Busy(span time.Duration) float64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.latest) == 0 {
		return 0
	}

	last := len(g.latest) - 1
	from := g.latest[max(0, last-int(span/readingGap))]
	to := g.latest[last]
	if to.total <= from.total || to.busy < from.busy {
		return 0
	}
	return float64(to.busy-from.busy) / float64(to.total-from.total)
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
		for word := range strings.FieldsSeq(rest) {
			if n, err := strconv.ParseUint(word, 10, 64); err == nil {
				numbers = append(numbers, n)
			}
		}
		break
	}
	return numbers
}
