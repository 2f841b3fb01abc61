package clusterhunt

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/internal/sleep"
)

// This file fits the number of workers to the machine. Broken runs and an overload take workers away, and each later run that works brings
// one back.

const (
	// outagePause is the first wait for a machine that executes no run. It doubles, so a hunt outlasts more than a minute before it gives up.
	outagePause = 10 * time.Second
	// pauseParts limits a pause to one part of the remaining time, so that a short hunt gives up too.
	pauseParts = 8
	// overloadLingers is the time after an overload in which no worker returns.
	overloadLingers = 2 * time.Minute
	// saveInterval limits what a killed hunt loses.
	saveInterval = 30 * time.Second
)

// workers is guarded by the lock of the hunt.
type workers struct {
	group   sync.WaitGroup
	working int // number of those that have not ended

	drawnAtBreak int // the value of Drawn when the last broken run was counted
	pausedUntil  time.Time
	overloadedAt time.Time
}

// search returns when all workers have ended.
func (s *searcher) search(ctx context.Context) {
	s.Lock()
	s.startWorkers(ctx)
	s.Unlock()

	ended := make(chan struct{})
	go func() {
		s.workers.group.Wait()
		close(ended)
	}()

	for {
		select {
		case <-ended:
			return
		case <-time.After(cmp.Or(s.SaveInterval, saveInterval)):
			s.Lock()
			s.save()
			s.Unlock()
		}
	}
}

// startWorkers starts those that are missing. The caller holds the lock.
func (s *searcher) startWorkers(ctx context.Context) {
	for s.workers.working < s.Workers {
		s.workers.working++
		s.workers.group.Go(func() {
			for ctx.Err() == nil && s.work(ctx) {
				s.awaitEndOfPause(ctx)
			}
		})
	}
}

func (s *searcher) awaitEndOfPause(ctx context.Context) {
	s.Lock()
	left := time.Until(s.workers.pausedUntil)
	s.Unlock()

	if left > 0 {
		sleep.For(ctx, left)
	}
}

// adaptToMachine takes in a run of the search. Its number is the value of Drawn at its start.
func (s *searcher) adaptToMachine(ctx context.Context, o *hunt.Outcome, number int) {
	s.Lock()
	defer s.Unlock()
	if o.Interrupted {
		return
	}
	if o.Obstacle == record.WrongDescription { // further runs could not be trusted
		s.End()
		return
	}
	if o.Err != nil || o.Verdict == verdict.Environment {
		s.noteBroken(number, hunt.TimeLeft(ctx))
		return
	}

	s.Broken = 0
	if o.Busy {
		s.workers.overloadedAt = time.Now()
	}

	switch {
	case o.Busy && s.Workers > (s.Parallel+1)/2:
		s.Workers--
		s.Say("the machine is overloaded; slowing down to " + humanize.Count(s.Workers, "run") + " at a time")
	case s.Workers < s.Parallel && time.Since(s.workers.overloadedAt) > overloadLingers:
		s.Workers++
		s.startWorkers(ctx)
		if s.Workers == s.Parallel {
			s.Say("back to " + humanize.Count(s.Workers, "run") + " at a time")
		}
	}
}

// noteBroken counts all runs that one outage has hit together as one. The caller holds the lock.
func (s *searcher) noteBroken(number int, left time.Duration) {
	if number <= s.workers.drawnAtBreak {
		return
	}
	s.workers.drawnAtBreak = s.Drawn
	s.NoteBroken()

	pauses := s.Broken - summary.BrokenMax/2
	if pauses >= 0 && !s.Summary.GaveUp && !s.CountReached() {
		pause := min(outagePause<<pauses, left/pauseParts)
		s.workers.pausedUntil = time.Now().Add(pause)
		s.Say(fmt.Sprintf("retrying in %v", humanize.Duration(pause)))
	}
}
