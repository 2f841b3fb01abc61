package virtual

import (
	"bytes"
	"slices"
	"strings"
	"sync"
	"time"

	"raftlab/harness/cluster"
	"raftlab/internal/backend/containers"
)

// nodeLog contains what all processes of a node have written.
type nodeLog struct {
	lines
	assertions lines // only of programs
}

// lines is a buffer that is safe for concurrent use.
type lines struct {
	mu   sync.Mutex
	text bytes.Buffer
	// From the position offsets[i] on, the text was written at times[i] or later.
	offsets []int
	times   []time.Time
	dropped int // bytes beyond containers.LogMax
}

// output is the log of one process. What an ended process still writes is not part of the log.
type output struct {
	log *nodeLog
	p   *process
}

func (o *output) Write(b []byte) (int, error) {
	if ended, _ := o.p.state(); ended {
		return len(b), nil
	}
	return o.log.Write(b)
}

func (l *lines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.text.Len() > containers.LogMax+2*containers.ExitLogMax {
		l.dropMiddle()
	}
	if now := time.Now(); len(l.times) == 0 || now.After(l.times[len(l.times)-1]) {
		l.offsets = append(l.offsets, l.text.Len())
		l.times = append(l.times, now)
	}
	return l.text.Write(b)
}

// dropMiddle keeps what the judge reads, and the end, which has the last words of a process. A node may log until the memory is full.
func (l *lines) dropMiddle() {
	text := l.text.Bytes()
	tail := len(text) - containers.ExitLogMax
	dropped := tail - containers.LogMax
	copy(text[containers.LogMax:], text[tail:])
	l.text.Truncate(len(text) - dropped)
	l.dropped += dropped

	first, _ := slices.BinarySearch(l.offsets, containers.LogMax)
	next, _ := slices.BinarySearch(l.offsets, tail)
	l.offsets = slices.Delete(l.offsets, first, next)
	l.times = slices.Delete(l.times, first, next)
	for i := first; i < len(l.offsets); i++ {
		l.offsets[i] -= dropped
	}
}

func (l *lines) end() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return cluster.LastLines(l.text.String())
}

// after returns the lines that have ended after a time.
func (l *lines) after(t time.Time) (all []containers.Line) {
	l.mu.Lock()
	defer l.mu.Unlock()

	text := l.text.Bytes()
	first, _ := slices.BinarySearchFunc(l.times, t.Add(1), time.Time.Compare)
	for i := first; i < len(l.times); i++ {
		from := bytes.LastIndexByte(text[:l.offsets[i]], '\n') + 1
		to := len(text)
		if i+1 < len(l.times) {
			to = l.offsets[i+1]
		}
		for line := range strings.Lines(string(text[from:to])) {
			if strings.HasSuffix(line, "\n") {
				all = append(all, containers.Line{At: l.times[i], Text: strings.TrimRight(line, "\r\n")})
			}
		}
	}
	return all
}
