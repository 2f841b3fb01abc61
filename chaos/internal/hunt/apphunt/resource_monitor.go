package apphunt

import (
	"fmt"
	"io/fs"
	"strconv"
	"strings"
	"sync"
	"time"
)

// ResourceMonitor measures how much of this machine one run needs. It samples the whole machine, because the Docker daemon and the lab
// work for the run too. Other programs can only make a run seem larger, unless they free memory meanwhile.
type ResourceMonitor struct {
	root    fs.FS
	initial resourceSample
	ticker  *time.Ticker
	done    chan struct{}
	sampler sync.WaitGroup

	mu      sync.Mutex
	samples []resourceSample
}

// resourceSample is the machine's memory and CPU usage at one moment. It is zero on a system without /proc.
type resourceSample struct {
	availableBytes        uint64 // of memory
	busyTicks, totalTicks uint64 // of all cores since boot
}

const (
	sampleInterval = 500 * time.Millisecond
	// samplesMax covers the last minute of the first run, when its builds and its startup are over.
	samplesMax = int(time.Minute / sampleInterval)

	runMemoryBytesMin = 256 << 20
	// A run mostly waits, but each start and each recovery needs a core for some seconds.
	runsPerCoreMax = 4
	usableShare    = 0.75 // of the cores and of the available memory
)

// StartResourceMonitor begins to sample. `root` is the root of the file system.
func StartResourceMonitor(root fs.FS) *ResourceMonitor {
	m := &ResourceMonitor{root: root, initial: sampleResources(root), ticker: time.NewTicker(sampleInterval), done: make(chan struct{})}
	m.sampler.Go(func() {
		for {
			select {
			case <-m.done:
				return
			case <-m.ticker.C:
				m.mu.Lock()
				m.samples = append(m.samples[max(0, len(m.samples)-samplesMax):], sampleResources(root))
				m.mu.Unlock()
			}
		}
	})
	return m
}

// Stop ends the measurement.
func (m *ResourceMonitor) Stop() {
	close(m.done)
	m.sampler.Wait()
	m.ticker.Stop()
}

// ParallelRunsMax returns how many runs fit the machine at most, and the reason if memory is the limit. Call it after the first run.
func (m *ResourceMonitor) ParallelRunsMax(defaultRuns, cores int, inRealTime bool) (runs int, why string) {
	m.mu.Lock()
	defer m.mu.Unlock()

	runs = defaultRuns
	if m.initial.availableBytes == 0 { // nothing could be measured
		return runs, ""
	}
	if inRealTime { // such runs mostly wait, so more may fit; BusyShare tells the scheduler when
		runs = runsPerCoreMax * cores
	}

	// A run needs as much memory as the largest drop since the monitor started.
	needed := uint64(runMemoryBytesMin)
	for _, sample := range m.samples {
		needed = max(needed, m.initial.availableBytes-min(sample.availableBytes, m.initial.availableBytes))
	}
	fitting := max(1, int(usableShare*float64(m.initial.availableBytes)/float64(needed)))
	if fitting < runs {
		const mebibyte = 1 << 20
		return fitting, fmt.Sprintf("a copy needs about %d MiB of memory, and %d MiB are available", needed/mebibyte, m.initial.availableBytes/mebibyte)
	}
	return runs, ""
}

// BusyShare returns the share of all cores that was busy during the last span, which is at most a minute.
func (m *ResourceMonitor) BusyShare(span time.Duration) float64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.samples) == 0 {
		return 0
	}

	last := len(m.samples) - 1
	from := m.samples[max(0, last-int(span/sampleInterval))]
	to := m.samples[last]
	if to.totalTicks <= from.totalTicks || to.busyTicks < from.busyTicks {
		return 0
	}
	return float64(to.busyTicks-from.busyTicks) / float64(to.totalTicks-from.totalTicks)
}

// sampleResources reads the files that proc_meminfo(5), proc_stat(5) and Documentation/admin-guide/cgroup-v2.rst of Linux describe.
func sampleResources(root fs.FS) (sample resourceSample) {
	if kilobytes := numbersAfter(root, "proc/meminfo", "MemAvailable:"); len(kilobytes) > 0 {
		sample.availableBytes = kilobytes[0] << 10
	}

	limit := numbersAfter(root, "sys/fs/cgroup/memory.max", "") // none if it is "max"
	used := numbersAfter(root, "sys/fs/cgroup/memory.stat", "anon ")
	if len(limit) > 0 && len(used) > 0 && limit[0] > used[0] {
		sample.availableBytes = min(sample.availableBytes, limit[0]-used[0])
	}

	const idle, iowait, guest = 3, 4, 8 // the times of guests are part of earlier columns
	for column, ticks := range numbersAfter(root, "proc/stat", "cpu ") {
		if column >= guest {
			break
		}
		sample.totalTicks += ticks
		if column != idle && column != iowait {
			sample.busyTicks += ticks
		}
	}
	return sample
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
