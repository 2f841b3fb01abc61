package summary

import (
	"strings"
	"testing"

	"raftlab/chaos/internal/hunt/huntlist"
	"raftlab/chaos/internal/hunt/known"
)

func TestOnlyAKnownStallSaysThatItMayHideAnotherStall(t *testing.T) {
	for check, want := range map[string]bool{"availability: stuck-follower: cannot apply": true, "linearizable: stale-read": false} {
		limit := limitOf(huntlist.KnownFinding{Finding: known.Finding{Check: check}})
		if strings.Contains(limit, "another stall") != want {
			t.Errorf("the limit of %q is %q", check, limit)
		}
	}
}

func TestALineWithAForeignFrameOrWithoutOneGetsItsReplacement(t *testing.T) {
	const message = "no panic in any log: panic runtime error nil"
	needed := known.Finding{Check: message + " (in main.query)"}

	for old, isReplaced := range map[string]bool{message + " (in sql.DB.conn)": true, message: true, "converged": false} {
		advice := adviceFor(needed, []known.Finding{{Check: old}})
		if strings.Contains(advice, "replace") != isReplaced {
			t.Errorf("%s: got %s", old, advice)
		}
	}
}

func TestAFindingWithCausesIsNotSaidToAcceptTheWholeClass(t *testing.T) {
	for want, causes := range map[string][]string{"the whole class": nil, "without a proven cause": {"unconfirmed-read"}} {
		warning := classWarning(huntlist.KnownFinding{Check: "linearizable: stale-read", Causes: causes})
		if !strings.Contains(warning, want) {
			t.Errorf("with the causes %q, the warning is %q", causes, warning)
		}
	}
}
