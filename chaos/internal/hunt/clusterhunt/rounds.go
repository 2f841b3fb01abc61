package clusterhunt

import (
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/generate/rounds"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/summary"
)

// generating makes the runs with generated rounds. The caller of each method holds the lock.
type generating struct {
	*hunt.State
	generator *rounds.Generator     // nil if no round fits
	running   map[uint64]rounds.Run // by seed
	begun     int
}

func newGenerating(s *hunt.State) *generating {
	g := &generating{State: s, running: map[uint64]rounds.Run{}}
	g.generator = s.Space.Rounds(s.Shard.HasName, g.earlierPairs())
	if g.generator != nil {
		s.Summary.Rounds = g.generator.Coverage()
	}
	return g
}

// earlierPairs returns those that the last hunt of this system and shard has reached or inherited.
func (g *generating) earlierPairs() []string {
	last := lastHuntWith(g.State, func(last summary.Summary) bool { return last.Rounds != nil })
	if last.Rounds == nil {
		return nil
	}
	return last.Rounds.Done()
}

func (g *generating) next() swarm.Run {
	seed := swarm.RoundsSeed(g.Seed+g.Shard.FirstSeed(), g.begun)
	g.begun++

	run, drawn := g.Space.RoundsRun(g.generator, seed)
	g.running[seed] = drawn
	g.Summary.Expect(run.Schedule.Planned()...)
	return run
}

// add takes in a run that next has returned, and reports whether one of its rounds was judged.
func (g *generating) add(o *hunt.Outcome) bool {
	drawn := g.running[o.Run.Seed]
	delete(g.running, o.Run.Seed)

	before := g.Summary.Rounds.Rounds
	g.generator.Add(drawn, recordsOf(drawn, o))
	g.Summary.Rounds = g.generator.Coverage()
	return g.Summary.Rounds.Rounds > before
}

// recordsOf returns the record of each round that was executed and judged, and nil for the others.
func recordsOf(drawn rounds.Run, o *hunt.Outcome) []*chain.Record {
	records := make([]*chain.Record, len(drawn.Rounds))
	for _, f := range o.Faults {
		wasExecuted := f.Evidence.Outcome == fault.Verified || f.Evidence.Outcome == fault.Unmet
		if wasExecuted && o.Judged() && o.Recovered() && f.Number <= len(records) {
			records[f.Number-1] = f.Chain
		}
	}
	return records
}
