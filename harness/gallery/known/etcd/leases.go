package main

import (
	"context"
	"encoding/json"
	"strconv"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"raftlab/gallery/client"
)

// lease is the output of grant, and the input of refresh.
type lease struct {
	ID  int64 `json:"id,string"`
	TTL int64 `json:"ttl"` // in milliseconds
}

// newLease returns a lease of at least so many milliseconds. etcd counts seconds, and has a minimum.
func (n *node) newLease(ctx context.Context, milliseconds client.Text) (lease, error) {
	ttl, err := strconv.ParseInt(string(milliseconds), 10, 64)
	if err != nil {
		return lease{}, err
	}
	reply, err := n.leases.LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: (ttl + 999) / 1000})
	return lease{reply.GetID(), reply.GetTTL() * 1000}, err
}

// keepAlive starts the time of a lease anew. The answer is false if the lease has ended.
func (n *node) keepAlive(ctx context.Context, id int64) client.Answer {
	stream, err := n.leases.LeaseKeepAlive(ctx)
	if err != nil {
		return client.Failed(err)
	}
	_ = stream.Send(&pb.LeaseKeepAliveRequest{ID: id}) // Recv gets the error
	reply, err := stream.Recv()
	return written(client.Value(reply.GetTTL() > 0), err)
}

func (n *node) grant(ctx context.Context, op client.Operation) client.Answer {
	l, err := n.newLease(ctx, op.Value)
	if err != nil {
		return client.Failed(err) // a lease without a key changes nothing that a client sees
	}
	_, err = n.kv.Put(ctx, &pb.PutRequest{Key: []byte(op.Key), Lease: l.ID})
	return written(client.Value(l), err)
}

func (n *node) refresh(ctx context.Context, op client.Operation) client.Answer {
	var l lease
	if err := json.Unmarshal([]byte(op.Value), &l); err != nil {
		return client.Failed(err)
	}
	return n.keepAlive(ctx, l.ID)
}

func (n *node) exists(ctx context.Context, op client.Operation) client.Answer {
	reply, err := n.kv.Range(ctx, &pb.RangeRequest{Key: []byte(op.Key)})
	if err != nil {
		return client.Failed(err)
	}
	return client.Value(len(reply.Kvs) > 0)
}

// createdAt is the condition that a key was created at a revision. The revision of a missing key is 0.
func createdAt(key string, revision int64) *pb.Compare {
	return &pb.Compare{Key: []byte(key), Target: pb.Compare_CREATE, TargetUnion: &pb.Compare_CreateRevision{CreateRevision: revision}}
}

// acquire creates the key of the lock, with a lease. The token is the revision that has created the key.
func (n *node) acquire(ctx context.Context, op client.Operation) client.Answer {
	held, err := n.kv.Range(ctx, &pb.RangeRequest{Key: []byte(op.Key)}) // saves a lease for each refusal
	if err != nil {
		return client.Failed(err)
	} else if len(held.Kvs) > 0 {
		return client.Value(nil)
	}
	l, err := n.newLease(ctx, op.Value)
	if err != nil {
		return client.Failed(err)
	}
	reply, err := n.when(ctx, createdAt(op.Key, 0), putOf(op.Key, "", l.ID))
	if !reply.GetSucceeded() {
		return written(client.Value(nil), err)
	}
	return client.Value(reply.Header.Revision)
}

// asHolder executes a write if the token in the operation still holds the lock.
func (n *node) asHolder(ctx context.Context, op client.Operation, write *pb.RequestOp) (held bool, err error) {
	token, err := strconv.ParseInt(string(op.Value), 10, 64)
	if err != nil {
		return false, err
	}
	reply, err := n.when(ctx, createdAt(op.Key, token), write)
	return reply.GetSucceeded(), err
}

func (n *node) release(ctx context.Context, op client.Operation) client.Answer {
	_, err := n.asHolder(ctx, op, deleteOf(op.Key))
	return written(client.OK(), err)
}

func (n *node) fencedWrite(ctx context.Context, op client.Operation) client.Answer {
	held, err := n.asHolder(ctx, op, putOf(op.Key+"/resource", string(op.Value), 0))
	return written(client.Value(held), err)
}

func (n *node) renew(ctx context.Context, op client.Operation) client.Answer {
	var hold struct{ Token int64 }
	if err := json.Unmarshal([]byte(op.Value), &hold); err != nil {
		return client.Failed(err)
	}
	held, err := n.kv.Range(ctx, &pb.RangeRequest{Key: []byte(op.Key)})
	if err != nil {
		return client.Failed(err)
	} else if len(held.Kvs) == 0 || held.Kvs[0].CreateRevision != hold.Token {
		return client.Value(false)
	}
	return n.keepAlive(ctx, held.Kvs[0].Lease)
}
