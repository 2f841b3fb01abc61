package etcd

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"raftlab/internal/history/calls"
)

// lease is the reply to a grant or a renewal. The TTL is in seconds; it is zero if the lease no longer exists.
type lease struct {
	ID  string
	TTL number
}

// newLease is no write, because no client can see a lease without keys.
func (s *steps) newLease(milliseconds calls.Number) (l lease, err error) {
	err = s.read("/lease/grant", object{"TTL": (milliseconds + 999) / 1000}, &l)
	return l, err
}

func (s *steps) grant() (any, error) {
	ttl, err := calls.Parse[calls.Number](s.op.Value)
	if err != nil {
		return nil, err
	}
	l, err := s.newLease(ttl)
	if err != nil {
		return nil, err
	}

	err = s.write("/kv/put", object{"key": []byte(s.op.Key), "lease": l.ID}, &kvReply{})
	return calls.Lease{ID: l.ID, TTL: calls.Number(l.TTL * 1000)}, err
}

func (s *steps) refresh() (any, error) {
	l, err := calls.Parse[calls.Lease](s.op.Value)
	if err != nil {
		return nil, err
	}
	return s.keepAlive(l.ID)
}

func (s *steps) keepAlive(id string) (bool, error) {
	var reply struct {
		Result *lease
		Error  json.RawMessage
	}
	if err := s.write("/lease/keepalive", object{"ID": id}, &reply); err != nil {
		return false, err
	}
	if reply.Result == nil {
		return false, fmt.Errorf("keepalive: %.200s", string(reply.Error))
	}
	return reply.Result.TTL > 0, nil
}

func (s *steps) exists() (any, error) {
	var reply kvReply
	err := s.read("/kv/range", object{"key": []byte(s.op.Key)}, &reply)
	return len(reply.Pairs) > 0, err
}

// A lock is that of etcd's package concurrency, which its lock service uses too: each holder or waiter has a key with a lease below the
// name of the lock. The oldest key holds the lock, and the revision that has created it is the fencing token.

// acquire creates its key only if there is no other.
func (s *steps) acquire() (any, error) {
	ttl, err := calls.Parse[calls.Number](s.op.Value)
	if err != nil {
		return nil, err
	}
	l, err := s.newLease(ttl)
	if err != nil {
		return nil, err
	}

	key, end := keysOf(s.op.Key)
	var reply kvReply
	err = s.write("/kv/txn", object{
		"compare": []object{{"key": key, "range_end": end, "target": "CREATE", "result": "EQUAL", "create_revision": 0}},
		"success": []object{{"requestPut": object{"key": []byte(string(key) + l.ID), "lease": l.ID}}}}, &reply)
	if !reply.Succeeded {
		return nil, err
	}
	return reply.Header.Revision, err
}

// await calls the lock service. If the wait is too long, it revokes the lease, and with it the place in the queue.
func (s *steps) await() (any, error) {
	hold, err := calls.Parse[calls.Hold](s.op.Value)
	if err != nil {
		return nil, err
	}
	l, err := s.newLease(hold.Lease)
	if err != nil {
		return nil, err
	}

	waiting := *s
	var cancel context.CancelFunc
	waiting.ctx, cancel = context.WithTimeout(s.ctx, time.Duration(hold.Wait)*time.Millisecond)
	defer cancel()
	var granted struct{ Key []byte }
	err = waiting.write("/lock/lock", object{"name": []byte(s.op.Key), "lease": l.ID}, &granted)
	s.wrote = waiting.wrote
	if err != nil {
		return nil, s.write("/lease/revoke", object{"ID": l.ID}, &kvReply{})
	}

	var reply kvReply
	if err := s.read("/kv/range", object{"key": granted.Key}, &reply); err != nil || len(reply.Pairs) == 0 {
		return nil, err
	}
	return reply.Pairs[0].Created, nil
}

// holder returns the key of a token, or nil if it is gone.
func (s *steps) holder(token any) (*pair, error) {
	key, end := keysOf(s.op.Key)
	var reply kvReply
	err := s.read("/kv/range", object{"key": key, "range_end": end, "min_create_revision": token, "max_create_revision": token}, &reply)
	if err != nil || len(reply.Pairs) == 0 {
		return nil, err
	}
	return &reply.Pairs[0], nil
}

func (s *steps) release() (any, error) {
	held, err := s.holder(s.op.Value)
	if held == nil {
		return nil, err
	}
	return nil, s.write("/kv/deleterange", object{"key": held.Key}, &kvReply{})
}

func (s *steps) renew() (any, error) {
	hold, err := calls.Parse[calls.Hold](s.op.Value)
	if err != nil {
		return nil, err
	}
	held, err := s.holder(hold.Token)
	if held == nil {
		return false, err
	}
	return s.keepAlive(held.Lease)
}

// fencedWrite writes a key on the condition of Mutex.IsOwner.
func (s *steps) fencedWrite() (any, error) {
	held, err := s.holder(s.op.Value)
	if held == nil {
		return false, err
	}

	var reply kvReply
	err = s.write("/kv/txn", object{
		"compare": []object{{"key": held.Key, "target": "CREATE", "result": "EQUAL", "create_revision": s.op.Value}},
		"success": []object{{"requestPut": object{"key": []byte(s.op.Key + "-resource"), "value": []byte(s.op.Value)}}}}, &reply)
	return reply.Succeeded, err
}
