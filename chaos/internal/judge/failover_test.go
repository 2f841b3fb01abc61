package judge

import (
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability"
)

// failover returns a run whose leader n1 was down from 10 s to 30 s. From 10 s to the time `until`, the cluster had no leader
// and no operation succeeded.
func failover(until time.Duration) (record.Record, []linearizability.Operation) {
	r, ops := lively()
	w := &r.Faults[0]
	w.Fault, _ = fault.ParseFault("crash n1")
	w.Leader, w.Term = "n1", 1
	w.HitLeader = true
	r.Observed.Terms = []monitoring.Term{{At: 1, Term: 1}}
	r.Observed.Leaderless = []control.Interval{{From: w.From, To: until}}
	for i, op := range ops {
		if op.Return > w.From && op.Return < until {
			ops[i].Outcome = linearizability.Failed
		}
	}
	return r, ops
}

// RabbitMQ, for example, needs 40 s on a busy machine before a restarted node serves clients.
func TestClientsMayWaitUntilSlowNodesHaveRecovered(t *testing.T) {
	for recovery, want := range map[time.Duration]verdict.Verdict{0: verdict.Fail, 20 * time.Second: verdict.Pass} {
		r, ops := lively()
		r.NoMonitor, r.Observed.Leaderless, r.Recovery = "no Inspect", nil, recovery
		r.Faults[0].Effect.Down, r.Faults[0].To = r.Faults[0].Members, 11*time.Second
		for i := 10; i < 38; i++ {
			ops[i].Outcome = linearizability.Failed
		}
		if c := availabilityOf(record.Bounds{}.Or(3, harness.Pace{Recovery: recovery}), r, []int{1}, ops); c.Verdict != want {
			t.Errorf("after a restart of all nodes, clients waited 27 s; the system declares a recovery time of %v, so want %s, got %+v", recovery, want, c)
		}
	}
}

func TestOnlyALossOfTheMajorityAllowsTheRecoveryTimeWithoutALeader(t *testing.T) {
	for _, row := range []struct {
		name     string
		declared time.Duration
		down     []string // from 10 s to 11 s
		until    time.Duration
		want     verdict.Verdict
	}{
		{"all nodes recover within the declared time", 20 * time.Second, five[:3], 38 * time.Second, verdict.Pass},
		{"the system declares no recovery time", 0, five[:3], 38 * time.Second, verdict.Fail},
		{"no leader for 11 s after the recovery", 20 * time.Second, five[:3], 42 * time.Second, verdict.Fail},
		{"only the leader was down", 20 * time.Second, five[:1], 38 * time.Second, verdict.Fail},
	} {
		r, ops := lively()
		r.Faults[0].Effect.Down, r.Faults[0].To = row.down, 11*time.Second
		r.Observed.Leaderless = []control.Interval{{From: 10 * time.Second, To: row.until}}
		r.Recovery = row.declared
		silence(r, ops)
		bounds := record.Bounds{}.Or(3, harness.Pace{Recovery: row.declared})
		if c := availabilityOf(bounds, r, []int{1}, ops); c.Verdict != row.want {
			t.Errorf("%s: want %s, got %+v", row.name, row.want, c)
		}
	}
}

func TestForAStoreWithoutFailoverWaitsCountFromTheLeaderRestart(t *testing.T) {
	bounds := record.Bounds{Leader: 5 * time.Second, Client: 6 * time.Second}.Or(3, harness.Pace{})
	r, ops := failover(31 * time.Second)
	if c := availabilityOf(bounds, r, []int{1}, ops); c.Verdict != verdict.Pass {
		t.Errorf("clients were served 1 s after the leader was restarted, so want PASS, got %+v", c)
	}
	r.HasFailover = true
	if c := availabilityOf(bounds, r, []int{1}, ops); c.Verdict != verdict.Fail {
		t.Errorf("the system declares how long an election takes, and no node took over, so want FAIL, got %+v", c)
	}
	r.HasFailover = false
	r.Observed.Terms = append(r.Observed.Terms, monitoring.Term{At: 12 * time.Second, Term: 2})
	if c := availabilityOf(bounds, r, []int{1}, ops); c.Verdict != verdict.Fail {
		t.Errorf("the nodes failed to elect a leader for 19 s, so want FAIL, got %+v", c)
	}
	r, ops = failover(36 * time.Second)
	if c := availabilityOf(bounds, r, []int{1}, ops); c.Verdict != verdict.Fail || !strings.Contains(c.Reason, "no leader for 6s") {
		t.Errorf("there was no leader for 6 s after the restart, so want FAIL, got %+v", c)
	}
}

func TestForAStoreWithoutFailoverThatHidesItsLeaderWaitsCountFromTheHeal(t *testing.T) {
	bounds := record.Bounds{Leader: 5 * time.Second, Client: 6 * time.Second}.Or(3, harness.Pace{})
	for until, want := range map[time.Duration]verdict.Verdict{31 * time.Second: verdict.Pass, 38 * time.Second: verdict.Fail} {
		r, ops := failover(until)
		r.NoMonitor, r.Observed = "no Inspect", monitoring.Observed{}
		r.Faults[0].Leader, r.Faults[0].Term = "", 0
		if c := availabilityOf(bounds, r, []int{1}, ops); c.Verdict != want {
			t.Errorf("the fault was healed at 30s, and operations succeed again at %v, so want %s, got %+v", until, want, c)
		}
	}
}

func TestAMissingTakeoverIsNotedOnlyIfAMajorityHadTheTime(t *testing.T) {
	short := func(r *record.Record) { r.Faults[0].To = 14 * time.Second }
	newTerm := func(r *record.Record) { r.Observed.Terms = []monitoring.Term{{At: 12 * time.Second, Term: 2}} }
	noStatus := func(r *record.Record) { r.NoMonitor = "no status" }

	for name, c := range map[string]struct {
		run  *cluster
		want bool
	}{
		"the leader is killed":       {healthy(t).inject("crash n1"), true},
		"a hidden leader is cut off": {healthy(t).inject("partition n1").with(noStatus), true},
		"no majority is left":        {healthy(t).inject("crash n1,n2"), false},
		"links are cut too":          {healthy(t).inject("crash n1").inject("partition n2 from=n3"), false},
		"the leader still sends":     {healthy(t).inject("one-way n1"), false},
		"the fault is short":         {healthy(t).inject("crash n1").with(short), false},
		"a new term begins":          {healthy(t).inject("crash n1").with(newTerm), false},
	} {
		c.run.Observed.Commit = 0
		r, _ := c.run.refuseWrites().judged()
		if r.NoTakeover != c.want {
			t.Errorf("%s: want %v", name, c.want)
		}
	}
}

func TestEachLineOfACampaignShowsThatTheStoreShouldFailOver(t *testing.T) {
	for line, want := range map[string]bool{
		"starting election term=2":              true,
		"term 2 start vote and grant vote self": true,
		"[00001:00002] t3 became candidate":     true,
		"election won":                          true,
		"replica selection started":             false,
		"this is release candidate 2":           false,
		"role: leader, streaming entries to n2": false,
	} {
		log := record.NodeLog{Text: strings.Repeat("a verbose start\n", 1000) + line}
		if modelOf(record.Record{NodeLogs: []record.NodeLog{log}}).HoldsElections != want {
			t.Errorf("%q: want %v", line, want)
		}
	}
}
