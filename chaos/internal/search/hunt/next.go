package hunt

import (
	"context"
	"os"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/search/swarm"
	"raftlab/chaos/verdict"
)

// shortest is the shortest planned time of a run that is worth starting a cluster.
const shortest = 3 * time.Second

// next returns the next work of a lane. While new runs are left, at most half of the lanes examine findings.
func (s *state) next(ctx context.Context) (*Finding, swarm.Run, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	space := *s.space
	if deadline, _ := ctx.Deadline(); !space.Virtual {
		space.Length = min(space.Length, (time.Until(deadline)-s.calm)/2)
	}
	exhausted := s.Runs > 0 && s.drawn >= s.Runs || space.Length < shortest && s.drawn > 0
	exhausted = exhausted || s.CPU > 0 && s.summary.CPU.spent() >= s.CPU
	retired := s.working > s.lanes
	if len(s.waiting) > 0 && (exhausted || !retired && s.busy < max(1, s.lanes/2)) {
		f := s.waiting[0]
		s.waiting, s.busy = s.waiting[1:], s.busy+1
		return f, swarm.Run{}, true
	}
	if exhausted || retired {
		s.working--
		return nil, swarm.Run{}, false
	}
	s.drawn++
	// Several heavy loads would take the cores from each other, and none would be heavy.
	room := s.heavy < max(1, s.Parallel/3)
	var run swarm.Run
	if room && len(s.deferred) > 0 {
		run, s.deferred = s.deferred[0], s.deferred[1:]
	} else {
		for run = s.draw(space); !room && heavy(run) && len(s.deferred) < space.Round(); run = s.draw(space) {
			s.deferred = append(s.deferred, run)
		}
	}
	s.aimed[run.Aim]++
	if heavy(run) {
		s.heavy++
	}
	return nil, run, true
}

func heavy(run swarm.Run) bool { return run.Schedule.Load.Rate >= 1000 }

// chooseOpening puts the runs first that even a short hunt must not miss.
func (s *state) chooseOpening() {
	if s.space.Application != nil {
		s.deferred = s.space.List(s.Seed)
		return
	}
	s.deferred = s.space.Opening(s.Seed)
	s.fresh = len(s.deferred)
}

// trim leaves out of a failed run of an application the faults that it has not reached. They are no cause, and a finding must not name them.
func (o *outcome) trim() {
	if o.Application == nil || o.Verdict != verdict.Fail {
		return
	}
	begun := application.Begun(o.run, o.Faults)
	if os.WriteFile(o.scheduleFile(), []byte(begun.String()), 0o644) == nil {
		o.run = begun
	}
}

// resume puts back the part of the list that a run of an application has not reached, because the run has ended with its first failure.
func (s *state) resume(run swarm.Run, o *outcome) {
	if !run.Listed || o.Verdict != verdict.Fail {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if rest, left := s.space.Rest(run, len(o.Faults)); left {
		s.deferred = slices.Insert(s.deferred, 0, rest)
	}
}

// draw returns the run of the next seed that is worth its time.
func (s *state) draw(space swarm.Space) swarm.Run {
	space.Done = s.done
	for skipped := 0; ; skipped++ {
		run := space.Draw(s.Seed + uint64(s.fresh))
		s.fresh++
		crowdsOut := func(f *Finding) bool { return f.crowdsOut(run.Schedule, space.Workloads) }
		if skipped == space.Round() || !slices.ContainsFunc(s.summary.Findings, crowdsOut) {
			return run
		}
		s.crowded++
		if s.crowded%crowdedShare == 0 {
			return run
		}
	}
}

// One of crowdedShare runs that a finding crowds out is still executed, because another bug may need the same faults.
const crowdedShare = 3
