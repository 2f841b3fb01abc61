package chain

import "testing"

func TestProgressIsDemandedOnlyFromAMajorityOfEachPossibleConfiguration(t *testing.T) {
	for _, test := range []struct {
		third standing
		group []string
		want  bool
	}{
		{voter, []string{"n1", "n3"}, true},
		{learner, []string{"n1", "n3"}, false},
		{outside, []string{"n1", "n3"}, false},
		{inDoubt, []string{"n1", "n3"}, false},
		{inDoubt, []string{"n1", "n2"}, true},
	} {
		c := Chain{Config: Config{Nodes: []string{"n1", "n2", "n3"}}}
		c.members.changes = map[string]standing{"n3": test.third}
		if c.hasQuorum(test.group) != test.want {
			t.Errorf("%+v: got the opposite", test)
		}
	}
}

func TestLearnersBelongToNoMajority(t *testing.T) {
	c := Chain{Config: Config{Nodes: []string{"n1", "n2", "n3", "n4", "n5"}}}
	c.members = newMembers(c.Nodes, statuses{"n4": {Role: "learner"}, "n5": {Role: "learner"}})

	if !c.hasQuorum([]string{"n1", "n2"}) || c.hasQuorum([]string{"n1", "n4", "n5"}) {
		t.Errorf("the voters are %v", c.voters())
	}
}
