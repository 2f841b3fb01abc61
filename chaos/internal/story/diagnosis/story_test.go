package diagnosis

import (
	"strings"
	"testing"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/chaos/internal/record/logs"
	"raftlab/chaos/internal/record/records"
	"raftlab/internal/harness/control"
)

func requireTold(t *testing.T, d Diagnosis, parts ...string) {
	t.Helper()
	told := d.Title + "\n" + strings.Join(append(d.StoryLines(), d.Hints...), "\n")
	for _, part := range parts {
		if !strings.Contains(told, part) {
			t.Errorf("%q is missing in:\n%s", part, told)
		}
	}
}

func withoutStatus(run Run) Run {
	run.Inferred = run.Samples
	run.Samples = nil
	return run
}

func TestAStoryWithoutAStatusHasItsCutsAndLeaders(t *testing.T) {
	run := withoutStatus(failover(put("n2", "b", 2500), get("n1", "a", 2600)))
	staleRead := earliest(t, run)
	requireTold(t, Explain(run, staleRead), "a partition isolates n1", "n2 is the leader (inferred)")

	run.Timeline = record.TimelineOf(chainOf(reign("n1", 1, 100), reign("n2", 2, 2000)))
	requireTold(t, Explain(run, staleRead), "n1 is the leader, backed by n3, and is isolated at 0.900 s", "n2 is the leader, backed by n3")

	stall := liveness.Stall{Symptom: liveness.NoCommit, Interval: control.Interval{From: 3000 * ms, To: 5000 * ms}}
	requireTold(t, Explain(run, Violation{Symptom: anomaly.Stalled, Stall: &stall}), "is isolated at")
}

func TestAStoryHasAFaultThatWasHealedBeforeTheLostWrite(t *testing.T) {
	run := failover(put("n2", "b", 4500), final("a"))
	run = run.with(injected(fault.PowerCut, "n3", 300, 400))
	requireTold(t, explained(t, run), "0.300 s  the lab cuts power to n3", "0.400 s  the lab restarts n3")
}

func TestAViolationWithoutATimeHasAllFaultsInItsStory(t *testing.T) {
	run := Run{Timeline: record.TimelineOf(chainOf(reign("n1", 1, 100, chain.Power)))}
	requireTold(t, Explain(run, Violation{Symptom: anomaly.Stalled}), "the lab cuts power to n3")
}

func TestTheStoryOfADeadFollowerWithoutAStatusHasTheFaultThatEndedIt(t *testing.T) {
	run := Run{Timeline: record.TimelineOf(injected(fault.PowerCut, "n3", 4000, 4500))}
	exit := Violation{Symptom: anomaly.Crashed, Exit: &logs.Exit{Node: "n3", Line: "EOF"}}
	requireTold(t, Explain(run, exit), "the lab cuts power to n3", "the lab restarts n3")

	run.Logs = map[string][]records.LogLine{"n3": {{At: 4510 * ms, Text: "EOF"}}}
	requireTold(t, Explain(run, exit), "n3 fails to restart: EOF", "the lab cuts power to n3", "4.510 s  n3 exits unexpectedly")
}

func TestATitleQuotesALineWithoutItsTimeAndProcessAndWithItsEnd(t *testing.T) {
	const message = "3 entries are missing: EOF"
	title := func(line string) string {
		exit := logs.ExitOf("n1", line)
		run := Run{Logs: map[string][]records.LogLine{"n1": {{At: ms, Text: line}}}}
		return Explain(run, Violation{Symptom: anomaly.Crashed, Exit: &exit}).Title
	}

	for _, line := range []string{
		"4711:M 02 Jan 2027 10:00:00.123 # " + message,
		"[4711] 2027/01/02 10:00:00.123456 " + message,
		"2027-01-02T10:00:00Z [pid 4711] [ERROR] " + message,
		"Jan  2 10:00:00 store[4711]: " + message,
		"F0102 10:00:00.123456    4711 " + message,
		message + " pid=4711 ts=1798884000.1",
		`{"ts":1798884000.1,"pid":4711,"msg":"3 entries are missing","error":"EOF"}`,
	} {
		if got := title(line); got != "n1 exited unexpectedly: "+message {
			t.Errorf("got %q from %q", got, line)
		}
	}

	got := title(strings.Repeat("cannot open the log: ", 30) + message)
	if !strings.HasSuffix(got, message) || len(got) > 160 {
		t.Errorf("got %q", got)
	}
}

func TestAStoryTellsEachPartitionOnceFromItsStart(t *testing.T) {
	second := reign("n2", 2, 2000)
	second.From = 900 * ms
	f := chainOf(reign("n1", 1, 100), second)
	f.Nodes = []string{"n1", "n2", "n3"}
	run := Run{Timeline: record.TimelineOf(f)}
	requireTold(t, Explain(run, Violation{At: 1500 * ms}), "0.900 s  a partition isolates n1")

	whole := Explain(run, Violation{At: 3000 * ms})
	requireTold(t, whole, "0.100 s  a partition isolates n2\n0.100 s  n1 is the leader, backed by n3, and is isolated at 0.900 s\n2.000 s  n2 is the leader")
}

func TestOnlyAnExitThatMayBeDeliberateGetsTheHintToDeclareIt(t *testing.T) {
	for exit, want := range map[*logs.Exit]bool{
		{Node: "n1", Code: 3, Line: "lifetime is over"}:                         true,
		{Node: "n1", Code: 139, Line: "elected"}:                                false,
		{Node: "n1", Code: 2, Line: "panic: runtime error: index out of range"}: false,
	} {
		d := Explain(Run{}, Violation{Symptom: anomaly.Crashed, Exit: exit})
		if strings.Contains(strings.Join(d.Hints, " "), "--exits") != want {
			t.Errorf("%+v gets the hints %q", exit, d.Hints)
		}
	}
}

func TestAStoryWhoseEventsDoNotShowTheViolationEndsWithItsReason(t *testing.T) {
	story := Explain(Run{}, Violation{Symptom: anomaly.Stalled, Reason: "get k0 on n2: quokka"}).StoryLines()
	if len(story) == 0 || !strings.HasSuffix(story[len(story)-1], "quokka") {
		t.Errorf("got %q", story)
	}
}
