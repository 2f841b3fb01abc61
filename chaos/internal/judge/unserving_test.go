package judge

import (
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/intervals"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/linearizability"
)

func failing(during control.Interval, nodes ...string) func(*record.Record) {
	return func(r *record.Record) {
		for i, op := range r.History.Operations {
			isHit := slices.Contains(nodes, op.Node) && during.From <= op.Call && op.Call < during.To
			if isHit && op.Kind == linearizability.Get {
				r.History.Operations[i].Outcome = linearizability.Failed
			}
		}
	}
}

func TestAMemberThatStopsServingIsNoticedWhileOthersServe(t *testing.T) {
	leads := func(s *harness.Status) { s.Role = "leader" }
	injectsNothing := func(r *record.Record) { r.Faults[0].Parts = []fault.Record{} }
	formerLeader := healthy(t).report("n2", leads).
		with(failing(intervals.Always, "n3")).with(failing(fromSecond(0, 11), "n2")).with(failing(fromSecond(50, 100), "n2"))

	for name, c := range map[string]struct {
		run   *cluster
		warns bool
	}{
		"in a run without faults":  {healthy(t).with(failing(troubled, "n2")), true},
		"inside of a chain":        {healthy(t).chain().with(injectsNothing).with(failing(troubled, "n2")), true},
		"only the leader is left":  {healthy(t).with(failing(troubled, "n2", "n3")), true},
		"a fault explains it":      {healthy(t).inject("pause n2").with(failing(troubled, "n2")), false},
		"it outlasts the fault":    {healthy(t).inject("pause n2").with(failing(fromSecond(10, 80), "n2")), true},
		"followers never serve":    {healthy(t).with(failing(intervals.Always, "n2", "n3")), false},
		"it served only as leader": {formerLeader, false},
	} {
		result, _ := c.run.judged()
		if strings.Contains(strings.Join(result.Warnings, "; "), "n2 failed") != c.warns {
			t.Errorf("%s: got the warnings %q", name, result.Warnings)
		}
	}
}

// withDeletes turns each get into a delete, which has this result at the followers.
func withDeletes(atFollowers linearizability.Result) func(*record.Record) {
	return func(r *record.Record) {
		for i := range r.History.Operations {
			op := &r.History.Operations[i]
			if op.Kind != linearizability.Get {
				continue
			}

			op.Kind = linearizability.Delete
			if op.Node != "n1" {
				op.Result = atFollowers
			}
		}
	}
}

func TestAWriteThatOnlyTheLeaderServesIsNoticedIfFollowersServeOthers(t *testing.T) {
	lost := withDeletes(linearizability.Result{Outcome: linearizability.Unknown, Error: "status 405"})
	refused := withDeletes(linearizability.Result{Outcome: linearizability.Failed, Error: "status 405"})
	readOnly := withDeletes(linearizability.Result{Outcome: linearizability.Failed, Error: "read-only"})
	byProgram := func(r *record.Record) { r.Declared = []string{"put", "delete"} }
	noStatus := func(r *record.Record) { r.NoMonitor = "no status" }
	failingPuts := func(every int) func(*record.Record) {
		return func(r *record.Record) {
			for i, op := range r.History.Operations {
				if op.Kind == linearizability.Put && op.Node != "n1" && int(op.Call.Seconds())%every == 0 {
					r.History.Operations[i].Outcome = linearizability.Unknown
				}
			}
		}
	}
	brief := func(r *record.Record) { r.History.Operations = r.History.Operations[:5*6] }

	for name, c := range map[string]struct {
		run  *cluster
		want verdict.Verdict
	}{
		"an undeclared reply":            {healthy(t).with(lost), verdict.Unknown},
		"the same without a status":      {healthy(t).with(lost).with(noStatus), verdict.Unknown},
		"a client program says failed":   {healthy(t).with(refused).with(byProgram), verdict.Unknown},
		"it says read-only":              {healthy(t).with(readOnly).with(byProgram), verdict.Pass},
		"the reply is in not-executed":   {healthy(t).with(refused), verdict.Pass},
		"followers serve no write":       {healthy(t).with(lost).with(failingPuts(1)), verdict.Pass},
		"chance can explain a few tries": {healthy(t).with(lost).with(failingPuts(3)).with(brief), verdict.Pass},
	} {
		_, got := c.run.judged()
		if got.Verdict != c.want || strings.Contains(got.Reason, "other writes, but failed all") != (c.want == verdict.Unknown) {
			t.Errorf("%s: want %s, got %+v", name, c.want, got)
		}
	}
}
