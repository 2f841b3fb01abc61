package judge

import (
	"cmp"
	"context"
	"slices"

	"raftlab/linearizability"
	"raftlab/linearizability/internal/jepsen"
	"raftlab/linearizability/internal/ties"
)

// clientOrder is the name of the check that says how equal times were read.
const clientOrder = "client order"

// judge judges a reading of another tool's file.
func (a assumptions) judge(ctx context.Context, read reading, o Options) (Result, error) {
	r, err := a.judgeByTimes(ctx, read, o)
	if err != nil || r.Verdict != linearizability.Pass {
		return r, err
	}

	const advice = "; if threads share a client name, drop that field with --map FIELD=ignore"
	return inClientOrders(r, read.clientOrders, advice, func(h jepsen.History) (Result, error) {
		ordered, err := a.read(h, o)
		if err != nil {
			return Result{}, err
		}
		return a.judgeByTimes(ctx, ordered, o)
	})
}

// History judges a history of single operations. It returns an error if no model fits.
func History(ctx context.Context, h linearizability.History, o Options) (Result, error) {
	r, err := historyByTimes(ctx, h, o)
	if err != nil || r.Verdict != linearizability.Pass || h.Operations[0].Origin != nil {
		return r, err
	}

	// A Recorder never repeats a time, but other programs write its format too.
	calls := make([]ties.Call, len(h.Operations))
	for i, op := range h.Operations {
		calls[i] = ties.Call{From: op.Call, To: op.Return, Client: op.Process, Line: int32(i)}
	}
	return inClientOrders(r, ties.Orders(calls), "", func(ordered []ties.Call) (Result, error) {
		untied := h
		untied.Operations = slices.Clone(h.Operations)
		for i, c := range ordered {
			untied.Operations[i].Call = c.From
			untied.Operations[i].Return = c.To
		}
		slices.SortFunc(untied.Operations, func(a, b operation) int { return cmp.Compare(a.Call, b.Call) })
		return historyByTimes(ctx, untied, o)
	})
}

// inClientOrders completes a PASS by the times alone, in which a call overlaps a reply with the same time, also one of the same client.
// The history must also pass in the orders of ties.Orders.
func inClientOrders[H any](r Result, orders []func() H, advice string, judge func(H) (Result, error)) (Result, error) {
	for i, order := range orders {
		again, err := judge(order())
		isOfAllClients := i == 0
		isCertain := !isOfAllClients || len(orders) == 1
		switch {
		case err != nil:
			return r, err
		case again.Verdict == linearizability.Pass && isOfAllClients:
			return r, nil
		case again.Verdict != linearizability.Pass && isCertain:
			again.Include(Check{Name: clientOrder, Verdict: linearizability.Pass,
				Reason: "a client's call follows its previous reply, even if their timestamps are equal" + advice})
			return again, nil
		}
	}

	if len(orders) > 0 {
		r.Include(Check{Name: clientOrder, Verdict: linearizability.Pass, Reason: "the timestamps are too coarse, so each client's order was checked separately; " +
			"a finer clock would also reveal violations that involve two clients"})
	}
	return r, nil
}
