package schedule

import (
	"strings"
	"testing"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/chain"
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
