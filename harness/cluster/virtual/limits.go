package virtual

import (
	"slices"
	"sync"
	"time"
)

// What virtual time does differently from Linux. The verdict of a run names the differences that the run has met.
const (
	wholeWrites = "a crash in virtual time never interrupts a write of a node that has files in Node.Data (use only Node.FS, or real processes)"
	weakPause   = "a pause in virtual time stops only the network, and timers continue, which hides bugs with leases (use real processes)"
	largeBuffer = "a connection held more data than Linux would, because of Backend.Buffer, so a write did not block"
	durableMove = "in virtual time, a rename between two directories makes both durable"
	freeNames   = "a full disk accepted a new file or directory, because names need no space in virtual time (use real processes)"
	earlySync   = "a power cut kept the data of an unfinished fsync, because virtual time makes it durable when the program changes the file or a name again (add disk-slow)"
	longCut     = "in virtual time, an open connection never times out in a long partition (use containers)"
)

// keptAlive is the time after which Go ends an idle connection without answers: 15 s, and nine probes of 15 s (net.KeepAliveConfig).
const keptAlive = 150 * time.Second

type limits struct {
	mu  sync.Mutex
	met []string
}

func (l *limits) add(limit string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.Contains(l.met, limit) {
		l.met = append(l.met, limit)
	}
}

// Limits returns what virtual time has so far done differently from Linux.
func (c *Cluster) Limits() []string {
	c.limits.mu.Lock()
	defer c.limits.mu.Unlock()
	return slices.Sorted(slices.Values(c.limits.met))
}
