package virtual

import (
	"math"
	"syscall"
	"time"

	"raftlab/internal/harness/control"
	"raftlab/internal/sorted"
)

// cost is what a run has needed. It is complete when the conductor is closed.
type cost struct {
	virtual        time.Duration
	programs       time.Duration // CPU time, as the next two
	lab, labBefore time.Duration
	sent           map[string]int // by node
}

// add counts a guest whose process has just ended.
func (c *cost) add(g *guest) {
	c.programs += g.process.CPU
	if g.disk != nil {
		c.sent[g.name] += g.sent
	}
}

func labCPU() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // fails only for invalid arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// Speed implements control.Timed.
func (c *programs) Speed() control.Speed {
	cost := &c.conductor.cost
	speed := control.Speed{Virtual: cost.virtual, CPU: cost.programs + cost.lab}

	most := 0
	for node, sent := range sorted.All(cost.sent) {
		if sent > most && cost.virtual > 0 {
			most = sent
			speed.Busiest = node
			speed.MessagesPerSecond = math.Round(float64(sent) / cost.virtual.Seconds())
		}
	}
	return speed
}
