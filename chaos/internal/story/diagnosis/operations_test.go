package diagnosis

import (
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/records"
	"raftlab/internal/history/calls"
	"raftlab/linearizability"
)

type attempt = linearizability.Attempt

// viaLibrary returns an update of a tree that the Go client has sent.
func viaLibrary(call time.Duration, attempts ...attempt) operation {
	op := put("n1", `{"if":[{"key":"a","absent":true}],"then":[{"do":"add","key":"n","by":5}]}`, call)
	op.Kind = calls.Update
	op.Trail = &linearizability.Trail{Library: "the Go client"}
	for _, a := range attempts {
		op.Trail.Add(a)
	}
	return op
}

func executed(index uint64, once, fault string) attempt {
	return attempt{Node: "n1", Request: "POST /v1/txn", Once: once, Outcome: linearizability.OK, Index: index, Fault: fault}
}

// blaming returns the violation that a checker has found in some operations of a run.
func blaming(run Run, pattern linearizability.Pattern, ids ...int64) Violation {
	return Violation{At: run.Operations[ids[0]-1].Return, Pattern: pattern, Operations: ids, Sentence: "the checker's sentence"}
}

func TestTheStoryOfAWriteHasEachAttemptAndWhatTheLabDidToIt(t *testing.T) {
	run := failover(viaLibrary(500, executed(7, "", "drops the reply"), executed(9, "", "")))
	requireTold(t, Explain(run, blaming(run, "applied-twice", 2)),
		"the Go client calls #2: [if a is absent: add 5 to n] on k",
		"#2, attempt 1: n1 (leader, term 1) answers POST /v1/txn with index 7; the lab drops the reply",
		"#2, attempt 2: n1 (leader, term 1) answers POST /v1/txn with index 9",
		"no node had a fault yet: the lab had only disturbed the connections of the Go client")
}

func TestTheIdempotencyKeysTellWhoHasRepeatedAWrite(t *testing.T) {
	for want, attempts := range map[string][]attempt{
		forgottenKey.name:    {executed(7, "x", ""), executed(9, "x", "")},
		retryWithoutKey.name: {executed(7, "x", ""), executed(9, "y", "")},
		"":                   {executed(7, "x", "")},
	} {
		run := failover(viaLibrary(500, attempts...))
		if got := firstCause(Explain(run, blaming(run, "applied-twice", 2))); got != want {
			t.Errorf("after %+v, got the cause %q, want %q", attempts, got, want)
		}
	}
}

func TestTheClientIsBlamedForAFailureOnlyIfANodeHasAnsweredOtherwise(t *testing.T) {
	rejected := attempt{Node: "n1", Outcome: linearizability.Failed, Reply: "503 no_leader"}
	for isToBlame, first := range map[bool]attempt{true: executed(7, "x", "drops the reply"), false: rejected} {
		run := failover(failing(viaLibrary(500, first, rejected)), get("n1", "b", 600))
		d := Explain(run, blaming(run, linearizability.PhantomFailure, 3, 2))
		if strings.Contains(d.Title, "the Go client") != isToBlame || (firstCause(d) == forgottenAttempt.name) != isToBlame {
			t.Errorf("after %+v, got %q with %v", first, d.Title, d.Causes)
		}
	}
}

func TestAViolationByTheClientNamesTheClient(t *testing.T) {
	op := viaLibrary(500)
	op.Bug = true
	op.Error = "it has listed a after b"
	op.Trail.IsToBlame = true

	run := failover(op)
	requireTold(t, Explain(run, blaming(run, "", 2)), "The Go client broke its contract: it has listed a after b")
}

func TestTheTitleOfABugInAWatchBlamesNeitherEnd(t *testing.T) {
	op := viaLibrary(500)
	op.Kind = calls.Watch
	op.Bug = true
	op.Error = "changes are out of order"

	run := failover(op)
	requireTold(t, Explain(run, blaming(run, "", 2)), "A watch shows a bug: changes are out of order")
}

func TestFaultsThatWereOverBeforeTheGuiltyCallTakeOneLine(t *testing.T) {
	run := failover(viaLibrary(5500, executed(7, "", "")))
	run = run.with(injected(fault.Pause, "n3", 300, 400))

	story := strings.Join(Explain(run, blaming(run, "wrong-reply", 2)).StoryLines(), "\n")
	if strings.Contains(story, "the lab pauses") || !strings.Contains(story, "(not shown: 2 more events, including partition at n1; pause at n3)") {
		t.Errorf("got:\n%s", story)
	}
}

func TestAValueThatComesBackWithALaterIndexWasWrittenTwice(t *testing.T) {
	for version, want := range map[uint64]string{7: "A write was applied twice", 5: "The leader served a stale read"} {
		first, second, read := put("n1", "b", 300), put("n1", "c", 400), get("n1", "b", 500)
		first.Index = 5
		second.Index = 6
		read.Version = version

		d := explained(t, failover(first, second, read, get("n1", "c", 600)))
		if d.Title != want || (len(d.Causes) == 0) != (version == 7) {
			t.Errorf("with the version %d, got %q with %v", version, d.Title, d.Causes)
		}
	}
}

func TestAReadThatHasWaitedForTheHealIsNotBlamedOnTheLocalState(t *testing.T) {
	for reply, want := range map[time.Duration]string{2605: localRead.name, 4050: ""} {
		d := explained(t, failover(put("n2", "b", 2500), until(reply, get("n1", "a", 2600))))
		if firstCause(d) != want || strings.Contains(strings.Join(d.Hints, " "), "Candidates") != (want == "") {
			t.Errorf("after a reply at %d ms, got %v and %q", reply, d.Causes, d.Hints)
		}
	}
}

func TestTheHistoryAndTheTimelineShowACauseWithoutAStatus(t *testing.T) {
	for name, c := range map[string]struct {
		ops  []operation
		want bug
	}{
		"a read right after the election": {[]operation{put("n1", "b", 500), get("n2", "a", 2020), get("n2", "b", 2100)}, earlyRead},
		"the write may be lost":           {[]operation{put("n1", "b", 500), get("n2", "a", 2020), put("n2", "c", 2100)}, bug{}},
		"the read is at a follower":       {[]operation{put("n1", "b", 500), get("n3", "a", 2020), get("n3", "b", 2100)}, bug{}},
		"the read is long after":          {[]operation{put("n1", "b", 500), get("n2", "a", 3500), get("n2", "b", 3600)}, bug{}},
		"an isolated leader reads":        {[]operation{put("n2", "b", 2500), get("n1", "a", 2600)}, localRead},
		"and writes too":                  {[]operation{put("n2", "b", 2500), get("n1", "a", 2600), elsewhere(put("n1", "x", 2700))}, bug{}},
	} {
		run := withoutStatus(failover(c.ops...))
		if got := firstCause(Explain(run, earliest(t, run))); got != c.want.name {
			t.Errorf("%s: got %q, want %q", name, got, c.want.name)
		}
	}
}

func TestAStallQuotesTheErrorOfItsStuckNodeAndNotTheChatterOfOthers(t *testing.T) {
	run, stall := stuckRun("follower")
	for at := 13 * time.Second; at < 29*time.Second; at += time.Second {
		run.Logs["n2"] = append(run.Logs["n2"], records.LogLine{At: at, Text: "WARN cannot store the snapshot"})
		run.Logs["n1"] = append(run.Logs["n1"], records.LogLine{At: at, Text: "INFO sent"}, records.LogLine{At: at, Text: "INFO sent"})
	}
	const want = "n2 logs 16 times: cannot store the snapshot"

	requireTold(t, Explain(run, Violation{Symptom: anomaly.Stalled, Stall: &stall}), want)

	run.Timeline = record.TimelineOf(injected(fault.Pause, "n2", 300, 400))
	requireTold(t, Explain(run, Violation{Symptom: anomaly.Stalled, IsWait: true}), want)
}

func TestTheStoryOfAFailedRequestBeginsWhereItsNodeLastAdvanced(t *testing.T) {
	run := failover(failing(get("n3", "", 5500)))
	for _, node := range members {
		for i, s := range run.Samples[node] {
			s.Status.Applied = uint64(i)
			if node == "n3" {
				s.Status.Applied = uint64(min(i, 29))
			}
		}
	}

	v := blaming(run, "", 2)
	v.IsWait = true
	requireTold(t, Explain(run, v), "n3 has applied nothing new since 3.000 s", "n2: leader in term 2, applied 54", "a partition isolates n1")
}
