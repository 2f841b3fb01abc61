package chain

import (
	"slices"
	"strings"
	"testing"

	"raftlab/harness"
)

func TestAWrongStepIsRefusedWithItsCause(t *testing.T) {
	for plan, want := range map[string]string{
		"cut:b+from=n1":    "no parameters",
		"cut:n1":           `"n1" is not allowed`,
		"cut:all":          "for one node",
		"start:b":          "start:new",
		"throttle:b":       "throttle:all",
		"fail:b":           "a number from 1",
		"kill:b@vote":      "a number from 1",
		"kill:b@vote-0":    "a number from 1",
		"kill:b@lunch-1":   `"lunch" is not allowed`,
		"hang:b@receive-1": "cannot wait for the moment receive",
		"remove:b@z":       `"z" is not allowed`,
	} {
		if _, err := Parse(plan); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got the error %v, want %q", plan, err, want)
		}
	}
}

func TestAPlanShrinksByEachOfItsSteps(t *testing.T) {
	plan, err := Parse("cut:b,kill:b@catch-up-2,need:b")
	if err != nil {
		t.Fatal(err)
	}

	var got []string
	for _, smaller := range plan.Smaller() {
		got = append(got, smaller.String())
	}
	want := []string{"cut:b,kill:b@catch-up-2", "cut:b,need:b", "kill:b@catch-up-2,need:b"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestANodeThatNeverAnsweredIsInNoState(t *testing.T) {
	leader := harness.Status{Role: "leader", Term: 3, Applied: 50, Snapshot: 40}
	for _, state := range []Word{Behind, FarBehind, OlderTerm} {
		if holds(state, harness.Status{}, leader) || !holds(state, harness.Status{Role: "follower"}, leader) {
			t.Errorf("%s must hold only for the node that has answered", state)
		}
	}
}
