package mixed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"raftlab/internal/harness/loadgen"
	"raftlab/internal/sleep"
	"raftlab/linearizability"
	raftd "raftlab/node/client"
)

// holdFor lets a lease on a fast machine outlast its TTL.
const holdFor = 3*time.Second + 23*time.Millisecond

// hold queues for the lock, and keeps it for a while. Its renewals need less than a third of the TTL, whatever others upload.
func (p *programs) hold(ctx context.Context, _ linearizability.Operation) error {
	ttl := (4 * p.promptly()).Round(time.Millisecond)
	lease, err := p.first.Lock(ctx, fmt.Sprint("lock", len(p.addresses)), ttl)
	if err != nil {
		return err
	}

	last := p.holder.Swap(lease)
	switch {
	case last != nil && last.Token() >= lease.Token():
		err = violation(fmt.Sprintf("the lock's token has fallen from %d to %d", last.Token(), lease.Token()))
	case last != nil && last.Context().Err() == nil && !p.TimersChanged():
		err = violation(fmt.Sprintf("the lock has two holders, with the tokens %d and %d", last.Token(), lease.Token()))
	case loadgen.IsStopping(ctx):
	case !sleep.For(lease.Context(), holdFor):
		err = fmt.Errorf("%w, so a lease with a TTL of %v was lost", errTooSlow, ttl)
	}
	return cmp.Or(err, lease.Release(ctx))
}

// expire takes a lock with plain HTTP, and never renews it. Once its key is gone, each of its writes as the holder must be refused.
func (p *programs) expire(ctx context.Context, op linearizability.Operation) error {
	key := fmt.Sprint("expired/", op.ID)
	c := p.newHTTPCaller(op.Node)
	defer c.close()
	r, err := c.send(ctx, http.MethodPut, "/v1/kv/"+key+"?ttl=300ms&timeout=15s", []byte(`{"token":0}`),
		"Raft-Lock", "true", "If-None-Match", "*", "Idempotency-Key", key)
	if err != nil {
		return err
	}
	token, err := strconv.ParseUint(strings.Trim(r.Header.Get("ETag"), `"`), 10, 64)
	if err != nil {
		return r.asError()
	}

	err = eventually(ctx, 2*Patience, func() error {
		_, err := p.second.Get(ctx, key)
		if errors.Is(err, raftd.ErrNotFound) {
			return nil
		}
		return cmp.Or(err, errors.New("the key of an expired holder stays"))
	})
	if err != nil {
		return err
	}

	_, errPut := p.second.Put(ctx, key, raftd.Value{Data: fmt.Appendf(nil, `{"token":%d,"value":"back"}`, token), TTL: time.Second})
	errRenew := p.second.Renew(ctx, key, raftd.IfVersion(raftd.Version(token)))
	_, errFenced := p.second.Txn(ctx, raftd.Txn{If: []raftd.Check{raftd.KeyHasVersion(key, raftd.Version(token))}, Then: []raftd.Op{raftd.OpAdd("fenced", 1)}})
	return cmp.Or(mustBeRefused("second PUT", errPut), mustBeRefused("renewal", errRenew), mustBeRefused("fenced write", errFenced))
}

func mustBeRefused(call string, err error) error {
	switch {
	case err == nil:
		return violation("the " + call + " of an expired lock holder has succeeded")
	case errors.Is(err, raftd.ErrCondition):
		return nil
	}
	return err
}
