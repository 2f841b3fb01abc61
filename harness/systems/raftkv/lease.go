package raftkv

import (
	"context"
	"fmt"

	"raftlab/internal/history/calls"
	"raftlab/linearizability"
)

// expiring returns the step that writes a key with a time to live.
func expiring(key string, milliseconds calls.Number) txnStep {
	return txnStep{Put: key, Value: new("held"), TTL: fmt.Sprintf("%dms", milliseconds)}
}

func existing(key string) txnStep { return txnStep{Key: key, Absent: new(false)} }

// provided executes steps if the conditions hold. Its output says whether they did.
func (t *transaction) provided(ctx context.Context, conditions []txnStep, then ...txnStep) linearizability.Result {
	reply, result := t.send(ctx, txnBody{If: conditions, Then: then, Else: []txnStep{{Get: t.op.Key}}})
	return answered(result, reply.Succeeded)
}

func (t *transaction) grant(ctx context.Context) linearizability.Result {
	ttl, err := calls.Parse[calls.Number](t.op.Value)
	if err != nil {
		return invalid(t.op, err)
	}
	_, result := t.send(ctx, txnBody{Then: []txnStep{expiring(t.op.Key, ttl)}})
	return answered(result, nil)
}

func (t *transaction) refresh(ctx context.Context) linearizability.Result {
	l, err := calls.Parse[calls.Lease](t.op.Value)
	if err != nil {
		return invalid(t.op, err)
	}
	return t.provided(ctx, []txnStep{existing(t.op.Key)}, expiring(t.op.Key, l.TTL))
}

func (t *transaction) exists(ctx context.Context) linearizability.Result {
	result := t.client.Client.Do(ctx, linearizability.Operation{ID: t.op.ID, Client: t.op.Client, Kind: linearizability.Get, Key: t.op.Key})
	return answered(result, result.Got != nil)
}
