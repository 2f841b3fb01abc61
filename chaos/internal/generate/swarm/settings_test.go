package swarm

import (
	"strings"
	"testing"
)

func TestRunsHaveEachCombinationOfAlternativesWithAtMostOneOfAGroup(t *testing.T) {
	s := Subject{Alternatives: [][]string{{"--a=1", "--a=2"}, {"B=1"}}}
	drawn := map[string]bool{}
	for seed := range uint64(100) {
		drawn[strings.Join(s.drawSettings(seed), " ")] = true
	}
	for _, want := range []string{"", "--a=1", "--a=2", "B=1", "--a=1 B=1", "--a=2 B=1"} {
		if !drawn[want] {
			t.Errorf("no seed below 100 draws %q", want)
		}
		delete(drawn, want)
	}
	if len(drawn) > 0 {
		t.Errorf("the seeds also draw %v", drawn)
	}
}
