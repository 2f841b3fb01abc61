package swarm

import "raftlab/chaos/schedule"

// settingsStream is a stream of schedule.Random of its own, so that a new alternative does not change the faults of a seed.
const settingsStream = 2000

// drawSettings returns the settings of a run. One run in four has the defaults, which users run. In the others, each group keeps its
// default one time in three, because one small limit can keep a node from reaching another.
func (s *Subject) drawSettings(seed uint64) (settings []string) {
	r := schedule.Random(seed, settingsStream)
	if oneIn(r, 4) {
		return nil
	}

	for _, group := range s.Alternatives {
		if !oneIn(r, 3) {
			settings = append(settings, pick(r, group))
		}
	}
	return settings
}
