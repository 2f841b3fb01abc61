package main

import (
	"cmp"
	"context"
	"time"

	"raftlab/linearizability"
	"raftlab/linearizability/judge"
)

var patient = linearizability.Options{Timeout: time.Hour, KeyTimeout: time.Hour}

// models names the model that a function needs, unless registers have it.
var models = map[string]string{"append": "strings", "enqueue": "queue"}

// goAPI returns the verdict of linearizability.Check, or for appends and queues that of judge.History.
func goAPI(all []*access) (linearizability.Verdict, error) {
	ops := make([]linearizability.Operation, len(all))
	for i, a := range all {
		op := &ops[i]
		*op = linearizability.Operation{ID: int64(i + 1), Process: a.process, Kind: linearizability.Kind(a.function), Key: "k" + a.key,
			Value: a.value, Expect: a.expect, Call: time.Duration(a.call), Outcome: linearizability.Unknown}
		if a.ret != open {
			op.Outcome, op.Return, op.Swapped = linearizability.OK, time.Duration(a.ret), a.function == "cas"
		}
		if a.reads() && a.value != "" {
			op.Value, op.Got = "", &a.value
		}
		if a.version > 0 {
			op.Origin = &linearizability.Origin{Function: a.function, Revision: uint64(a.version)}
		}
	}

	ctx := context.Background()
	model := ""
	for _, a := range all {
		model = cmp.Or(model, models[a.function])
	}
	if model == "" {
		return linearizability.Check(ctx, ops, patient).Verdict, nil
	}
	r, err := judge.History(ctx, linearizability.History{Operations: ops}, judge.Options{Model: model, Limits: patient})
	return r.Verdict, err
}
