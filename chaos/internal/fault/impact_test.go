package fault

import (
	"testing"

	"raftlab/internal/harness/control"
)

func TestElectableNeedsANodeThatCanHaveAllEntries(t *testing.T) {
	members := []string{"n1", "n2", "n3", "n4", "n5"}
	cut := func(f, target string) Effect {
		parsed, err := ParseFault(f)
		if err != nil {
			t.Fatal(err)
		}
		return parsed.effect([]string{target}, members, nil)
	}
	ring, star := cut("ring all", "n1"), cut("bridge n3 parts=9", "n3")
	for name, c := range map[string]struct {
		effect Effect
		want   bool
	}{
		"a majority is connected":                                   {cut("partition n1", "n1"), true},
		"each node reaches a majority":                              {ring, true},
		"one node reaches a majority, and the leader reaches it":    {star, true},
		"one node reaches a majority, but the leader is down":       {star.And(Effect{Down: []string{"n1"}}), false},
		"a ring with a leader that cannot send":                     {ring.And(cut("one-way n1", "n1")), false},
		"no node reaches a majority":                                {Effect{Down: []string{"n1", "n2", "n3"}}, false},
		"a follower is cut off, and another link of the leader too": {cut("partition n5", "n5").And(Effect{Cut: []control.Link{{From: "n1", To: "n4"}}}), true},
	} {
		if got := c.effect.Electable("n1", members); got != c.want {
			t.Errorf("%s: Electable is %v, want %v: %+v", name, got, c.want, c.effect.Cut)
		}
	}
}
