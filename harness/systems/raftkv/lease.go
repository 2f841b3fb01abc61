package raftkv

import (
	"context"

	"raftlab/internal/history/calls"
	"raftlab/linearizability"
)

// expiring returns the step that writes a key with a time to live.
func expiring(key string, milliseconds calls.Number) calls.Step {
	return calls.Step{Do: calls.Put, Key: key, Value: "held", Type: "text/plain", TTL: milliseconds}
}

func (c *client) grant(ctx context.Context, op linearizability.Operation) linearizability.Result {
	ttl, err := calls.Parse[calls.Number](op.Value)
	if err != nil {
		return invalid(op, err)
	}

	r := c.newRequest(op, "", calls.TreeRequest{Then: []calls.Step{expiring(op.Key, ttl)}})
	return r.end(r.update(ctx), nil)
}

// refresh renews the key, or writes it again.
func (c *client) refresh(ctx context.Context, op linearizability.Operation) linearizability.Result {
	l, err := calls.Parse[calls.Lease](op.Value)
	if err != nil {
		return invalid(op, err)
	}

	exists := calls.Condition{Key: op.Key, Absent: new(false)}
	r := c.newRequest(op, "", calls.TreeRequest{If: []calls.Condition{exists}, Then: []calls.Step{{Do: calls.RenewKey, Key: op.Key}}})
	if r.routes.IntN(3) == 0 {
		r.Then[0] = expiring(op.Key, l.TTL)
	}
	err = r.update(ctx)
	return r.end(err, !r.reply.Refused)
}

func (c *client) exists(ctx context.Context, op linearizability.Operation) linearizability.Result {
	result := c.Client.Do(ctx, linearizability.Operation{ID: op.ID, Client: op.Client, Kind: linearizability.Get, Key: op.Key})
	return answered(result, result.Got != nil)
}
