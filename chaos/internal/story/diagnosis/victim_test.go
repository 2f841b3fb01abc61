package diagnosis

import (
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/observe/roster"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/chaos/internal/record/logs"
	"raftlab/chaos/internal/record/traffic"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/text/stacks"
)

// changing changes the statuses of a node from a time on.
func changing(run Run, node string, from time.Duration, change func(*harness.Status)) {
	for _, s := range run.Samples[node] {
		if s.At >= from*ms && s.Status != nil {
			change(s.Status)
		}
	}
}

func requireUntold(t *testing.T, d Diagnosis, part string) {
	t.Helper()
	if story := strings.Join(d.StoryLines(), "\n"); strings.Contains(story, part) {
		t.Errorf("%q is in:\n%s", part, story)
	}
}

func stuckFollower() Violation {
	during := control.Interval{From: 4200 * ms, To: 5900 * ms}
	return Violation{Symptom: anomaly.Stalled, Stall: &liveness.Stall{Symptom: liveness.StuckFollower, Interval: during, Connected: members, Follower: "n3"}}
}

func TestAStoryHasTheIndexesOfAVictimBeforeAndAfterItsRestart(t *testing.T) {
	run := failover()
	run = run.with(injected(fault.Crash, "n3", 310, 390))
	changing(run, "n3", 0, func(s *harness.Status) { s.LastIndex = 20 })
	changing(run, "n3", 400, func(s *harness.Status) { s.LastIndex = 12 })
	changing(run, "n3", 800, func(s *harness.Status) { s.Snapshot = 30 })

	d := Explain(run, stuckFollower())
	requireTold(t, d, "0.390 s  n3 restarts: term 1, last index 20 → 12", "0.800 s  n3 has a new snapshot: snapshot 0 → 30")
	requireUntold(t, d, "the lab restarts")
}

func TestAStoryBeginsAtAnEarlierBreachOfARule(t *testing.T) {
	run := failover(put("n2", "b", 4500), final("a"))
	run.Findings = []monitoring.Finding{{At: 700 * ms, Rule: monitoring.VotePersistent, Node: "n3", Text: "n3 voted twice"}}
	d := explained(t, run)
	requireTold(t, d, "0.700 s  n3 voted twice", "no fault was needed")
	requireUntold(t, d, "partition")
}

func TestAStorySaysWhatADiskFaultDidAndWhetherTheNodeWentOn(t *testing.T) {
	failed := injected(fault.DiskError, "n3", 4300, 4400)
	failed.Evidence.Harm = []string{"an fsync of log failed"}
	run := failover()
	run = run.with(failed)

	run.Exits = []exits.Judged{}
	requireTold(t, Explain(run, stuckFollower()), "an fsync of log failed; the process keeps running")

	run.Exits = []exits.Judged{{Exit: exits.Exit{Node: "n3", At: 4350 * ms, Code: 1, Line: "cannot sync"}, Verdict: exits.Excused}}
	d := Explain(run, stuckFollower())
	requireTold(t, d, "n3 exits with code 1: cannot sync")
	requireUntold(t, d, "goes on")
}

func TestAStoryLeavesOutAFaultWithoutAnEffect(t *testing.T) {
	idle := injected(fault.Pause, "n3", 4300, 4400)
	idle.Evidence.Outcome = fault.Unmet
	run := failover()
	run = run.with(idle)
	requireUntold(t, Explain(run, stuckFollower()), "pauses")
}

func TestAStoryDatesAFaultByTheTimeAtWhichItWasInForce(t *testing.T) {
	run := failover(put("n2", "b", 2500), get("n1", "a", 2600))
	run.Scheduled[0].InForce = 1700 * ms
	run.Timeline = record.TimelineOf(run.Scheduled...)
	requireTold(t, explained(t, run), "1.700 s  a partition isolates n1")
}

func TestAStoryNamesTheVotersIfTheyHaveChanged(t *testing.T) {
	run := failover()
	requireUntold(t, Explain(run, stuckFollower()), "voters")

	run.Roster = roster.Record{{Node: "n1", Standing: roster.Learner, At: 500 * ms}}
	requireTold(t, Explain(run, stuckFollower()), "the voters are now n2, n3; non-voters: n1")
}

func TestTheStoryOfALostWriteHasItsIndexAndWhoCommittedIt(t *testing.T) {
	lost := put("n2", "b", 4510)
	lost.Index = 22
	run := failover(lost, final("a"))
	changing(run, "n2", 4600, func(s *harness.Status) { s.Commit = 22 })
	requireTold(t, explained(t, run), "this write has index 22, which n2 (leader, term 2) is the first to report as committed")
}

func TestTheStoryOfACrashHasItsTopFrames(t *testing.T) {
	const log = "panic: no such entry\n\ngoroutine 7 [running]:\nmain.(*Log).at(0x1)\n\tstore/log.go:12 +0x1\nmain.(*Node).apply(0x1)\n\tstore/kv.go:40 +0x1\n"
	exit := logs.ExitOf("n1", log)
	d := Explain(Run{Output: map[string]string{"n1": log}}, Violation{Symptom: anomaly.Crashed, Exit: &exit})
	requireTold(t, d, "n1 failed in main.Log.at (log.go:12)\n  called by main.Node.apply (kv.go:40)")
}

func TestTheStoryOfAStallShowsWhereOnlyTheVictimWaits(t *testing.T) {
	const usual = "goroutine 1 [select]:\nmain.(*Node).tick(0x1)\n\tstore/node.go:5 +0x1\nmain.main()\n\tstore/main.go:9 +0x1\n\n"
	const stuck = "goroutine 2 [chan send, 2 minutes]:\nmain.(*Node).install(0x1)\n\tstore/snapshot.go:30 +0x1\n\n"
	run := failover()
	run.Waits = map[string]string{"n2": usual, "n3": usual + stuck}

	d := Explain(run, stuckFollower())
	requireTold(t, d, "n3: 1 goroutine in chan send at main.Node.install (snapshot.go:30)")
	requireUntold(t, d, "tick")
}

func TestTheStoryOfAStallHasTheRequestsOfItsVictim(t *testing.T) {
	run := failover()
	run.Traffic.Messages = []traffic.Message{
		{From: "n2", To: "n3", Sent: 4300 * ms, Arrived: 4301 * ms, Name: "POST /append", Bytes: 5000},
		{From: "n3", To: "n2", Sent: 4302 * ms, Arrived: 4303 * ms, Status: "413", Answers: 1},
		{From: "n2", To: "n1", Sent: 4400 * ms, Arrived: 4401 * ms, Name: "POST /append", Bytes: 10},
	}

	d := Explain(run, stuckFollower())
	requireTold(t, d, "n2 → n3: 1 request, the largest with 5,000 bytes; 1 got an error", "its reply: 413")
	requireUntold(t, d, "n2 → n1")
}

func TestAStoryFoldsTheRepeatedElectionsOfOneNode(t *testing.T) {
	run := failover()
	for i, s := range run.Samples["n2"][44:54] {
		s.Status.Term = uint64(3 + i)
	}
	requireTold(t, Explain(run, stuckFollower()), "more like this)")
}

func TestTheStoryOfAnExitHasTheCallerThatTheLabHasSeen(t *testing.T) {
	exit := logs.Exit{Node: "n1", Code: 1, Calls: []stacks.Frame{{Function: "main.Disk.save", Line: "disk.go:7"}}}
	d := Explain(Run{}, Violation{Symptom: anomaly.Crashed, Exit: &exit})
	requireTold(t, d, "n1 exited in main.Disk.save (disk.go:7)")
}

func TestANodeWithoutAStatusIsNoHealthyExample(t *testing.T) {
	const stuck = "goroutine 2 [chan send]:\nmain.(*Node).install(0x1)\n\tstore/snapshot.go:30 +0x1\n\n"
	run := failover()
	run.Samples["n2"] = nil
	run.Waits = map[string]string{"n2": stuck, "n3": stuck}

	requireUntold(t, Explain(run, stuckFollower()), "where it would on a healthy node")
}

func TestTheStoryOfASecondNilPointerHasItsOwnFrames(t *testing.T) {
	const message = "panic: runtime error: invalid memory address or nil pointer dereference"
	in := func(function string) string {
		return message + "\n\ngoroutine 7 [running]:\n" + function + "()\n\tstore/kv.go:1 +0x1\n\n"
	}

	v := Violation{Symptom: anomaly.Crashed, Function: "main.second", Node: "n1", Logged: message}
	requireTold(t, Explain(Run{Output: map[string]string{"n1": in("main.first") + in("main.second")}}, v), "n1 failed in main.second")
}
