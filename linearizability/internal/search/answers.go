package search

// answer is what the model has said about a write in a state.
type answer struct {
	write source
	from  stateID

	ok, isIdle bool
	next       any
	to         stateID
}

// stateID stands for a state that the model has returned. Equal states may have different ones, and none is zero.
type stateID int64

const initialState stateID = -1

// ask applies a write to the state of a configuration.
//
// Many configurations in a row have the same state, and each asks about all open updates, so the search keeps the last answer for each.
// With overwrites it asks much less, and keeps none.
func (s *search) ask(c *config, write source) answer {
	var kept *answer
	switch {
	case s.hasOverwrites:
		ok, next := s.step(c.state, write)
		_, kind := s.describe(write)
		matters := write < 0 && kind == Update // only then does try look at isIdle
		return answer{ok: ok, next: next, isIdle: ok && matters && s.AreInterchangeable(c.state, next)}
	case write < 0:
		kept = &s.answers[^write]
	default:
		kept = &s.answers[len(s.pools)+int(s.ops[write].slot)]
	}
	if kept.write == write && kept.from == c.stateID {
		return *kept
	}

	ok, next := s.step(c.state, write)
	*kept = answer{write: write, from: c.stateID, ok: ok, isIdle: ok && s.AreInterchangeable(c.state, next), next: next, to: stateID(s.steps)}
	return *kept
}

func (s *search) step(state any, op source) (bool, any) {
	s.steps++
	index, _ := s.describe(op)
	return s.Step(state, index)
}
