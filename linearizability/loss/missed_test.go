package loss

import (
	"testing"
	"time"

	"raftlab/linearizability"
)

func TestARefusedWriteInTheFinalReadsIsNoLoss(t *testing.T) {
	ops := []linearizability.Operation{
		{ID: 1, Key: "k", Kind: linearizability.Put, Value: "v1", Call: 1, Return: 2},
		{ID: 2, Key: "k", Kind: linearizability.Put, Value: "v2", Call: 3, Return: 4},
		{ID: 3, Key: "k", Kind: linearizability.Get, Phase: linearizability.FinalReads, Call: 5, Return: 6},
	}
	ops[0].Outcome = linearizability.OK
	ops[1].Outcome = linearizability.Failed
	ops[2].Result = linearizability.Result{Outcome: linearizability.OK, Got: new("v2")}

	report := linearizability.Check(t.Context(), ops, linearizability.Options{})
	lost := MissedWrites(report, ops).Lost
	if report.Verdict != linearizability.Fail || len(lost) > 0 {
		t.Errorf("got %s with the lost keys %v, want FAIL and none", report.Verdict, lost)
	}
}

func TestLostWritesAreSeparatedFromOldReads(t *testing.T) {
	const put, get, final = linearizability.Put, linearizability.Get, linearizability.FinalReads
	type call struct {
		kind        linearizability.Kind
		node, value string
		phase       string
	}
	written := []call{{put, "n1", "v1", ""}, {get, "n2", "v1", ""}, {put, "n1", "v2", ""}, {get, "n2", "v1", ""}}
	for name, c := range map[string]struct {
		then []call
		want string
	}{
		"the final reads miss the write too":                          {[]call{{get, "n1", "v1", final}, {get, "n2", "v1", final}}, "acknowledged writes were lost on 1 key (k)"},
		"a later read returns the write, but the final reads miss it": {[]call{{get, "n1", "v2", ""}, {get, "n1", "v1", final}, {get, "n2", "v1", final}}, "acknowledged writes were lost on 1 key (k)"},
		"the old value may have been written again":                   {[]call{{put, "n1", "v1", ""}, {get, "n1", "v1", final}, {get, "n2", "v1", final}}, ""},
		"a later read returns the write":                              {[]call{{get, "n1", "v2", final}, {get, "n2", "v2", final}}, "reads were stale on at least 1 key (k)"},
		"the node that missed it returns it, and another write replaces it": {[]call{{get, "n2", "v2", ""}, {put, "n1", "v3", ""}, {get, "n1", "v3", final}, {get, "n2", "v3", final}},
			"reads were stale on at least 1 key (k)"},
		"only another node returns it, and another write replaces it": {[]call{{get, "n1", "v2", ""}, {put, "n1", "v3", ""}, {get, "n1", "v3", final}, {get, "n2", "v3", final}}, ""},
		"another write replaces it":                                   {[]call{{put, "n1", "v3", ""}, {get, "n1", "v3", final}, {get, "n2", "v3", final}}, ""},
		"no final read":                                               {nil, ""},
	} {
		var ops []linearizability.Operation
		for i, c := range append(written[:4:4], c.then...) {
			op := linearizability.Operation{ID: int64(i + 1), Process: i, Client: i, Node: c.node, Key: "k", Kind: c.kind, Phase: c.phase, Call: time.Duration(2*i+1) * time.Second}
			op.Return, op.Outcome = op.Call+time.Second/2, linearizability.OK
			if c.kind == put {
				op.Value = c.value
			} else {
				op.Got = &c.value
			}
			ops = append(ops, op)
		}
		report := linearizability.Check(t.Context(), ops, linearizability.Options{})
		if got := MissedWrites(report, ops).String(); report.Verdict != linearizability.Fail || got != c.want {
			t.Errorf("%s: the verdict is %s, and the missed writes are %q; want FAIL and %q", name, report.Verdict, got, c.want)
		}
	}
}
