package chain

import (
	"sync/atomic"
	"time"

	"raftlab/internal/sets"
)

// jobs runs the injections and heals of a storm in the background, because one can take seconds, as a clean shutdown does.
// Only the goroutine of the chain calls its methods.
type jobs struct{ running []*job }

type job struct {
	occupies group // no other job may touch the processes, disks or clocks of these nodes meanwhile
	done     atomic.Bool
	then     func()
}

// apart is longer than the pause of bubble.Apart, so that a new goroutine acts before the next step, and a seed reproduces the run.
const apart = 150*time.Microsecond + 13

// start runs `work` in a new goroutine, where it must not touch any part of the chain. Afterwards, collect calls `then`, which may.
func (s *jobs) start(occupies group, work, then func()) {
	j := &job{occupies: occupies, then: then}
	s.running = append(s.running, j)
	go func() {
		work()
		j.done.Store(true)
	}()
	time.Sleep(apart)
}

// collect finishes the jobs whose work is done, and reports whether others are still running.
func (s *jobs) collect() bool {
	s.running = sets.Filter(s.running, func(j *job) bool {
		isDone := j.done.Load()
		if isDone {
			j.then()
		}
		return !isDone
	})
	return len(s.running) > 0
}

// await finishes all jobs, even after an interrupt, because Chain.Heal must know each fault.
func (s *jobs) await() {
	for len(s.running) > 0 {
		time.Sleep(tick)
		s.collect()
	}
}

// busy returns the nodes that a job occupies.
func (s *jobs) busy() (nodes group) {
	for _, j := range s.running {
		nodes = append(nodes, j.occupies...)
	}
	return nodes
}
