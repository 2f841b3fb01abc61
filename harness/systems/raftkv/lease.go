package raftkv

import (
	"context"
	"fmt"
	"net/url"
	"strconv"
	"time"

	"raftlab/internal/calls"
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

// A lock is a key that expires, and a counter of its grants, which is the fencing token.

func (t *transaction) counter() string { return t.op.Key + "/token" }

// heldBy returns the conditions that a token holds the lock.
func (t *transaction) heldBy(token string) []txnStep {
	return []txnStep{existing(t.op.Key), {Key: t.counter(), Value: &token}}
}

func (t *transaction) acquire(ctx context.Context) linearizability.Result {
	lease, err := calls.Parse[calls.Number](t.op.Value)
	if err != nil {
		return invalid(t.op, err)
	}
	return t.try(ctx, lease)
}

func (t *transaction) try(ctx context.Context, lease calls.Number) linearizability.Result {
	reply, result := t.send(ctx, txnBody{If: []txnStep{{Key: t.op.Key, Absent: new(true)}},
		Then: []txnStep{{Add: t.counter()}, expiring(t.op.Key, lease)}, Else: []txnStep{{Get: t.op.Key}}})
	if result = answered(result, nil); result.Outcome == linearizability.OK && reply.Succeeded {
		result.Got = reply.Results[0].Value
	}
	return result
}

// await watches the lock, and tries to acquire it each time that it may be free.
func (t *transaction) await(ctx context.Context) linearizability.Result {
	hold, err := calls.Parse[calls.Hold](t.op.Value)
	if err != nil {
		return invalid(t.op, err)
	}
	result := t.try(ctx, hold.Lease)
	refused := func() bool { return result.Outcome == linearizability.OK && result.Got == nil }
	if !refused() {
		return result
	}
	waiting, cancel := context.WithTimeout(ctx, time.Duration(hold.Wait)*time.Millisecond)
	defer cancel()
	// If the watch ends, the last refusal is the result.
	_ = t.client.lines(waiting, url.Values{"key": {t.op.Key}}, func() {}, func(line watchLine) bool {
		if line.Type == "synced" || line.Type == "change" && len(line.Changes) > 0 && line.Changes[0].Value == nil {
			result = t.try(ctx, hold.Lease)
		}
		return refused()
	})
	return result
}

func (t *transaction) release(ctx context.Context) linearizability.Result {
	return answered(t.provided(ctx, t.heldBy(t.op.Value), txnStep{Delete: t.op.Key}), nil)
}

func (t *transaction) renew(ctx context.Context) linearizability.Result {
	hold, err := calls.Parse[calls.Hold](t.op.Value)
	if err != nil {
		return invalid(t.op, err)
	}
	return t.provided(ctx, t.heldBy(strconv.FormatUint(uint64(hold.Token), 10)), expiring(t.op.Key, hold.Lease))
}

func (t *transaction) fencedWrite(ctx context.Context) linearizability.Result {
	return t.provided(ctx, t.heldBy(t.op.Value), txnStep{Put: t.op.Key + "/resource", Value: &t.op.Value})
}
