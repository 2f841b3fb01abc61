package main

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"raftlab/gallery/client"
)

// position is the place of an operation in the order of all writes. Each write that changes a key gets the next revision.
type position struct {
	Index    int64 `json:"index"`
	Version  int64 `json:"version,omitempty"`
	NoEffect bool  `json:"no_effect,omitempty"`
}

func at(answer client.Answer, p position) client.Answer {
	answer["log_position"] = p
	return answer
}

// get also serves peek: a serializable read is answered from the copy of the member.
func (n *node) get(ctx context.Context, op client.Operation) client.Answer {
	reply, err := n.kv.Range(ctx, &pb.RangeRequest{Key: []byte(op.Key), Serializable: op.Function == "peek"})
	switch {
	case err != nil:
		return client.Failed(err)
	case len(reply.Kvs) == 0:
		return at(client.Value(nil), position{Index: reply.Header.Revision})
	}
	return at(client.Value(string(reply.Kvs[0].Value)), position{Index: reply.Header.Revision, Version: reply.Kvs[0].ModRevision})
}

func (n *node) put(ctx context.Context, op client.Operation) client.Answer {
	reply, err := n.kv.Put(ctx, &pb.PutRequest{Key: []byte(op.Key), Value: []byte(op.Value)})
	return written(at(client.OK(), position{Index: reply.GetHeader().GetRevision()}), err)
}

func (n *node) delete(ctx context.Context, op client.Operation) client.Answer {
	reply, err := n.kv.DeleteRange(ctx, &pb.DeleteRangeRequest{Key: []byte(op.Key)})
	return written(at(client.OK(), position{Index: reply.GetHeader().GetRevision(), NoEffect: reply.GetDeleted() == 0}), err)
}

func (n *node) cas(ctx context.Context, op client.Operation) client.Answer {
	holds := &pb.Compare{Key: []byte(op.Key), Target: pb.Compare_VALUE, TargetUnion: &pb.Compare_Value{Value: []byte(op.Expect)}}
	reply, err := n.when(ctx, holds, putOf(op.Key, string(op.Value), 0))
	return written(at(client.Swapped(reply.GetSucceeded()), position{Index: reply.GetHeader().GetRevision()}), err)
}

// when executes a write if a condition holds, in one transaction.
func (n *node) when(ctx context.Context, condition *pb.Compare, write *pb.RequestOp) (*pb.TxnResponse, error) {
	return n.kv.Txn(ctx, &pb.TxnRequest{Compare: []*pb.Compare{condition}, Success: []*pb.RequestOp{write}})
}

func putOf(key, value string, lease int64) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(key), Value: []byte(value), Lease: lease}}}
}

func deleteOf(key string) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: []byte(key)}}}
}
