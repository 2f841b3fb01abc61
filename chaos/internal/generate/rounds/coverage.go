package rounds

import (
	"cmp"
	"fmt"
	"slices"

	"raftlab/chaos/internal/humanize"
	"raftlab/internal/sets"
)

// Coverage is what the rounds of a hunt have reached with evidence.
type Coverage struct {
	Rounds  int      `json:"executed"`
	Pairs   int      `json:"feasible_pairs"` // of all shards
	Reached []string `json:"reached_pairs,omitempty"`
	Earlier []string `json:"earlier_pairs,omitempty"`  // that only earlier hunts have reached
	Missing []string `json:"missing_values,omitempty"` // that fit the cluster, but that no round has reached
	// AtLeast is the number of reached pairs of a shard whose summary had no room for their names.
	AtLeast int `json:"reached_at_least,omitempty"`
}

// Join returns the coverage of two shards. Either may be nil.
func (c *Coverage) Join(other *Coverage) *Coverage {
	if c == nil || other == nil {
		return cmp.Or(c, other)
	}

	reached := sets.Union(c.Reached, other.Reached)
	return &Coverage{
		Rounds: c.Rounds + other.Rounds, Pairs: max(c.Pairs, other.Pairs), Reached: reached,
		Earlier: sets.Except(sets.Union(c.Earlier, other.Earlier), reached),
		Missing: sets.Intersect(c.Missing, other.Missing), AtLeast: max(c.AtLeast, other.AtLeast),
	}
}

// Done returns the pairs at which the next hunt need not aim.
func (c *Coverage) Done() []string { return slices.Concat(c.Reached, c.Earlier) }

// WithoutNames returns a coverage that needs little room.
func (c *Coverage) WithoutNames() *Coverage {
	return &Coverage{Rounds: c.Rounds, Pairs: c.Pairs, AtLeast: max(c.AtLeast, len(c.Reached))}
}

func (c *Coverage) String() string {
	reached := humanize.Thousands(max(c.AtLeast, len(c.Reached)))
	if c.AtLeast > 0 {
		reached = "at least " + reached
	}

	text := fmt.Sprintf("%s reached %s of %s of situations", humanize.Count(c.Rounds, "attempt"), reached, humanize.Count(c.Pairs, "pair"))
	if len(c.Earlier) > 0 {
		text += fmt.Sprintf("; earlier hunts reached %s more", humanize.Thousands(len(c.Earlier)))
	}
	return text
}
