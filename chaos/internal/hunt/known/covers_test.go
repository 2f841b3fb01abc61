package known

import (
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/observe/panics"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/chaos/internal/record/logs"
)

func failing(check string) (run verdict.Result) {
	run.Verdict = verdict.Fail
	run.Checks = []verdict.Check{{Name: check, Verdict: verdict.Fail}}
	return run
}

// accepts reports whether a file with one finding accepts a run.
func accepts(t *testing.T, version, fields string, run verdict.Result) bool {
	t.Helper()
	read, err := parse([]byte(version + "\nfindings: [{entries: ['*'], " + fields + "}]"))
	if err != nil {
		t.Fatal(err)
	}

	symptoms := failure.Of(run)
	return len(symptoms.Accepted(func(s failure.Symptom) bool { return read[0].Covers(s, run) })) == len(symptoms)
}

var versions = []string{"", "version: 2", "version: 3", "version: 4", "version: 5"}

func TestAFindingThatFitsManyBugsAcceptsOnlyTheErrorsThatItLists(t *testing.T) {
	stall := failing(checklist.Availability)
	stall.Stalls = []liveness.Stall{{Check: checklist.Availability, Symptom: liveness.NoCommit, State: "leader"}}
	stall.Stalls[0].To = 5 * time.Second
	staleRead := failing("linearizable")
	staleRead.Moments = []verdict.Moment{{Check: "linearizable", Kind: string(anomaly.StaleRead), At: 5 * time.Second}}
	exit := failing(checklist.Healed)
	exit.Exits = []logs.Exit{{Node: "n1", Code: 139, At: 5 * time.Second}}

	for check, run := range map[string]verdict.Result{
		"availability: no-commit (leader)": stall, "availability": stall, "linearizable: stale-read": staleRead, "everything healed: exit code 139": exit,
	} {
		for _, version := range versions {
			field := "check: '" + check + "'"
			if !accepts(t, version, field, run) {
				t.Errorf("%s %s: a run without errors is new", version, check)
			}

			noisy := run
			noisy.LoggedErrors = []logs.LoggedError{{Words: "the queue is closed", At: time.Second}, {Words: "a later error", At: time.Minute}}
			for errors, want := range map[string]bool{"[]": false, "[the queue]": false, "[the queue is closed]": true, "['the queue *']": true} {
				if accepts(t, version, field+", errors: "+errors, noisy) != want {
					t.Errorf("%s %s with the errors %s: want %t", version, check, errors, want)
				}
			}
		}
	}
}

func TestAFindingWithAMessageOfTheStoreListsNoErrors(t *testing.T) {
	run := failing(checklist.Availability)
	run.Stalls = []liveness.Stall{{Check: checklist.Availability, Symptom: liveness.NoCommit, State: "leader", Errors: []string{"a"}}}
	run.LoggedErrors = []logs.LoggedError{{Words: "a"}, {Words: "c"}}

	for words, want := range map[string]bool{"a": true, "b": false} {
		if accepts(t, "version: 3", "check: 'availability: no-commit: "+words+"'", run) != want {
			t.Errorf("with the error %s, want %t", words, want)
		}
	}
}

func TestAnOlderLineForACrashAcceptsItOnlyIfItAcceptsNoOtherBug(t *testing.T) {
	const (
		ofRust      = "panicked at src log rs index out of bounds the len is but (in kv::log::entry)"
		ofSanitizer = "SUMMARY AddressSanitizer SEGV log c in log get"
	)

	for _, c := range []struct {
		line, shown string
		want        bool
	}{
		{"panic the log has a gap", "panic the log has a gap (in main.verify)", true},
		{"panic runtime error nil", "panic runtime error nil", true},
		{"panic runtime error nil", "panic runtime error nil (in main.query)", false},
		{"panic runtime error nil (in sql.DB.conn)", "panic runtime error nil (in main.query)", false},
		{"panicked at src log rs index out of (in kv::log::entry)", ofRust, true},
		{"panicked at src log rs index out of", ofRust, false},
		{"panicked at src log rs the log has", "panicked at src log rs the log has a gap", true},
		{"panicked at crates kv src raft log rs", "panicked at crates kv src raft log rs the log has a gap", false},
		{"panicked at crates kv src raft log rs", "panicked at crates kv src raft log rs the log has a gap (in kv::verify)", false},
		{ofSanitizer, ofSanitizer + " (in log_get)", true},
	} {
		run := failing(checklist.Panics)
		kind, function := panics.Unnamed(c.shown)
		run.Bugs = []verdict.Bug{{Kind: kind, Function: function, Node: "n1", Line: "a report"}}
		for _, version := range versions {
			if accepts(t, version, "check: '"+checklist.Panics+": "+c.line+"'", run) != c.want {
				t.Errorf("%s %+v", version, c)
			}
		}
	}
}

func TestAnErrorWithANumberIsRefusedBecauseItCanNeverMatch(t *testing.T) {
	_, err := parse([]byte("findings: [{check: converged, entries: ['*'], errors: ['entry 17 is gone']}]"))
	if err == nil || !strings.Contains(err.Error(), "line 1") {
		t.Errorf("got %v", err)
	}
}

func TestOnlyAnOldFindingForAStaleReadAcceptsAMissedWrite(t *testing.T) {
	run := failing("linearizable")
	run.Moments = []verdict.Moment{{Check: "linearizable", Kind: string(anomaly.MissedWrite), At: time.Second}}

	for kind, inLatest := range map[anomaly.Symptom]bool{
		anomaly.StaleRead: false, anomaly.FollowerRead: false, anomaly.MissedWrite: true, anomaly.LostWrite: true,
	} {
		for _, version := range versions {
			want := inLatest || version != "version: 5"
			if accepts(t, version, "check: 'linearizable: "+string(kind)+"'", run) != want {
				t.Errorf("%s %s: want %t", version, kind, want)
			}
		}
	}
}

func TestWhatAcceptedAMissedWriteAcceptsAStaleReadWithoutARole(t *testing.T) {
	run := failing("linearizable")
	run.Moments = []verdict.Moment{{Check: "linearizable", Kind: string(anomaly.StaleRead), At: time.Second}}

	for kind, want := range map[anomaly.Symptom]bool{
		anomaly.MissedWrite: true, anomaly.FollowerRead: true, anomaly.LostWrite: true, anomaly.Conflict: false,
	} {
		for _, version := range versions {
			if accepts(t, version, "check: 'linearizable: "+string(kind)+"'", run) != want {
				t.Errorf("%s %s: want %t", version, kind, want)
			}
		}
	}
}
