package inject

import (
	"context"
	"strings"
	"testing"

	"raftlab/chaos/schedule"
)

type countedStarts int

func (n *countedStarts) StartAgents(context.Context) { *n++ }

func TestAgentsAreRenewedOnlyForAFaultThatWillUseThem(t *testing.T) {
	for lines, want := range map[string]countedStarts{
		"at 1s partition n1 for 1s":                        1,
		"at 1s pause n1 for 1s\nat 3s delay n1 for 1s":     1,
		"at 1s kill all for 1s\nat 3s partition n1 for 1s": 0,
		"at 1s pause n1 for 1s":                            0,
	} {
		s, err := schedule.ParseSchedule(strings.NewReader(lines + "\nend 5s"))
		if err != nil {
			t.Fatal(err)
		}
		var later []*Scheduled
		for _, event := range s.Events {
			later = append(later, &Scheduled{Event: event})
		}

		var got countedStarts
		a := Agents{starter: &got}
		a.renewFor(later)
		a.starting.Wait()

		if got != want {
			t.Errorf("before %q, the agents were started %d times, want %d", lines, got, want)
		}
	}
}
