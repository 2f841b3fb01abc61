package judge

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/logs"
)

const (
	pythonBug = "Traceback (most recent call last):\n  File \"a.py\", line 2, in work\nAttributeError: 'NoneType' object has no attribute 'get'\n"
	nodeBug   = "ReferenceError: connection is not defined\n    at work (/app/a.js:1:119)\n"
	refusal   = "Error: connect ECONNREFUSED 10.0.0.2:7000\n    at TCPConnectWrap.afterConnect (node:net:1611:16)\n"
)

// logging returns a run in which the service api has logged a text. Its fault begins after one second.
func logging(log string) record.Record {
	r := recovered()
	r.NodeLogs = []record.NodeLog{{Node: "api", Text: log}}
	r.Ends = &exits.Record{WarmUp: &exits.WarmUp{}}
	return r
}

// exiting lets it also exit during the fault.
func exiting(log string, code int) record.Record {
	r := logging(log)
	e := exits.Exit{Node: "api", At: 1500 * time.Millisecond, Code: code}
	e.Line, e.Reports = logs.LastWords(log)
	r.Ends.Services = []exits.Exit{e}
	return r
}

// printedFor returns the value of `exits` that a run asks for.
func printedFor(t *testing.T, r record.Record) *regexp.Regexp {
	t.Helper()
	got := Run(t.Context(), r)
	if got.Verdict != verdict.Unknown || len(got.Undeclared) != 1 {
		t.Fatalf("got %s, which lacks %+v: %s", got.Verdict, got.Undeclared, got.Reason)
	}
	return regexp.MustCompile(strings.Join(got.Undeclared[0].Patterns, "|"))
}

func wantVerdict(t *testing.T, r record.Record, want verdict.Verdict) {
	t.Helper()
	if got := Run(t.Context(), r); got.Verdict != want {
		t.Errorf("with the declaration %v, got %s, want %s: %s", r.Ends.Deliberate, got.Verdict, want, got.Reason)
	}
}

func TestWhatAServiceDoesUnderFaultsPassesOnlyWithThePrintedLine(t *testing.T) {
	for name, r := range map[string]record.Record{
		"a bug behind a pipe":     exiting(pythonBug, 0),
		"a silent exit":           exiting("", 0),
		"a bug in a child":        logging(pythonBug),
		"a segfault of a child":   logging("Segmentation fault\n"),
		"a panic of a child":      logging("thread 'main' panicked at a.rs:1:58:\nno job\n"),
		"a bug, and another line": exiting(nodeBug+"exiting\n", 1),
	} {
		t.Run(name, func(t *testing.T) {
			r.Ends.Deliberate = printedFor(t, r)
			wantVerdict(t, r, verdict.Pass)
		})
	}
}

func TestThePrintedLineOfAnExitAcceptsNoOtherError(t *testing.T) {
	others := []string{nodeBug, "ReferenceError: ECONNREFUSED is not defined\n", "the connection pool is corrupt\n", nodeBug + refusal}
	for _, declared := range []string{refusal, "", "Error\n"} {
		for _, other := range others {
			r := exiting(other, 1)
			r.Ends.Deliberate = printedFor(t, exiting(declared, 1))
			wantVerdict(t, r, verdict.Unknown)
		}
	}
}

func TestThePrintedLineOfALoggedCrashAcceptsNoOther(t *testing.T) {
	const ofThread = "Exception in thread Thread-1 (work):\nTraceback (most recent call last):\n  File \"a.py\", line 2, in work\n"
	for _, declared := range []string{
		ofThread + "psycopg2.OperationalError: server closed the connection unexpectedly\n",
		ofThread + "ConnectionRefusedError: [Errno 111] Connection refused\n",
		"Exception in thread \"pool-1\" io.s3.Unavailable\n\tat shop.Worker.run(Worker.java:3)\n",
	} {
		r := logging(declared)
		r.Ends.Deliberate = printedFor(t, r)
		wantVerdict(t, r, verdict.Pass)

		for _, other := range []string{"Segmentation fault\n", "ReferenceError: ECONNREFUSED is not defined\n"} {
			r.NodeLogs[0].Text = other
			wantVerdict(t, r, verdict.Unknown)
		}
	}
}

func TestThePrintedLineOfALoggedCrashWorksAfterAWiderPattern(t *testing.T) {
	r := logging("Segmentation fault\n")
	r.Ends.Deliberate = regexp.MustCompile("^api")
	r.Ends.Deliberate = printedFor(t, r)
	wantVerdict(t, r, verdict.Pass)
}

func TestThePanicOfAnExitNeedsNoSecondDeclaration(t *testing.T) {
	r := exiting("panic: no database\n\ngoroutine 1 [running]:\nmain.main()\n\t/src/main.go:30 +0x25\n", 2)
	r.Ends.Deliberate = regexp.MustCompile("no database")
	wantVerdict(t, r, verdict.Pass)
}

func TestAKnownCrashNeedsNoDeclarationForItsLastWords(t *testing.T) {
	crash := application.Trouble{Service: "api", Container: "api", Symptom: application.Crashes, Crash: "AttributeError NoneType (in work)"}
	r := exiting(pythonBug, 1)
	r.Ends.Services[0].Crash = crash.Crash
	r.Application.Regression = application.Regression{Check: "db works again", Known: []string{crash.Check()}}
	r.Application.Recoveries[0].Troubles = []application.Trouble{crash}
	wantVerdict(t, r, verdict.Pass)
}

func TestWhatAServiceLogsWithoutFaultsTooNeedsNoDeclaration(t *testing.T) {
	inWarmUp := logging(pythonBug)
	inWarmUp.Ends.WarmUp.Crashes = []string{printedFor(t, inWarmUp).String()}
	wantVerdict(t, inWarmUp, verdict.Pass)

	inBaseline := logging(nodeBug)
	phrases := slices.Sorted(slices.Values(application.PhrasesOf(nodeBug)))
	inBaseline.Application.Baseline = &application.Baseline{Replicas: []application.Usual{{Name: "api", Phrases: phrases}}}
	wantVerdict(t, inBaseline, verdict.Pass)
}

func TestASegfaultWithoutFaultsExcusesNoOther(t *testing.T) {
	const segfault = "Segmentation fault (core dumped)\n"
	r := logging(segfault + segfault)
	r.Ends.WarmUp.Crashes = []string{printedFor(t, r).String()}
	phrases := slices.Sorted(slices.Values(application.PhrasesOf(segfault)))
	r.Application.Baseline = &application.Baseline{Replicas: []application.Usual{{Name: "api", Phrases: phrases}}}
	wantVerdict(t, r, verdict.Unknown)
}

func TestTheQuestionAboutAnExitOrACrashNamesItsContainer(t *testing.T) {
	for _, r := range []record.Record{exiting(refusal, 1), logging(pythonBug)} {
		if got := Run(t.Context(), r).Undeclared; len(got) != 1 || !slices.Equal(got[0].Containers, []string{"api"}) {
			t.Errorf("the run lacks %+v", got)
		}
	}
}

func TestAJobThatEndsBeforeTheFaultsNeedsNoDeclaration(t *testing.T) {
	r := exiting("migrated\n", 0)
	r.Ends.Services[0].At = -time.Second
	wantVerdict(t, r, verdict.Pass)
}

func TestAWorkerMayRecycleItselfOnlyAsInTheBaseline(t *testing.T) {
	for _, c := range []struct {
		life time.Duration
		log  string
		want verdict.Verdict
	}{
		{10 * time.Second, "done\n", verdict.Pass},
		{time.Second, "done\n", verdict.Unknown},
		{10 * time.Second, refusal, verdict.Unknown},
	} {
		r := exiting(c.log, 0)
		r.Ends.Services = slices.Insert(r.Ends.Services, 0, exits.Exit{Node: "api", At: r.Ends.Services[0].At - c.life})
		r.Application.Baseline = &application.Baseline{Replicas: []application.Usual{{Name: "api", Life: 10 * time.Second}}}
		wantVerdict(t, r, c.want)
	}
}

func TestThePrintedLineReplacesOneWithDisconnected(t *testing.T) {
	r := exiting(refusal, 1)
	r.Ends.Deliberate = regexp.MustCompile("^api disconnected, code 1:|^db disconnected, code 2:|no quorum")
	if got, want := printedFor(t, r).String(), "no quorum|^api ECONNREFUSED, code 1:"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestASegfaultBehindTheScriptOfANodeNeedsADeclaration(t *testing.T) {
	r := savedRecord(t, "log-network-excused")
	r.Ends = &exits.Record{WarmUp: &exits.WarmUp{}}
	r.NodeLogs[0].Text += "Segmentation fault\n"

	r.Ends.Deliberate = printedFor(t, r)
	wantVerdict(t, r, verdict.Pass)
}

func TestTheDeclaredExitOfANodeHidesOnlyTheSignalsThatItMayHaveChosen(t *testing.T) {
	for line, want := range map[string]verdict.Verdict{"Segmentation fault\n": verdict.Unknown, "Aborted\n": verdict.Pass} {
		r := savedRecord(t, "log-network-excused")
		r.Ends = &exits.Record{WarmUp: &exits.WarmUp{}, Deliberate: regexp.MustCompile("no quorum")}
		r.Ends.Exits = []exits.Exit{{Node: r.NodeLogs[0].Node, At: time.Second, Code: 1, Line: "no quorum"}}
		r.NodeLogs[0].Text += line
		wantVerdict(t, r, want)
	}
}
