package clusterhunt

import (
	"raftlab/chaos/internal/generate/rounds"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/summary"
)

// sweeping makes the runs that try the disk calls of the store. The caller of each method holds the lock.
type sweeping struct {
	*hunt.State
	sweep   *rounds.Sweep         // nil if no fault can wait for a disk call
	running map[uint64]rounds.Run // by seed
	begun   int
}

func newSweeping(s *hunt.State) *sweeping {
	last := lastHuntWith(s, func(last summary.Summary) bool { return last.Disk != nil })
	sweep := s.Space.Sweep(s.Shard.HasName, last.Disk)
	if sweep != nil {
		s.Summary.Disk = sweep.Coverage()
	}
	return &sweeping{State: s, sweep: sweep, running: map[uint64]rounds.Run{}}
}

func (s *sweeping) next() swarm.Run {
	seed := swarm.SweepSeed(s.Seed+s.Shard.FirstSeed(), s.begun)
	s.begun++

	run, drawn := s.Space.SweepRun(s.sweep, seed)
	s.running[seed] = drawn
	s.Summary.Expect(run.Schedule.Planned()...)
	return run
}

// trialsForSwept ends the large share of a store that has very many calls. They take one or two CPU minutes.
const trialsForSwept = 360

// add takes in a run that next has returned, and reports whether one of its trials was judged. A store in memory leaves its
// share to the other runs.
func (s *sweeping) add(o *hunt.Outcome) bool {
	drawn := s.running[o.Run.Seed]
	delete(s.running, o.Run.Seed)

	before := s.Summary.Disk.Trials
	s.sweep.Add(drawn, recordsOf(drawn, o))
	s.Summary.Disk = s.sweep.Coverage()
	s.Space.Swept = s.sweep.IsThrough() || s.Summary.Disk.Trials >= trialsForSwept
	return s.Summary.Disk.Trials > before && s.Summary.Disk.Calls > 0
}
