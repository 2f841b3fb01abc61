package judge

import (
	"testing"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/observe/exits"
)

// crashCase is the run of a saved schedule in which the service api has failed, and one check is known.
type crashCase struct {
	known    string
	troubles []application.Trouble
	exits    []exits.Exit
	want     verdict.Verdict
}

var (
	segfault   = application.Trouble{Service: "api", Container: "api", Symptom: application.Crashes, Crash: "SIGSEGV"}
	wrongIndex = application.Trouble{Service: "api", Container: "api", Symptom: application.Crashes, Crash: "index out of range (in main.buy)"}

	segfaultExit = exits.Exit{Node: "api", At: time.Second, Code: 139, Crash: "SIGSEGV"}
	abortExit    = exits.Exit{Node: "api", At: time.Second, Code: 134, Line: "double free"}
)

func checkCrashCases(t *testing.T, cases map[string]crashCase) {
	t.Helper()
	for name, c := range cases {
		r := recovered()
		r.Application.Regression = application.Regression{Check: "db works again", Known: []string{c.known}}
		r.Application.Recoveries[0].Troubles = c.troubles
		r.Ends = &exits.Record{Services: c.exits}

		if got := Run(t.Context(), r); got.Verdict != c.want {
			t.Errorf("%s: got %s, want %s: %s", name, got.Verdict, c.want, got.Reason)
		}
	}
}

func TestAKnownCrashAcceptsOnlyItself(t *testing.T) {
	known := segfault.Check()
	checkCrashCases(t, map[string]crashCase{
		"the crash":     {known, []application.Trouble{segfault}, []exits.Exit{segfaultExit}, verdict.Pass},
		"another crash": {known, []application.Trouble{segfault, wrongIndex}, []exits.Exit{segfaultExit}, verdict.Fail},
		"another exit":  {known, []application.Trouble{segfault}, []exits.Exit{segfaultExit, abortExit}, verdict.Unknown},
	})
}

func TestAStoredCrashWithoutANameIsAcceptedAsBefore(t *testing.T) {
	stored := application.Trouble{Service: "api", Container: "api", Symptom: application.Crashes}
	checkCrashCases(t, map[string]crashCase{
		"known":   {"api works again", []application.Trouble{stored}, nil, verdict.Pass},
		"unknown": {"", []application.Trouble{stored}, nil, verdict.Fail},
	})
}

func TestTheSavedScheduleOfACrashPassesAfterItsFix(t *testing.T) {
	for check, want := range map[string]verdict.Verdict{segfault.Check(): verdict.Pass, "renamed does not crash with SIGSEGV": verdict.Unknown} {
		r := recovered()
		r.Application.Regression.Check = check
		if got := Run(t.Context(), r); got.Verdict != want {
			t.Errorf("%s: got %s, want %s: %s", check, got.Verdict, want, got.Reason)
		}
	}
}

func TestAKnownFailureToRecoverAcceptsNoCrashAndNoExit(t *testing.T) {
	const known = "api works again"
	down := application.Trouble{Service: "api", Container: "api", Symptom: application.Down}
	checkCrashCases(t, map[string]crashCase{
		"the failure": {known, []application.Trouble{down}, nil, verdict.Pass},
		"a crash":     {known, []application.Trouble{down, segfault}, []exits.Exit{segfaultExit}, verdict.Fail},
		"an exit":     {known, []application.Trouble{down}, []exits.Exit{abortExit}, verdict.Unknown},
	})
}
