package diagnosis

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/chaos/internal/record/records"
	"raftlab/chaos/internal/record/traffic"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability"
)

// stalledRun is a run in which n1 and n2 are connected, and stall from 10 s to 30 s.
type stalledRun struct {
	liveness.Stall
	statuses       []harness.Status // of n1, n2 and n3
	termsPerSecond uint64
	sent           string                  // by n1 to n2, twice a second
	logged         string                  // by n2
	writes         linearizability.Outcome // at n1
}

func (s stalledRun) explain() Diagnosis {
	s.Interval = control.Interval{From: 10 * time.Second, To: 30 * time.Second}
	s.Connected = []string{"n1", "n2"}
	run := Run{System: "raft", Samples: map[string][]monitoring.Sample{}, Logs: map[string][]records.LogLine{}}

	for second := range uint64(30) {
		at := time.Duration(second+1) * time.Second
		for i, status := range s.statuses {
			node := fmt.Sprint("n", i+1)
			if status.Term == 0 {
				status.Term = 1 + second*s.termsPerSecond
			}
			run.Samples[node] = append(run.Samples[node], monitoring.Sample{At: at, Node: node, Status: &status})
		}
		run.Logs["n2"] = append(run.Logs["n2"], records.LogLine{At: at, Text: s.logged})
		message := traffic.Message{From: "n1", To: "n2", Sent: at, Arrived: at, Name: s.sent}
		run.Traffic.Messages = append(run.Traffic.Messages, message, message)

		put := operation{Kind: linearizability.Put, Node: "n1", Call: at, Return: at + 1}
		put.Outcome = s.writes
		if at < s.From {
			put.Outcome = linearizability.OK
		}
		run.Operations = append(run.Operations, put)
	}
	return Explain(run, Violation{Symptom: anomaly.Stalled, Stall: &s.Stall})
}

func withRoles(roles string) (statuses []harness.Status) {
	for role := range strings.FieldsSeq(roles) {
		statuses = append(statuses, harness.Status{Role: role})
	}
	return statuses
}

func stuckAtStatus(follower harness.Status) stalledRun {
	follower.Role = "follower"
	return stalledRun{
		Stall:    liveness.Stall{Symptom: liveness.StuckFollower, Follower: "n2"},
		statuses: []harness.Status{{Role: "leader", Applied: 90, Snapshot: 50}, follower, {}},
	}
}

func TestAStallHasACauseOnlyIfTheLastStatusesShowIt(t *testing.T) {
	noLeader := func(beside ...liveness.Promise) liveness.Stall {
		return liveness.Stall{Symptom: liveness.NoLeader, Beside: beside}
	}
	elections := liveness.Stall{Symptom: liveness.EndlessElections}
	noCommit := liveness.Stall{Symptom: liveness.NoCommit}

	for i, c := range []struct {
		want bug
		run  stalledRun
	}{
		{noCheckQuorum, stalledRun{Stall: noLeader(liveness.AsymmetricPartitions), statuses: withRoles("follower follower leader")}},
		{leaderWithoutDisk, stalledRun{Stall: noLeader(liveness.BadDisks), statuses: withRoles("follower follower leader")}},
		{hastyCandidate, stalledRun{Stall: elections, statuses: withRoles("candidate follower"), termsPerSecond: 100}},
		{refusingLeader, stalledRun{Stall: noCommit, statuses: withRoles("leader follower"), writes: linearizability.Failed}},
		{stuckApply, stuckAtStatus(harness.Status{Applied: 60, Commit: 90})},
		{unheardTerm, stuckAtStatus(harness.Status{Applied: 60, Term: 2})},
		{stuckSnapshot, stalledRun{Stall: noCommit, sent: "InstallSnapshot"}},

		{bug{}, stalledRun{Stall: noLeader(), statuses: withRoles("follower follower leader")}},
		{bug{}, stalledRun{Stall: noLeader(), statuses: withRoles("candidate candidate")}},
		{bug{}, stalledRun{Stall: noLeader(), statuses: withRoles("candidate candidate"), logged: "rejecting pre-vote"}},
		{bug{}, stalledRun{Stall: elections, statuses: withRoles("candidate follower"), termsPerSecond: 4}},
		{bug{}, stalledRun{Stall: elections, statuses: withRoles("leader follower"), termsPerSecond: 4}},
		{bug{}, stalledRun{Stall: noCommit, statuses: withRoles("leader follower candidate"), writes: linearizability.Unknown}},
		{bug{}, stuckAtStatus(harness.Status{Applied: 40})},
		{bug{}, stuckAtStatus(harness.Status{Applied: 60})},
		{bug{}, stalledRun{Stall: noLeader()}},
		{bug{}, stalledRun{Stall: elections, statuses: []harness.Status{{Role: "candidate"}, {Role: "follower", Term: 1}}, termsPerSecond: 4}},
		{bug{}, stalledRun{Stall: noCommit, statuses: withRoles("leader follower"), writes: linearizability.Unknown}},
		{bug{}, stuckAtStatus(harness.Status{Applied: 60, LastIndex: 90})},
	} {
		causes := append(c.run.explain().Causes, Cause{})
		if causes[0].Name != c.want.name {
			t.Errorf("row %d: got %q, want %q", i+1, causes[0].Name, c.want.name)
		}
	}
}

func TestTheStoryOfAStallHasEachStatusAndTheMostRepeatedLine(t *testing.T) {
	run := stuckAtStatus(harness.Status{Applied: 40})
	run.logged = "installed remote snapshot"
	d := run.explain()

	story := d.Title + "\n" + strings.Join(d.StoryLines(), "\n")
	for _, want := range []string{
		"A connected follower was stuck", "n2 logs 20 times: installed remote snapshot",
		"n1: leader in term 1, applied 90, snapshot 50", "n2: follower in term 1, applied 40", "n3: no status",
	} {
		if !strings.Contains(story, want) {
			t.Errorf("the story lacks %q:\n%s", want, story)
		}
	}
}

func TestWithoutAStatusTheTitleOfAStallClaimsNoLeader(t *testing.T) {
	title := stalledRun{Stall: liveness.Stall{Symptom: liveness.NoCommit}}.explain().Title
	if title != "A connected majority acknowledged no writes" {
		t.Errorf("got %q", title)
	}
}

func TestOnlyANodeThatIsSilentSinceItsRestartMayStartSlowly(t *testing.T) {
	stall := liveness.Stall{Symptom: liveness.NoLeader, Connected: []string{"n1"}}
	stall.Interval = control.Interval{From: 10 * time.Second, To: 30 * time.Second}
	crash := fault.Record{Fault: fault.Fault{Kind: fault.Crash}, Nodes: []string{"n1"}, From: 5 * time.Second, To: 6 * time.Second}

	for lastStatus, want := range map[time.Duration]bool{4 * time.Second: true, 8 * time.Second: false} {
		sample := monitoring.Sample{At: lastStatus, Node: "n1", Status: &harness.Status{Role: "follower"}}
		run := Run{System: "raft", Timeline: record.TimelineOf(crash), Samples: map[string][]monitoring.Sample{"n1": {sample}}}

		hints := Explain(run, Violation{Symptom: anomaly.Stalled, Stall: &stall}).Hints
		if strings.Contains(fmt.Sprint(hints), "--recovery") != want {
			t.Errorf("with a last status at %v: got the hints %q", lastStatus, hints)
		}
	}
}
