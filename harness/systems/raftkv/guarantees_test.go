package raftkv

import (
	"strings"
	"testing"
	"time"

	"raftlab/harness"
)

func TestNoFlagSwitchesTheGuaranteesOff(t *testing.T) {
	for args, want := range map[string]time.Duration{
		"":                                      4 * time.Second,
		"--memory 64MiB --lab-limits backlog=1": 4 * time.Second,
		"--election 5s":                         40 * time.Second,
		"--election 5s -election=1s":            8 * time.Second,
	} {
		system := New(Options{Args: strings.Fields(args)})
		node := harness.Node{Name: "n1", Address: "n1:8000"}
		system.Spec(node, []harness.Node{node})

		if got := system.Guarantees(); got == nil || got.ServesWithin != want {
			t.Errorf("with the flags %q, the guarantees are %+v, want service within %v", args, got, want)
		}
		system.Close()
	}
}
