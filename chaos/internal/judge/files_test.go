package judge

import (
	"strings"
	"testing"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
)

func TestAPanicIsABugAlsoWithDamagedFiles(t *testing.T) {
	faults := hitting(fault.BitFlip, "n1")
	faults[0].Refusals = []fault.Refusal{{Node: "n1"}}
	if bugIn(t, "panic: index out of range\n", "n1", faults) == "" {
		t.Error("the panic is excused")
	}
}

func TestOnlyAPanicThatNamesTheErrorOfAFailingDiskIsNoBug(t *testing.T) {
	const stack = "\n\ngoroutine 7 [running]:\nmain.save()\n"
	const stop, other = "panic: save the term: input/output error", "panic: index out of range"
	faults := []fault.Record{{Fault: fault.Fault{Kind: fault.DiskError}, Nodes: []string{"n1"}}}
	for _, c := range []struct{ node, log, bug string }{{"n1", stop + stack, ""}, {"n1", stop + stack + other + stack, other}, {"n2", stop + stack, stop},
		{"n1", stop + " [recovered]\n\t" + stop + stack, ""}, {"n1", "panic: no space left on device" + stack, "panic: no space left on device"},
		{"n1", `{"level":"panic","msg":"save","error":"input/output error"}` + "\npanic: save" + stack, ""},
		{"n1", `{"level":"warn","msg":"save","error":"input/output error"}` + "\n" + other + stack, other}} {
		if got := bugIn(t, c.log, c.node, faults); got != c.bug {
			t.Errorf("the log %q of %s reports the bug %q, want %q", c.log, c.node, got, c.bug)
		}
	}
}

func TestAPanicForAFailingDiskMayBeLoggedAgainBeforeItEndsTheProcess(t *testing.T) {
	const (
		cause   = `{"level":"panic","msg":"save","error":"input/output error"}` + "\n"
		again   = `{"level":"panic","msg":"job failed","panic":"save"}` + "\n"
		other   = `{"level":"info","msg":"work"}` + "\n"
		printed = "panic: save [recovered]\n\tpanic: job failed\n\ngoroutine 7 [running]:\n"
	)
	faults := []fault.Record{{Fault: fault.Fault{Kind: fault.DiskError}, Nodes: []string{"n1"}}}
	for log, bug := range map[string]bool{
		cause + again + printed:                    false,
		cause + other + again + printed:            false,
		cause + other + "panic: nil map\n":         true,
		again + printed:                            true,
		cause + strings.Repeat(other, 5) + printed: true, // the node has gone on
	} {
		if got := bugIn(t, log, "n1", faults) != ""; got != bug {
			t.Errorf("the log %q reports a bug: %v, want %v", log, got, bug)
		}
	}
}

func TestANodeMayPanicWithEitherErrorOfOneFailedCall(t *testing.T) {
	faults := []fault.Record{{Fault: fault.Fault{Kind: fault.DiskError}, Nodes: []string{"n1"}, Place: chain.Place{Word: chain.Fail}}}

	for cause, bug := range map[string]bool{"input/output error": false, "no space left on device": false, "nil map": true} {
		log := "panic: mkdir: " + cause + "\n\ngoroutine 7 [running]:\n"
		if got := bugIn(t, log, "n1", faults) != ""; got != bug {
			t.Errorf("the log %q reports a bug: %v, want %v", log, got, bug)
		}
	}
}
