package main

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"raftlab/gallery/client"
)

// status reports the revision as the applied index. To read all keys is costly, so while the revision changes, only one status in a
// second has a hash. etcd's own hash covers the history too, and so differs between nodes while they compact it.
func (n *node) status(ctx context.Context, _ client.Operation) client.Answer {
	s, err := n.maintenance.Status(ctx, &pb.StatusRequest{})
	if err != nil {
		return client.Failed(err)
	}
	role, term, err := n.roleAndTerm(ctx)
	if err != nil {
		return client.Failed(err)
	}

	status := map[string]any{"role": role, "term": term, "applied": s.Header.Revision}
	changes := s.Header.Revision != n.revision
	if n.revision = s.Header.Revision; changes && time.Since(n.hashed) < time.Second {
		return client.Value(status)
	}
	all, err := n.kv.Range(ctx, &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, Serializable: true})
	if n.hashed = time.Now(); err == nil {
		hash := fnv.New64a()
		for _, kv := range all.Kvs {
			fmt.Fprintf(hash, "%q %q %d %d %d\n", kv.Key, kv.Value, kv.CreateRevision, kv.ModRevision, kv.Version)
		}
		status["applied"], status["hash"] = all.Header.Revision, fmt.Sprintf("%016x", hash.Sum64())
	}
	return client.Value(status)
}

// command executes a command of etcd's guides for operators, as etcdctl does.
func (n *node) command(ctx context.Context, op client.Operation) client.Answer {
	var err error
	switch op.Value {
	case "compact":
		err = n.compact(ctx)
	case "defragment":
		_, err = n.maintenance.Defragment(ctx, &pb.DefragmentRequest{})
	case "snapshot":
		err = n.snapshot(ctx)
	case "hash":
		_, err = n.maintenance.HashKV(ctx, &pb.HashKVRequest{})
	case "alarms":
		_, err = n.maintenance.Alarm(ctx, &pb.AlarmRequest{Action: pb.AlarmRequest_GET})
	case "role":
		err = n.role(ctx, op.Node)
	case "learner":
		err = n.learner(ctx)
	case "update-member":
		err = n.updateMember(ctx)
	case "transfer":
		err = n.transfer(ctx, op.Endpoints[op.Other])
	default:
		return client.Failed(fmt.Errorf("the client has no command %q", op.Value))
	}
	return written(client.OK(), err)
}

func (n *node) compact(ctx context.Context) error {
	s, err := n.maintenance.Status(ctx, &pb.StatusRequest{})
	if err == nil {
		_, err = n.kv.Compact(ctx, &pb.CompactionRequest{Revision: s.Header.Revision, Physical: true})
	}
	return err
}

// snapshot downloads a backup, and discards it.
func (n *node) snapshot(ctx context.Context) error {
	parts, err := n.maintenance.Snapshot(ctx, &pb.SnapshotRequest{})
	for err == nil {
		_, err = parts.Recv()
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// role creates a role and deletes it. etcd stores roles also while it demands no login.
func (n *node) role(ctx context.Context, name string) error {
	auth := pb.NewAuthClient(n.conn)
	_, _ = auth.RoleAdd(ctx, &pb.AuthRoleAddRequest{Name: name}) // an interrupted command may have left it
	_, err := auth.RoleDelete(ctx, &pb.AuthRoleDeleteRequest{Role: name})
	return err
}

func (n *node) transfer(ctx context.Context, endpoint string) error {
	if endpoint == "" {
		return errors.New("the other node does not run")
	}
	other := open(endpoint)
	defer other.conn.Close()
	s, err := other.maintenance.Status(ctx, &pb.StatusRequest{})
	if err == nil {
		_, err = n.maintenance.MoveLeader(ctx, &pb.MoveLeaderRequest{TargetID: s.Header.MemberId})
	}
	return err
}
