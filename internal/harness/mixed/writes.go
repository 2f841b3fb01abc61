package mixed

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"raftlab/internal/sleep"
	"raftlab/linearizability"
	raftd "raftlab/node/client"
)

// This file has the roles that write small values beside the callers.

// sum is the counter of the adders.
type sum struct {
	key                     string
	attempted, acknowledged atomic.Int64
}

// increment checks that each Add counts once.
func (p *programs) increment(ctx context.Context, _ linearizability.Operation) error {
	least := p.sum.acknowledged.Load() + 1
	p.sum.attempted.Add(1)
	got, err := p.first.Add(ctx, p.sum.key, 1)
	if err != nil {
		return err
	}
	p.sum.acknowledged.Add(1)

	most := p.sum.attempted.Load()
	if got < least || got > most {
		return violation(fmt.Sprintf("an Add of 1 returned %d, but the sum must be from %d to %d", got, least, most))
	}
	return nil
}

const (
	// droppedWithin is how long after its caller has gone a write may still enter the log. A leader relies for half a second on the word of
	// a follower that the caller waits; see node/caller.go.
	droppedWithin = 523 * time.Millisecond
	// heldMax is how long a node holds a request during an election.
	heldMax = 3 * time.Second
)

// cancelWrite cancels a write that takes longer than usual, and a few others. It then writes a newer value, which must stay.
func (p *programs) cancelWrite(ctx context.Context, op linearizability.Operation) error {
	h := p.deployment.Hardware
	patience := 29*time.Millisecond + 3*(h.SyncTime+2*h.Latency)
	if op.ID%32 == 0 {
		patience /= 40
	}

	impatient, cancel := context.WithCancel(ctx)
	defer cancel()
	defer time.AfterFunc(patience, cancel).Stop()
	_, err := p.first.Put(impatient, op.Key, raftd.Value{Data: fmt.Append(nil, "older ", op.ID)})
	if err == nil || impatient.Err() == nil {
		return err
	}

	sleep.For(ctx, droppedWithin+2*h.Latency)
	newer := fmt.Sprint("newer ", op.ID)
	if _, err := p.first.Put(ctx, op.Key, raftd.Value{Data: []byte(newer)}); err != nil {
		return err
	}

	sleep.For(ctx, heldMax+patience)
	got, err := p.first.Get(ctx, op.Key)
	if err == nil && string(got.Data) != newer {
		return violation(fmt.Sprintf("a cancelled Put has overwritten a later one: the key %s has %q, and not %q", op.Key, got.Data, newer))
	}
	return err
}
