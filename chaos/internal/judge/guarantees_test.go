package judge

import (
	"slices"
	"testing"
	"time"

	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/history/calls"
	"raftlab/linearizability"
)

// guaranteed returns the verdict of the check "guarantees" on a backend.
func (c *cluster) guaranteed(backend string) verdict.Check {
	c.Backend = backend
	c.Guarantees = &control.Guarantees{
		ServesWithin: 4 * time.Second, NoticesSilenceWithin: 5 * time.Second, ExpiresWithin: time.Second,
	}
	result, _ := c.judged()
	return verdictOf(result, checklist.Guarantees)
}

// marked gives each failed operation these marks.
func marked(marks linearizability.Marks) func(*record.Record) {
	return func(r *record.Record) {
		for i, op := range r.History.Operations {
			if op.Outcome != linearizability.OK {
				r.History.Operations[i].Marks = marks
			}
		}
	}
}

func TestEachConnectedNodeMustServe(t *testing.T) {
	once := func(second time.Duration, node string) func(*record.Record) {
		return failing(control.Interval{From: second * time.Second, To: (second + 1) * time.Second}, node)
	}
	staleReads := func(r *record.Record) {
		for i, op := range r.History.Operations {
			if op.Kind == linearizability.Get {
				r.History.Operations[i].Kind = calls.QueryStale
			}
		}
	}

	for name, c := range map[string]struct {
		run             *cluster
		virtual, docker verdict.Verdict
	}{
		"all serve":                        {healthy(t), verdict.Pass, verdict.Pass},
		"one failure without a fault":      {healthy(t).with(once(20, "n2")), verdict.Fail, verdict.Pass},
		"the client has provoked it":       {healthy(t).with(once(20, "n2")).with(marked(linearizability.Marks{Provoked: true})), verdict.Pass, verdict.Pass},
		"an isolated node fails":           {healthy(t).inject("partition n1").with(failing(troubled, "n1")), verdict.Pass, verdict.Pass},
		"it fails a stale read":            {healthy(t).inject("partition n1").with(once(20, "n1")).with(staleReads), verdict.Fail, verdict.Pass},
		"the majority elects a leader":     {healthy(t).inject("partition n1").with(once(12, "n2")), verdict.Pass, verdict.Pass},
		"the majority is late":             {healthy(t).inject("partition n1").with(once(15, "n2")), verdict.Fail, verdict.Pass},
		"a follower's loss fails another":  {healthy(t).inject("crash n3").with(once(10, "n2")), verdict.Fail, verdict.Pass},
		"a node recovers in time":          {healthy(t).inject("pause n2").with(failing(fromSecond(10, 53), "n2")), verdict.Pass, verdict.Pass},
		"a node stays out of service":      {healthy(t).inject("pause n2").with(failing(fromSecond(10, 61), "n2")), verdict.Fail, verdict.Fail},
		"slow links explain any failure":   {healthy(t).inject("delay n3").with(failing(troubled, "n2")), verdict.Pass, verdict.Pass},
		"an idle connection was dead":      {healthy(t).inject("power-cut n2").with(once(60, "n2")).with(marked(linearizability.Marks{NoReply: true})), verdict.Pass, verdict.Pass},
		"a power cut takes longer":         {healthy(t).inject("power-cut n2").with(once(58, "n2")), verdict.Pass, verdict.Pass},
		"a handover fails a request":       {healthy(t).inject("crash n1 signal=TERM").with(once(10, "n2")), verdict.Fail, verdict.Pass},
		"a handover is the stated refusal": {healthy(t).inject("crash n1 signal=TERM").with(once(10, "n2")).with(marked(linearizability.Marks{Handover: true})), verdict.Fail, verdict.Fail},
	} {
		for backend, want := range map[string]verdict.Verdict{"virtual": c.virtual, "docker": c.docker} {
			got := c.run.guaranteed(backend)
			if got.Verdict != want {
				t.Errorf("%s, %s: got %s (%s), want %s", name, backend, got.Verdict, got.Reason, want)
			}
		}
	}
}

func TestAPatientClientIsOwedWhatItWaitedFor(t *testing.T) {
	// The client knows all nodes. Its first read from second 11 on fails at this time.
	givingUp := func(second time.Duration, marks linearizability.Marks) func(*record.Record) {
		return func(r *record.Record) {
			r.OperationTimeout = time.Minute
			ops := r.History.Operations
			i := slices.IndexFunc(ops, func(op linearizability.Operation) bool {
				return op.Call >= 11*time.Second && op.Kind == linearizability.Get
			})
			ops[i].Result = linearizability.Result{Outcome: linearizability.Failed, Marks: marks}
			ops[i].Return = second * time.Second
		}
	}
	patient := linearizability.Marks{AnyNode: true}
	hasty := linearizability.Marks{AnyNode: true, NoReply: true}

	for name, c := range map[string]struct {
		run  *cluster
		want verdict.Verdict
	}{
		"it gives up soon after an election": {healthy(t).inject("partition n1").with(givingUp(20, patient)), verdict.Pass},
		"it waits long after an election":    {healthy(t).inject("partition n1").with(givingUp(49, patient)), verdict.Fail},
		"a follower is lost":                 {healthy(t).inject("partition n3").with(givingUp(20, patient)), verdict.Fail},
		"it has tried only that follower":    {healthy(t).inject("partition n3").with(givingUp(12, hasty)), verdict.Pass},
		"it is hasty without a fault":        {healthy(t).with(givingUp(12, hasty)), verdict.Fail},
	} {
		if got := c.run.guaranteed("virtual"); got.Verdict != c.want {
			t.Errorf("%s: got %s (%s), want %s", name, got.Verdict, got.Reason, c.want)
		}
	}
}

func TestEachElectionNeedsACause(t *testing.T) {
	electing := func(second time.Duration) func(*record.Record) {
		return func(r *record.Record) {
			r.Observed.Terms = []monitoring.Term{{Term: 1}, {At: second * time.Second, Term: 2}}
		}
	}

	for name, c := range map[string]struct {
		run     *cluster
		backend string
		want    verdict.Verdict
	}{
		"there was no fault":        {healthy(t).with(electing(20)), "virtual", verdict.Fail},
		"a machine may be busy":     {healthy(t).with(electing(20)), "docker", verdict.Pass},
		"the leader was isolated":   {healthy(t).inject("partition n1").with(electing(11)), "virtual", verdict.Pass},
		"only a follower was lost":  {healthy(t).inject("crash n3").with(electing(11)), "virtual", verdict.Fail},
		"the leader was handed off": {healthy(t).inject("crash n1 signal=TERM").with(electing(11)), "virtual", verdict.Pass},
	} {
		if got := c.run.guaranteed(c.backend); got.Verdict != c.want {
			t.Errorf("%s: got %s (%s), want %s", name, got.Verdict, got.Reason, c.want)
		}
	}
}

func TestALivenessWarningFailsAStoreWithGuarantees(t *testing.T) {
	run := healthy(t).with(failing(troubled, "n2")).with(marked(linearizability.Marks{Provoked: true}))
	if got := run.guaranteed("docker"); got.Verdict != verdict.Fail {
		t.Errorf("got %s, want FAIL", got.Verdict)
	}
}

func TestAKeyExpiresAtMostASecondLateWhileTheClusterCommits(t *testing.T) {
	for _, c := range []struct {
		foundAt, writesEvery time.Duration
		want                 verdict.Verdict
	}{
		{2900 * time.Millisecond, 100 * time.Millisecond, verdict.Pass},
		{3300 * time.Millisecond, 100 * time.Millisecond, verdict.Fail},
		{3300 * time.Millisecond, time.Second, verdict.Pass},
	} {
		run := healthy(t)
		run.WorkloadName = "lease"
		run.History.Operations = nil
		add := func(at time.Duration, kind linearizability.Kind, key string) {
			op := operation{Node: "n1", Kind: kind, Key: key, Value: "2000", Call: time.Second + at, Return: time.Second + at}
			op.Result = linearizability.Result{Outcome: linearizability.OK, Got: new("true")}
			run.History.Operations = append(run.History.Operations, op)
		}

		add(0, calls.Grant, "late")
		for at := time.Duration(0); at < 5*time.Second; at += c.writesEvery {
			add(at, calls.Refresh, "other")
		}
		add(c.foundAt, calls.Exists, "late")

		if got := run.guaranteed("virtual"); got.Verdict != c.want {
			t.Errorf("%+v: got %s (%s)", c, got.Verdict, got.Reason)
		}
	}
}
