package judge

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/observe/panics"
	"raftlab/chaos/internal/record"
)

// withFiles lets a record read the files of its node n1.
func withFiles(t *testing.T, r record.Record, files fstest.MapFS) record.Record {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(filepath.Join(dir, "nodes", "n1"), files); err != nil {
		t.Fatal(err)
	}
	r.Logged = []string{"n1"}
	r.ReadFiles(record.Open(dir))
	return r
}

func withLog(t *testing.T, r record.Record, log string) record.Record {
	t.Helper()
	return withFiles(t, r, fstest.MapFS{"log": {Data: []byte(log)}})
}

func harmless(t *testing.T, text string) *regexp.Regexp {
	t.Helper()
	pattern, err := panics.Harmless(text)
	if err != nil {
		t.Fatal(err)
	}
	return pattern
}

// panicsIn returns the check of the logs in a run directory.
func panicsIn(dir string, r record.Record) verdict.Check {
	r.ReadFiles(record.Open(dir))
	return checkOf(r, checklist.Panics)
}

// bugIn returns the first report that is not tolerated. The faults of n1 do not concern another node.
func bugIn(t *testing.T, log, node string, faults []fault.Record) string {
	r := Run(t.Context(), record.Record{Faults: faults, NodeLogs: []record.NodeLog{{Node: node, Text: log}}})
	line, _, _ := strings.Cut(strings.TrimPrefix(verdictOf(r, checklist.Panics).Reason, node+": "), "; if this is not a bug")
	return line
}

const lostPeer = `Exception in thread "peer" java.net.SocketException: Connection reset` + "\n"

func TestAnErrorOfTheNetworkNeedsAnEarlierFaultAndThenWarns(t *testing.T) {
	for name, c := range map[string]struct {
		faults []fault.Record
		at     time.Duration
		want   verdict.Verdict
	}{
		"without a fault":    {nil, time.Minute, verdict.Fail},
		"before the fault":   {hitting(fault.Partition, "n2"), time.Millisecond, verdict.Fail},
		"after idle clients": {hitting(fault.Idle, "n2"), time.Minute, verdict.Fail},
		"after the fault":    {hitting(fault.Partition, "n2"), time.Minute, verdict.Pass},
	} {
		files := fstest.MapFS{"log": {Data: []byte(lostPeer)}, "log-times": {Data: fmt.Appendf(nil, "0 %d\n", c.at)}}
		r := Run(t.Context(), withFiles(t, record.Record{Summary: record.Summary{Faults: c.faults}}, files))

		quotes := strings.Contains(strings.Join(r.Warnings, "\n"), "Connection reset")
		if got := verdictOf(r, checklist.Panics); got.Verdict != c.want || quotes != (c.want == verdict.Pass) {
			t.Errorf("%s: got %+v, and the warnings %q", name, got, r.Warnings)
		}
	}
}

func TestAnExceptionInTheMainThreadIsLeftToItsExit(t *testing.T) {
	const log = `Exception in thread "main" java.lang.IllegalStateException: no database` + "\n"
	for want, ends := range map[verdict.Verdict][]exits.Exit{verdict.Pass: {{Node: "n1", Code: 1}}, verdict.Fail: nil} {
		r := Run(t.Context(), withLog(t, record.Record{Ends: &exits.Record{Exits: ends}}, log))
		if got := verdictOf(r, checklist.Panics); got.Verdict != want || r.Verdict != verdict.Fail {
			t.Errorf("with the exits %v: got %s with %+v", ends, r.Verdict, got)
		}
	}
}

func TestADeclarationExcusesOnlyItsLineAndTheStackBelow(t *testing.T) {
	const stack = "\ngoroutine 7 [running]:\nmain.serve()\n"
	for log, want := range map[string]verdict.Verdict{
		"http: panic serving n2: client has gone" + stack:                               verdict.Pass,
		"the client has gone" + stack:                                                   verdict.Pass,
		"http: panic serving n2: client has gone" + stack + "panic: nil map\n":          verdict.Fail,
		"http: panic serving n2: client has gone" + stack + "recovered nil map" + stack: verdict.Fail,
	} {
		r := Run(t.Context(), withLog(t, record.Record{Harmless: harmless(t, "client has gone")}, log))
		if got := verdictOf(r, checklist.Panics); got.Verdict != want || len(r.Excuses) == 0 || len(r.Warnings) > 0 {
			t.Errorf("%q: got %+v, with %+v and the warnings %q", log, got, r.Excuses, r.Warnings)
		}
	}
}

func TestAReportThatRepeatsIsCountedInOneExcuse(t *testing.T) {
	var log, times []byte
	for n := range 1000 {
		times = fmt.Appendf(times, "%d %d\n", len(log), n+1)
		log = fmt.Appendf(log, "panic: off for shard %d\n", n)
	}

	r := withFiles(t, record.Record{Harmless: harmless(t, "panic: off")}, fstest.MapFS{"log": {Data: log}, "log-times": {Data: times}})
	if got := Run(t.Context(), r).Excuses; len(got) != 1 || got[0].More != 999 {
		t.Errorf("got %+v", got)
	}
}

func TestALogBeyondTheLimitCannotPassButCanFail(t *testing.T) {
	for start, want := range map[string]verdict.Verdict{"started\n": verdict.Unknown, "panic: nil map\n": verdict.Fail} {
		run := record.Open(t.TempDir())
		run.LogMax = 100
		log := start + strings.Repeat("ok\n", run.LogMax) + "panic: unread\n"
		if err := os.CopyFS(run.Dir, fstest.MapFS{"nodes/n1/log": {Data: []byte(log)}}); err != nil {
			t.Fatal(err)
		}

		j := &trial{Record: record.Record{Logged: []string{"n1"}}}
		j.ReadFiles(run)

		got := checkOf(j.Record, checklist.Panics)
		if got.Verdict != want || want == verdict.Unknown && !strings.Contains(got.Reason, "n1 logged more than") {
			t.Errorf("%q: got %+v", start, got)
		}
	}
}
