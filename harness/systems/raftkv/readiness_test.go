package raftkv

import (
	"testing"
	"time"

	"raftlab/internal/history/calls"
)

func TestANodeMayStayReadyOnlyBrieflyWhileItGivesUpOnEachRequest(t *testing.T) {
	// Each letter is one second: the node gives up while it is ready, serves a request, or gets none.
	for seconds, want := range map[string]bool{"gggggggggg": true, "gggggggg": false, "gggggsggggg": false, "g.........g": false} {
		var r readiness
		broken := false
		for i, letter := range seconds {
			if letter != '.' {
				broken = broken || r.note(service{"n1", calls.Update}, letter == 'g', time.Unix(int64(i), 0))
			}
		}
		if broken != want {
			t.Errorf("%s counts as a broken promise: %t", seconds, broken)
		}
	}
}
