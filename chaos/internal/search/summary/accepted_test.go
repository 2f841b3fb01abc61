package summary

import (
	"strings"
	"testing"

	"raftlab/chaos/internal/search/known"
)

func TestOnlyAKnownStallSaysThatItMayHideAnotherStall(t *testing.T) {
	for check, want := range map[string]bool{"availability: stuck-follower: cannot apply": true, "linearizable: stale-read": false} {
		limit := KnownFinding{Finding: known.Finding{Check: check}}.limit()
		if strings.Contains(limit, "another stall") != want {
			t.Errorf("the limit of %q is %q", check, limit)
		}
	}
}
