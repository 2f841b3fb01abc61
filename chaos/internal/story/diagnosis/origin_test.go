package diagnosis

import (
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/record/logs"
	"raftlab/chaos/internal/record/records"
	"raftlab/chaos/internal/record/traffic"
	"raftlab/harness"
	"raftlab/linearizability"
)

func TestAStaleReadBeforeAnyFaultStandsForTheLaterOnes(t *testing.T) {
	early := []operation{put("n1", "b", 500), get("n3", "a", 510), put("n1", "c", 520)}
	late := []operation{put("n2", "d", 2500), get("n1", "c", 2600), final("d")}
	run := failover(append(early, late...)...)

	var first Violation
	for _, v := range separated(t, run) {
		if first.At == 0 || v.At < first.At {
			first = v
		}
	}
	d := Explain(run, first)
	requireTold(t, d, "A read returned stale data", "0.515 s  get k, sent to n3 (follower, term 1), returns a: wrong reply", "no fault was needed")
	requireUntold(t, d, "partition")
}

func TestAStoryNamesNoFaultBetweenAStaleReadAndTheReturnOfItsValue(t *testing.T) {
	run := failover(put("n1", "b", 500), get("n3", "a", 510), get("n3", "b", 900))
	requireUntold(t, explained(t, run.with(injected(fault.Pause, "n2", 600, 700))), "pauses")
}

func TestSIGTERMIsToldAtTheSignalAndTheExitAfterIt(t *testing.T) {
	stop := injected(fault.Crash, "n3", 400, 900)
	stop.Fault.Params = map[string]string{"signal": "TERM"}
	stop.InForce = 800 * ms

	d := explained(t, failover(put("n1", "b", 500), final("a")).with(stop))
	requireTold(t, d, "0.400 s  the lab sends SIGTERM to n3\n0.505 s", "0.800 s  n3 has exited")
}

// splitBrain returns a run in which n3 is a second leader of term 2 from 2.5 s on, and a write is lost after the heal.
func splitBrain() Run {
	run := failover(put("n2", "b", 4500), final("a"))
	run.Samples["n3"][24].Status.Role = leaderRole
	return withRequest(run, 1900, "n2", "n1", "term=2 lastLogTerm=1")
}

func TestTwoLeadersComeBeforeTheWriteThatTheyLose(t *testing.T) {
	d := explained(t, splitBrain())
	if d.Title != "Two leaders were elected in term 2, and then an acknowledged write was lost" || d.At != 2500*ms {
		t.Errorf("got %q at %v", d.Title, d.At)
	}
	requireUntold(t, d, "heals")
}

func TestTwoLeadersAreExplainedByTheVotes(t *testing.T) {
	heartbeat := withRequest(splitBrain(), 2100, "n2", "n1", "term=2 prevLogIndex=1 leaderCommit=1")
	votesTwice := withRequest(heartbeat, 2400, "n3", "n1", "term=2 lastLogTerm=1")

	lateVote := withRequest(withRequest(splitBrain(), 1500, "n3", "n1", "term=1 lastLogTerm=1"), 2300, "n3", "n2", "term=2 lastLogTerm=1")
	lateVote.Traffic.Messages[3].Arrived = 2400 * ms
	lateVote.Traffic.Messages = lateVote.Traffic.Messages[:5] // n2 does not answer

	for _, c := range []struct {
		run  Run
		want bug
		line string
	}{
		{votesTwice, secondVote, "n1 votes for n2 in term 2\n2.000 s  n2 is the leader in term 2\n2.101 s  n1 receives from n2: term=2"},
		{votesTwice.with(injected(fault.Crash, "n1", 2200, 2300)), volatileVote, "n1 casts a second vote in term 2, for n3"},
		{lateVote, oldVote, "n3, a candidate in term 2, receives n1's vote from term 1"},
	} {
		d := explained(t, c.run)
		requireTold(t, d, c.line)
		if firstCause(d) != c.want.name {
			t.Errorf("got the cause %q, want %q", firstCause(d), c.want.name)
		}
	}
}

func TestAPreVoteIsNoSecondVote(t *testing.T) {
	requireUntold(t, explained(t, withRequest(splitBrain(), 2400, "n3", "n1", "term=2 lastLogTerm=1 preVote=true")), "casts a second vote")
}

func TestWithoutDecodedVotesAStorySaysSo(t *testing.T) {
	run := splitBrain()
	run.Traffic = traffic.Record{}
	requireTold(t, explained(t, run), "unknown who elected them")
}

func TestEntriesThatAVoterNoLongerHasPointToItsRestartOrToALateRequest(t *testing.T) {
	accepted := withRequest(failover(put("n1", "b", 500), final("a")), 501, "n1", "n3", "term=1 prevLogIndex=4 leaderCommit=4",
		traffic.Span{Term: 1, Count: 1})
	elect := func(run Run) Run { return withRequest(run, 1900, "n2", "n3", "term=2 lastLogTerm=1 lastLogIndex=4") }

	for want, run := range map[bug]Run{
		longestLog:      elect(accepted),
		volatileLog:     elect(accepted).with(injected(fault.PowerCut, "n3", 600, 700)),
		eagerTruncation: elect(withRequest(accepted, 600, "n1", "n3", "term=1 prevLogIndex=4 leaderCommit=4")).with(injected(fault.Hold, "n3", 450, 600)),
	} {
		d := explained(t, run)
		requireTold(t, d, "n3 had accepted entries up to index 5 (term 1), but votes for n2, whose log ends at index 4 in term 1")
		if firstCause(d) != want.name {
			t.Errorf("got the cause %q, want %q", firstCause(d), want.name)
		}
	}
}

func TestAStuckFollowerShowsItsLastRefusalAndNoLaterHeartbeat(t *testing.T) {
	run := withRequest(failover(), 4300, "n2", "n3", "term=2 prevLogIndex=264")
	run.Traffic.Messages[1].Fields[0].Value = "false"
	run = withRequest(run, 4400, "n2", "n3", "term=2 prevLogIndex=0")

	requireTold(t, Explain(run, stuckFollower()), "last rejected: term=2 prevLogIndex=264", "its reply: success=false")
}

func TestARoutineSnapshotIsNotTold(t *testing.T) {
	run := failover(put("n1", "b", 500), final("a"))
	for i, s := range run.Samples["n1"] {
		s.Status.Applied = uint64(10 * (i + 1))
		s.Status.Snapshot = s.Status.Applied / 50 * 50
	}
	requireUntold(t, explained(t, run), "snapshot")
}

func TestARoutineLogLineIsNotShown(t *testing.T) {
	run := failover(put("n2", "b", 2500), get("n1", "a", 2600))
	run.Logs = map[string][]records.LogLine{}
	for at := 100 * ms; at < 3*time.Second; at += 100 * ms {
		run.Logs["n1"] = append(run.Logs["n1"], records.LogLine{At: at, Text: "compacted the log"})
	}

	if got := explained(t, run).LogLines(); len(got) > 0 {
		t.Errorf("got %q", got)
	}
}

func TestAStructuredLineKeepsItsPositionsInTheLog(t *testing.T) {
	got := logs.Readable(`{"level":"info","msg":"snapshot_created","node":"n3","snapshot_index":265,"took_ms":4}`)
	if got != "INFO snapshot_created snapshot_index=265" {
		t.Errorf("got %q", got)
	}
}

func TestDifferentReplicasShowTheFirstIndexAndKey(t *testing.T) {
	run := failover()
	run.Difference = `for key k, n1 has "a", n3 has "b"`
	for _, node := range []string{"n1", "n3"} {
		changing(run, node, 0, func(s *harness.Status) { *s = harness.Status{Applied: 7, Hash: "same"} })
		changing(run, node, 500, func(s *harness.Status) { *s = harness.Status{Applied: 8, Hash: node} })
	}

	d := Explain(run, Violation{Symptom: anomaly.Diverged, At: 500 * ms})
	requireTold(t, d, "the replicas first differ at index 8", run.Difference)
}

func TestReplicasThatDifferAfterASnapshotPointToIt(t *testing.T) {
	for snapshot, isNamed := range map[uint64]bool{0: false, 20: true} {
		run := failover()
		for _, node := range []string{"n1", "n3"} {
			changing(run, node, 0, func(s *harness.Status) { *s = harness.Status{Applied: 7, Hash: "same"} })
		}
		changing(run, "n1", 500, func(s *harness.Status) { *s = harness.Status{Applied: 21, Hash: "n1"} })
		changing(run, "n3", 500, func(s *harness.Status) { *s = harness.Status{Applied: 21, Hash: "n3", Snapshot: snapshot} })

		d := Explain(run, Violation{Symptom: anomaly.Diverged, At: 500 * ms})
		if strings.Contains(strings.Join(d.Hints, " "), "n3 had a new snapshot") != isNamed {
			t.Errorf("with the snapshot %d, got %q", snapshot, d.Hints)
		}
	}
}

func TestALongStoryFitsItsRowsOfTheScreen(t *testing.T) {
	run := failover(put("n1", "b", 500), final("a"))
	for at := time.Duration(600); at < 5000; at += 50 {
		run = run.with(injected(fault.Crash, "n2", at, at+20))
	}

	d := explained(t, run)
	if Rows(d.Story) > StoryRowsMax || !strings.Contains(strings.Join(d.StoryLines(), ""), "wrong") {
		t.Errorf("got %d rows:\n%s", Rows(d.Story), strings.Join(d.StoryLines(), "\n"))
	}
}

func TestWithoutAStatusTheEarliestViolationIsFound(t *testing.T) {
	early := []operation{put("n1", "b", 500), get("n3", "a", 510), put("n1", "c", 520)}
	late := []operation{elsewhere(put("n2", "d", 2500)), elsewhere(absent(get("n1", "", 2600)))}
	run := failover(append(early, late...)...)
	run.Samples = nil

	first, found := anomaly.Earliest(t.Context(), run.Observed(), linearizability.Check(t.Context(), run.Operations, linearizability.Options{}))
	if !found || first.At != 515*ms {
		t.Errorf("got %+v", first)
	}
}

func TestARollingRestartTellsTheSignalAndTheExitOfANode(t *testing.T) {
	run := failover(put("n1", "b", 500), final("a")).with(injected(fault.Rolling, "n1", 300, 900))
	stop := exits.Cause{Kind: exits.Stop, Node: "n1", From: 400 * ms, To: 800 * ms}
	run.Exits = []exits.Judged{{Exit: exits.Exit{Node: "n1", At: 800 * ms}, Verdict: exits.Injected, Cause: stop}}

	requireTold(t, explained(t, run), "0.400 s  the lab sends SIGTERM to n1\n0.505 s", "0.800 s  n1 has exited")
}

func TestAnAcceptedSnapshotIsNoSecondVote(t *testing.T) {
	named := withRequest(splitBrain(), 2400, "n3", "n1", "term=2 lastLogTerm=1")
	named.Traffic.Messages[2].Name = "InstallSnapshot"

	for _, run := range []Run{named, withRequest(splitBrain(), 2400, "n3", "n1", "term=2 lastLogTerm=1 leaderId=n3")} {
		requireUntold(t, explained(t, run), "casts a second vote")
	}
}

func TestAServerErrorIsNotBlamedOnTwoLeaders(t *testing.T) {
	run := splitBrain()
	run.Operations[1].Bug = true
	v := Violation{At: run.Operations[1].Return}
	v.Operations = []int64{run.Operations[1].ID}

	if d := Explain(run, v); d.Title != "" || d.At != v.At {
		t.Errorf("got %q at %v", d.Title, d.At)
	}
}

func TestAFailedOperationIsNotToldAsUnknown(t *testing.T) {
	failed := put("n1", "b", 500)
	failed.Outcome = linearizability.Failed
	v := Violation{At: 605 * ms}
	v.Operations = []int64{3, 2}

	requireTold(t, Explain(failover(failed, get("n1", "b", 600)), v), "receives put k = b, which fails")
}
