package judge

import (
	"cmp"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/logs"
	"raftlab/harness"
	"raftlab/internal/harness/monitoring"
)

// leaderlessWithout judges a run of three nodes that has no leader from 10 s on. Some nodes have then ended by themselves.
func leaderlessWithout(t *testing.T, dead ...string) verdict.Result {
	r, ops := lively()
	r.Faults = nil
	r.Observed.Leaderless[0].To = 45 * time.Second
	silence(r, ops)

	r.History.Operations = ops
	r.Nodes = five[:3]
	r.TryAll = []int{1}
	r.Bounds = record.Bounds{}.Or(3, harness.Pace{})
	r.Healed = &record.Healed{}
	r.NodeLogs = []record.NodeLog{{Node: "n3", Text: "KeyError: 'gone'\n"}}
	r.Samples = map[string][]monitoring.Sample{}

	for _, node := range dead {
		r.Healed.Nodes = append(r.Healed.Nodes, record.Survivor{Node: node, Process: harness.Probe{State: harness.Exited, Exit: 1}})
		r.NodeLogs = append(r.NodeLogs, record.NodeLog{Node: node, Text: "started\ncannot read the journal\n"})
		r.Samples[node] = []monitoring.Sample{{At: 10 * time.Second, Status: &harness.Status{}}}
	}
	return Run(t.Context(), r)
}

func TestTheVerdictQuotesTheLastLineOfADeadNode(t *testing.T) {
	r := leaderlessWithout(t, "n1")
	if r.Verdict != verdict.Fail || !strings.Contains(r.Reason, "cannot read the journal") {
		t.Errorf("got %s: %s", r.Verdict, r.Reason)
	}
}

func TestDeadNodesAreNoMajority(t *testing.T) {
	minority := verdictOf(leaderlessWithout(t, "n1"), checklist.Availability)
	majority := verdictOf(leaderlessWithout(t, "n1", "n2"), checklist.Availability)
	if minority.Verdict != verdict.Fail || majority.Verdict == verdict.Fail {
		t.Errorf("one dead node gives %+v, and two give %+v; want only the first to fail", minority, majority)
	}
}

func TestAnExceptionStandsBesideAFailureAndFailsNoCheck(t *testing.T) {
	r := leaderlessWithout(t)
	if !strings.Contains(r.Text(), "n3: KeyError: 'gone'") || verdictOf(r, checklist.Panics).Verdict != verdict.Pass {
		t.Error(r.Text())
	}
}

func TestARecordedCrashFailsAlthoughItsNodeRunsAgain(t *testing.T) {
	r := record.Record{Healed: &record.Healed{Nodes: []record.Survivor{{Node: "n1", Process: harness.Probe{State: harness.Running}}}}}
	r.Ends = &exits.Record{Exits: []exits.Exit{{Node: "n1", At: time.Second, Code: 1, Line: "no entry"}}}

	got := Run(t.Context(), r)
	want := []logs.Exit{{Node: "n1", At: time.Second, Code: 1, Line: "no entry"}}
	if verdictOf(got, checklist.Healed).Verdict != verdict.Fail || !reflect.DeepEqual(got.Exits, want) {
		t.Errorf("got %+v and %+v", verdictOf(got, checklist.Healed), got.Exits)
	}
}

func TestARunThatMayHaveMissedAnExitDoesNotPass(t *testing.T) {
	r := record.Record{Healed: &record.Healed{}, Ends: &exits.Record{Incomplete: "the stream has ended"}}
	got := verdictOf(Run(t.Context(), r), checklist.Healed)
	if got.Verdict != verdict.Unknown {
		t.Errorf("got %+v", got)
	}
}

func TestAStackFailsUnlessANodeHasEndedWithItOnPurpose(t *testing.T) {
	const stack = "\ngoroutine 20 [running, synctest bubble 1]:\nmain.work()\n\t/src/main.go:7 +0x5e\n"
	diskError := []fault.Record{{Fault: fault.Fault{Kind: fault.DiskError}, Nodes: []string{"n1"}}}

	for _, c := range []struct {
		log  string
		exit exits.Verdict
		want verdict.Verdict
	}{
		{"recovered from a nil map" + stack, exits.Injected, verdict.Fail},
		{"recovered from a nil map" + stack + "the disk has stalled\n", exits.Excused, verdict.Fail},
		{"the disk has stalled" + stack, exits.Excused, verdict.Pass},
		{"fatal: sync: input/output error" + stack, "", verdict.Pass},
		{"panic: sync: Input/output error\n" + stack, exits.Excused, verdict.Pass},
		{"panic: index out of range\n" + stack, exits.Excused, verdict.Fail},
		{"panic: isolated\n" + stack, exits.Declared, verdict.Pass},
	} {
		dir := t.TempDir()
		err := os.CopyFS(dir, fstest.MapFS{"nodes/n1/log": {Data: []byte(c.log)}})
		if err != nil {
			t.Fatal(err)
		}

		end := exits.Exit{Node: "n1", At: time.Second, Code: 1}
		end.Line, end.Reports = logs.LastWords(c.log)
		ends := &exits.Record{Exits: []exits.Exit{end}}
		switch c.exit {
		case exits.Injected:
			ends.Exits[0].Code = 137
			ends.Causes = []exits.Cause{{Kind: exits.Kill, Node: "n1", To: time.Minute}}
		case exits.Excused:
			ends.Causes = []exits.Cause{{Kind: exits.DiskError, Node: "n1", To: time.Minute}}
		case exits.Declared:
			ends.Deliberate = regexp.MustCompile("isolated")
		}
		if judged := ends.Judge()[0].Verdict; judged != cmp.Or(c.exit, exits.Crashed) {
			t.Fatalf("%q: the exit is %s, want %s", c.log, judged, c.exit)
		}

		got := panicsIn(dir, record.Record{Faults: diskError, Logged: five[:1], Ends: ends})
		if got.Verdict != c.want {
			t.Errorf("%q, %s: got %+v", c.log, c.exit, got)
		}
	}
}

func TestEachLastLineOfAnExcusedExitIsShownWithOneKindForEachReason(t *testing.T) {
	r := record.Record{Ends: &exits.Record{Causes: []exits.Cause{{Kind: exits.NoRoom, To: time.Minute}}}}
	for _, line := range []string{"write log: no space left on device", "open state: no space left on device", "wrong offset"} {
		r.Ends.Exits = append(r.Ends.Exits, exits.Exit{Node: "n1", At: time.Second, Code: 1, Line: line})
	}

	result := Run(t.Context(), r)
	got := result.Warnings
	kinds := result.WarningKinds
	if len(got) != 3 || kinds[got[0]] != kinds[got[1]] || kinds[got[1]] == kinds[got[2]] {
		t.Errorf("got %q, of the kinds %q", got, kinds)
	}
}

func TestTwoCrashesOfANodeWithoutAWordDifferByTheirCodes(t *testing.T) {
	r := record.Record{Healed: &record.Healed{}}
	r.Ends = &exits.Record{Exits: []exits.Exit{{Node: "n1", At: time.Second, Code: 1}, {Node: "n1", At: time.Minute, Code: 139}}}

	if got := Run(t.Context(), r).Exits; len(got) != 2 {
		t.Errorf("got %+v", got)
	}
}
