package main

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"raftlab/gallery/client"
)

// writesOf returns the steps that change keys of a feed, which are FEED/KEY in etcd.
func writesOf(feed string, changes map[string]*string) (steps []*pb.RequestOp) {
	for _, key := range slices.Sorted(maps.Keys(changes)) {
		if value := changes[key]; value != nil {
			steps = append(steps, putOf(feed+"/"+key, *value, 0))
		} else {
			steps = append(steps, deleteOf(feed+"/"+key))
		}
	}
	return steps
}

func (n *node) change(ctx context.Context, op client.Operation) client.Answer {
	var changes map[string]*string
	if err := json.Unmarshal([]byte(op.Value), &changes); err != nil {
		return client.Failed(err)
	}
	reply, err := n.kv.Txn(ctx, &pb.TxnRequest{Success: writesOf(op.Key, changes)})
	changed := func(r *pb.ResponseOp) bool {
		return r.GetResponsePut() != nil || r.GetResponseDeleteRange().GetDeleted() > 0
	}
	if err != nil || !slices.ContainsFunc(reply.Responses, changed) {
		return written(client.OK(), err)
	}
	return client.Value(reply.Header.Revision)
}

// readAt reads a feed at a revision, and perhaps changes it in the same transaction.
func (n *node) readAt(ctx context.Context, op client.Operation) client.Answer {
	var call struct {
		At      int64
		Changes map[string]*string
	}
	if err := json.Unmarshal([]byte(op.Value), &call); err != nil {
		return client.Failed(err)
	}
	all := &pb.RangeRequest{Key: []byte(op.Key + "/"), RangeEnd: []byte(op.Key + "0"), Revision: call.At} // 0 follows /
	steps := append([]*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: all}}}, writesOf(op.Key, call.Changes)...)
	reply, err := n.kv.Txn(ctx, &pb.TxnRequest{Success: steps})
	switch {
	case errors.Is(rpctypes.Error(err), rpctypes.ErrCompacted): // etcd checks all ranges before the first step (checkRange in server/etcdserver/txn)
		return client.Failed(err)
	case err != nil:
		return client.Unknown(err)
	}
	state, position := map[string]string{}, reply.Header.Revision
	for _, kv := range reply.Responses[0].GetResponseRange().GetKvs() {
		state[strings.TrimPrefix(string(kv.Key), op.Key+"/")] = string(kv.Value)
	}
	if call.At > 0 && len(call.Changes) == 0 {
		position = call.At
	}
	return client.Value(map[string]any{"position": position, "state": state})
}
