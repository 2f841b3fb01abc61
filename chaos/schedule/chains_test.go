package schedule

import (
	"context"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
)

func TestACutChainEndsWithTheRoundOfTheFailure(t *testing.T) {
	s, err := ParseSchedule(strings.NewReader("at 0s chain all rounds=3 for 100ms\nend 1s"))
	if err != nil {
		t.Fatal(err)
	}
	rounds := []chain.Round{{From: time.Second}, {From: 3 * time.Second}, {From: 5 * time.Second}}
	executed := fault.Record{Number: 1, To: 7 * time.Second, Chain: &chain.Record{Rounds: rounds}}

	cut := s.Cut([]fault.Record{executed}, 0, 4*time.Second)
	if cut.Events[0].Fault.Value("rounds") != 2 || s.Events[0].Fault.Value("rounds") != 3 {
		t.Errorf("got %s from %s, want two of three rounds", cut.Events[0], s.Events[0])
	}
}

func TestARoundThatFailsOnlySometimesShrinksToItsFewestSteps(t *testing.T) {
	s, err := ParseSchedule(strings.NewReader(`
		at 100ms chain all plan=kill:b,need:b for 100ms
		at 200ms chain all plan=fast:b,cut:b,write:leader,transfer:b,need:b for 100ms
		end 500ms`))
	if err != nil {
		t.Fatal(err)
	}

	shrinker := Shrinker{Tries: 1, Rate: 1, Quick: true, Try: func(_ context.Context, c Candidate) (bool, error) {
		last := c.Schedule.Events[len(c.Schedule.Events)-1].Fault
		isLucky := c.Schedule.String() == s.String() || last.Value("rounds") > 1
		return isLucky && strings.Contains(last.Word("plan"), "cut:b") && strings.Contains(last.Word("plan"), "transfer:b"), nil
	}}
	smallest, err := shrinker.Shrink(t.Context(), Candidate{Schedule: s})
	if events := smallest.Schedule.Events; err != nil || len(events) != 1 || events[0].Fault.Word("plan") != "cut:b,transfer:b" {
		t.Errorf("got %v, %s", err, smallest.Schedule)
	}
}
