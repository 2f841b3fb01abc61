package fault

import (
	"strings"
	"testing"
)

func TestATransferThatEndsWithoutALeaderNamesNoSuccessor(t *testing.T) {
	alive := Observations{Before: probes(running), During: probes(running), After: probes(running)}
	e := evidenceOf(Fault{Kind: Transfer, Target: Leader}, &transfer{}, alive)
	if e.Outcome == Verified || !strings.Contains(e.Says, "no leader is known after the transfer") || strings.Contains(e.Says, "in term") {
		t.Errorf("the evidence is %+v, want it to say only that no leader is known", e)
	}
}
