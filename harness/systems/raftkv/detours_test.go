package raftkv

import (
	"strings"
	"testing"
)

func TestAClientMustNotKeepTryingASilentNodeFirst(t *testing.T) {
	// Each word has the nodes that one call has tried. Only n2 replies.
	for calls, allowed := range map[string]bool{
		"n1,n2 n1,n2 n1,n2 n1,n2":    false,
		"n1,n2 n2 n2 n2 n2":          true,
		"n1,n2 n1,n2 n2 n1,n2 n1,n2": true,
		"n1,n2 n3,n2 n1,n2 n3,n2":    true,
		"n1 n1 n1 n1":                true,
	} {
		var d detours
		violations := ""
		for call := range strings.FieldsSeq(calls) {
			for node := range strings.SplitSeq(call, ",") {
				d.try(node)
			}
			isServed := strings.HasSuffix(call, "n2")
			if isServed {
				d.hear("n2")
			}
			violations += d.endCall(isServed)
		}
		if (violations == "") != allowed {
			t.Errorf("the calls %s have the violations %q", calls, violations)
		}
	}
}
