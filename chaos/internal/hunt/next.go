package hunt

import (
	"context"
	"slices"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/swarm"
	"raftlab/chaos/schedule"
)

// shortest is the shortest planned time of a run that is worth starting a cluster.
const shortest = 3 * time.Second

// next returns the next work of a lane. While new runs are left, at most half of the lanes examine findings.
func (s *state) next(ctx context.Context, lane int) (*Finding, swarm.Run, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if lane >= s.lanes {
		return nil, swarm.Run{}, false
	}
	space := *s.space
	if deadline, _ := ctx.Deadline(); !space.Virtual {
		space.Length = min(space.Length, (time.Until(deadline)-s.calm)/2)
	}
	exhausted := s.Runs > 0 && s.drawn >= s.Runs || space.Length < shortest && s.drawn > 0
	if len(s.waiting) > 0 && (exhausted || s.busy < max(1, s.lanes/2)) {
		f := s.waiting[0]
		s.waiting, s.busy = s.waiting[1:], s.busy+1
		return f, swarm.Run{}, true
	}
	if exhausted {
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
	if heavy(run) {
		s.heavy++
	}
	return nil, run, true
}

func heavy(run swarm.Run) bool { return run.Schedule.Load.Rate >= 1000 }

// open puts three runs first that cut the power of all nodes, kill them, and isolate the leader. These show the most frequent mistakes, which
// even a hunt of a few runs must not miss.
func (s *state) open() {
	opening := []fault.Fault{{Kind: fault.PowerCut, Target: fault.All}, {Kind: fault.Crash, Target: fault.All}, {Kind: fault.Partition, Target: fault.Leader}}
	if s.space.Extension > 0 { // a system that elects slowly also starts slowly, so its restarts could take the whole hunt
		slices.Reverse(opening)
	}
	for _, f := range opening {
		for n := range uint64(openingRounds * s.space.Round()) {
			if run := s.space.Draw(s.Seed + n); s.opens(run.Schedule, f) {
				s.deferred, s.opening = append(s.deferred, run), append(s.opening, run.Schedule.Seed)
				break
			}
		}
	}
}

// openingRounds limits the search for a run of the opening. If the system allows such a run, every second or third round has one.
const openingRounds = 40

// opens reports whether a run of the usual workload has this fault alone. Other faults could keep the system from the election or the
// recovery in which it makes its mistake.
func (s *state) opens(run schedule.Schedule, f fault.Fault) bool {
	events := slices.DeleteFunc(slices.Clone(run.Events), swarm.Background)
	other := func(e schedule.Event) bool {
		return e.Fault.Kind != f.Kind || e.Fault.Target != f.Target || e.Fault.Params["from"] != "" || e.When.On != schedule.AtTime
	}
	if len(events) == 0 || slices.ContainsFunc(events, other) || unusual(run, s.space.Workloads) != "" {
		return false
	}
	return f.Kind != fault.Partition || events[0].For >= 2*time.Second // long enough for an election
}

// draw returns the run of the next seed that is worth its time.
func (s *state) draw(space swarm.Space) swarm.Run {
	for skipped := 0; ; skipped++ {
		for slices.Contains(s.opening, s.Seed+uint64(s.fresh)) {
			s.fresh++
		}
		run := space.Draw(s.Seed + uint64(s.fresh))
		// A run with all faults of a finding would probably show that finding again, and hide others.
		if s.fresh++; skipped == space.Round() || !slices.ContainsFunc(s.summary.Findings, func(f *Finding) bool { return f.crowdsOut(run.Schedule, space.Workloads) }) {
			return run
		}
	}
}
