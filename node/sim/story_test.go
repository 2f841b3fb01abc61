package sim

import (
	"regexp"
	"strings"
	"testing"
	"time"
)

func TestTheStoryOfAFailureHasItsElectionsCommitsAndFaults(t *testing.T) {
	plan, err := ParsePlan(smallPlan)
	if err != nil {
		t.Fatal(err)
	}
	plan.Faults = []Fault{
		{At: 500 * time.Millisecond, Kind: Crash, For: 100 * time.Millisecond},
		{At: 700 * time.Millisecond, Kind: Isolate, Who: 2, For: time.Second},
		{At: 750 * time.Millisecond, Kind: Kill, Who: 3, For: time.Second},
	}

	picture := &Picture{}
	w := newWorld(plan, Options{Picture: picture})
	w.begin()
	w.clock.later(800*time.Millisecond, func() { w.fail(lostWrite, "a rule is broken") })
	w.runToEnd()

	story := strings.Join(picture.Story(w.result()), "\n")
	want := `(?s)is elected in term.*has committed up to.*0.500 s  n\d loses power.*restarts.*n2 is isolated for 1s.*` +
		`n3 exits.*violation: a rule is broken$`
	if !regexp.MustCompile(want).MatchString(story) {
		t.Errorf("with the seed %d, the story is:\n%s", plan.Seed, story)
	}
}
