package verdict

import (
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/internal/fault"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/linearizability"
)

func failing(during control.Interval, nodes ...string) func(*Record) {
	return func(r *Record) {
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
	injectsNothing := func(r *Record) { r.Faults[0].Parts = []fault.Record{} }
	formerLeader := healthy(t).report("n2", leads).
		with(failing(always, "n3")).with(failing(fromSecond(0, 11), "n2")).with(failing(fromSecond(50, 100), "n2"))

	for name, c := range map[string]struct {
		run   *cluster
		warns bool
	}{
		"in a run without faults":  {healthy(t).with(failing(troubled, "n2")), true},
		"inside of a chain":        {healthy(t).chain().with(injectsNothing).with(failing(troubled, "n2")), true},
		"only the leader is left":  {healthy(t).with(failing(troubled, "n2", "n3")), true},
		"a fault explains it":      {healthy(t).inject("pause n2").with(failing(troubled, "n2")), false},
		"it outlasts the fault":    {healthy(t).inject("pause n2").with(failing(fromSecond(10, 80), "n2")), true},
		"followers never serve":    {healthy(t).with(failing(always, "n2", "n3")), false},
		"it served only as leader": {formerLeader, false},
	} {
		result, _ := c.run.judged()
		if strings.Contains(strings.Join(result.Warnings, "; "), "n2 failed") != c.warns {
			t.Errorf("%s: got the warnings %q", name, result.Warnings)
		}
	}
}

func TestAWriteThatOnlyTheLeaderServesIsNoticedIfFollowersServeOthers(t *testing.T) {
	for _, forwardsPuts := range []bool{true, false} {
		run := healthy(t)
		for i, op := range run.History.Operations {
			if op.Kind == linearizability.Get {
				op.Kind = linearizability.Delete
			}
			if op.Node != "n1" && (op.Kind == linearizability.Delete || !forwardsPuts) {
				op.Outcome = linearizability.Failed
			}
			run.History.Operations[i] = op
		}

		result, _ := run.judged()
		if strings.Contains(strings.Join(result.Warnings, "; "), "failed all 200 delete calls") != forwardsPuts {
			t.Errorf("with forwardsPuts %t, got the warnings %q", forwardsPuts, result.Warnings)
		}

		result, _ = run.with(func(r *Record) { r.NoMonitor = "no status" }).judged()
		if strings.Contains(strings.Join(result.Warnings, "; "), "n2 serves other writes, but failed all") != forwardsPuts {
			t.Errorf("with forwardsPuts %t and no status, got the warnings %q", forwardsPuts, result.Warnings)
		}
	}
}
