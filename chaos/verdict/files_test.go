package verdict

import (
	"testing"

	"raftlab/chaos/fault"
)

func TestOnlyAPanicWithWhichANodeRefusesDamagedFilesIsNoBug(t *testing.T) {
	const refusal = "panic: bad checksum\n"
	faults := []fault.Record{{Refusals: []fault.Refusal{{Node: "n1", LogTo: len(refusal)}}}}
	for _, c := range []struct{ node, log, bug string }{{"n1", refusal, ""}, {"n1", refusal + "panic: later\n", "panic: later"}, {"n2", refusal, "panic: bad checksum"}} {
		if got := fault.ReportsBug.Find(withoutRefusals([]byte(c.log), c.node, faults)); string(got) != c.bug {
			t.Errorf("the log %q of %s reports the bug %q, want %q", c.log, c.node, got, c.bug)
		}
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
		if got := fault.ReportsBug.Find(withoutRefusals([]byte(c.log), c.node, faults)); string(got) != c.bug {
			t.Errorf("the log %q of %s reports the bug %q, want %q", c.log, c.node, got, c.bug)
		}
	}
}
