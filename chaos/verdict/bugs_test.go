package verdict

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/explain/diagnosis"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/observe/panics"
	"raftlab/linearizability"
)

func TestReportsOfBugsHaveOneKindForEachMessage(t *testing.T) {
	const first = "10:00:01 http: panic serving 10.0.0.1:4711: no key k7\ngoroutine 7 [running]:\n"
	const later = "10:00:09 http: panic serving 10.0.0.2:4999: no key k9\npanic: index out of range [5]\nWARNING: DATA RACE\n"
	bugs := bugsOf([]NodeLog{
		{Node: "n1", reports: firstOfEachKind(panics.Find(first))},
		{Node: "n2", reports: firstOfEachKind(panics.Find(later))},
	})
	want := []string{"WARNING DATA RACE", "panic index out of range", "panic serving no key"}
	if !slices.Equal(slices.Sorted(maps.Keys(bugs)), want) || bugs[want[1]] != "n2: panic: index out of range [5]" {
		t.Errorf("got %q, want the kinds %q", bugs, want)
	}
}

const rustPanic = "started\nthread 'worker' panicked at src/log.rs:7:5:\nno entry\n"

func TestAPanicOfRustFailsUnlessTheLabHasBrokenTheDiskOfItsNode(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, fstest.MapFS{"nodes/n1/log": {Data: []byte(rustPanic)}}); err != nil {
		t.Fatal(err)
	}

	for broken, want := range map[string]Verdict{"n1": Pass, "n2": Fail} {
		faults := []fault.Record{{Fault: fault.Fault{Kind: fault.DiskError}, Nodes: []string{broken}}}
		j := judgeOfLogs(dir, []string{"n1"}, faults)
		got := checkPanics(j.NodeLogs, "")
		warns := len(j.result.Warnings) > 0
		if got.Verdict != want || warns != (want == Pass) {
			t.Errorf("with a disk error at %s, got %+v", broken, got)
		}
	}
}

// The disk fails from 10 s to 12 s, and the process that has met it ends at 20 s.
func TestADiskErrorExcusesOnlyThePanicsOfTheProcessThatHasMetIt(t *testing.T) {
	faults := []fault.Record{{Fault: fault.Fault{Kind: fault.DiskError}, Nodes: []string{"n1"}, From: 10 * time.Second, To: 12 * time.Second}}
	end := exits.Judged{Exit: exits.Exit{Node: "n1", At: 20 * time.Second}, Verdict: exits.Injected}

	for seconds, want := range map[[2]time.Duration]Verdict{{11, 20}: Pass, {9, 11}: Fail, {11, 21}: Fail} {
		dir := t.TempDir()
		times := fmt.Appendf(nil, "0 %d\n%d %d\n", seconds[0]*time.Second, len(rustPanic), seconds[1]*time.Second)
		err := os.CopyFS(dir, fstest.MapFS{"nodes/n1/log": {Data: []byte(rustPanic + rustPanic)}, "nodes/n1/log-times": {Data: times}})
		if err != nil {
			t.Fatal(err)
		}

		got := checkPanics(judgeOfLogs(dir, []string{"n1"}, faults, end).NodeLogs, "")
		if got.Verdict != want {
			t.Errorf("with panics in the seconds %d, got %+v", seconds, got)
		}
	}
}

func TestEachKindOfExcusedPanicIsAWarning(t *testing.T) {
	other := strings.Replace(rustPanic, "no entry", "wrong offset", 1)
	r := withLog(t, Record{Summary: Summary{Faults: hitting(fault.DiskError, "n1")}}, rustPanic+other+rustPanic)

	got := Judge(t.Context(), r).Warnings
	if len(got) != 2 || !strings.Contains(got[0], "no entry") || !strings.Contains(got[1], "wrong offset") {
		t.Errorf("got %q", got)
	}
}

func TestAnExitStandsForItsOwnReportUnlessThatIsOfGo(t *testing.T) {
	for _, c := range []struct {
		log  string
		want int
	}{{rustPanic, 0}, {"panic: no entry\n", 1}, {"AssertionError: other\n" + rustPanic, 1}} {
		got := bugsOf([]NodeLog{{Node: "n1", reports: firstOfEachKind(panics.Find(c.log))}}, diagnosis.ExitOf("n1", c.log))
		if len(got) != c.want {
			t.Errorf("got %q from %q", got, c.log)
		}
	}
}

func TestServerErrorsHaveOneKindForEachMessage(t *testing.T) {
	ops := make([]linearizability.Operation, 4)
	for i, text := range []string{"no metrics for k7", "timeout", "no metrics for k9", "bad index 5"} {
		ops[i].Bug, ops[i].Error = text != "timeout", text
	}
	got := slices.Sorted(maps.Keys(serverErrorsOf(ops, func(linearizability.Operation) string { return "n1" })))
	if want := []string{"bad index", "no metrics for"}; !slices.Equal(got, want) {
		t.Errorf("got the kinds %q, want %q", got, want)
	}
}
