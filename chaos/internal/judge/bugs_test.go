package judge

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/crashes"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/logs"
	"raftlab/linearizability"
)

func TestReportsOfBugsHaveOneKindForEachMessage(t *testing.T) {
	const first = "10:00:01 http: panic serving 10.0.0.1:4711: no key k7\ngoroutine 7 [running]:\n"
	const later = "10:00:09 http: panic serving 10.0.0.2:4999: no key k9\npanic: index out of range [5]\nWARNING: DATA RACE\n"
	bugs := Run(t.Context(), record.Record{NodeLogs: []record.NodeLog{{Node: "n1", Text: first}, {Node: "n2", Text: later}}}).Bugs
	var kinds []string
	for _, b := range bugs {
		kinds = append(kinds, b.Kind)
	}
	want := []string{"panic serving no key", "panic index out of range", "WARNING DATA RACE"}
	if !slices.Equal(kinds, want) || bugs[1].Node != "n2" || bugs[1].Line != "panic: index out of range [5]" {
		t.Errorf("got %q, want the kinds %q", bugs, want)
	}
}

const rustPanic = "started\nthread 'worker' panicked at src/log.rs:7:5:\nno entry\n"

func TestAPanicOfRustFailsUnlessItNamesAnErrorThatTheLabHasInjectedIntoItsNode(t *testing.T) {
	stop := strings.Replace(rustPanic, "no entry", "sync: Input/output error (os error 5)", 1)
	for _, c := range []struct {
		log, broken string
		fails       bool
	}{{stop, "n1", false}, {stop, "n2", true}, {rustPanic, "n1", true}} {
		if got := bugIn(t, c.log, "n1", hitting(fault.DiskError, c.broken)); (got != "") != c.fails {
			t.Errorf("%q with a disk error at %s: got the bug %q", c.log, c.broken, got)
		}
	}
}

func TestAnExitStandsForItsOwnReportUnlessThatIsOfGo(t *testing.T) {
	for _, c := range []struct {
		log  string
		want int
	}{{rustPanic, 0}, {"panic: no entry\n", 1}, {"AssertionError: other\n" + rustPanic, 1}} {
		r := &record.Record{NodeLogs: []record.NodeLog{{Node: "n1", Text: c.log}}}
		got := crashes.Bugs(r, crashes.Reports(r), []logs.Exit{logs.ExitOf("n1", c.log)})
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
	got := slices.Sorted(maps.Keys(Run(t.Context(), *withHistory(ops)).ServerErrors))
	if want := []string{"bad index", "no metrics for"}; !slices.Equal(got, want) {
		t.Errorf("got the kinds %q, want %q", got, want)
	}
}

func TestALongPathOfAPanicInRustLeavesRoomForItsMessage(t *testing.T) {
	const place = "panicked at crates/kv/src/raft/log/store.rs:7:5: "
	if kind := logs.KindOf(place + "the log has a gap"); kind == logs.KindOf(place+"the term has fallen") {
		t.Errorf("both panics are %q", kind)
	}
}
