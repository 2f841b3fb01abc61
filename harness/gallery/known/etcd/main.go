// Command etcd executes operations of raftlab on etcd 3.5 or newer. It calls the gRPC API directly, because etcd's Go client repeats
// some requests, and hides whether it has sent one.
package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials/insecure"

	"raftlab/gallery/client"
)

// node is the connection to one member.
type node struct {
	conn        *grpc.ClientConn
	kv          pb.KVClient
	maintenance pb.MaintenanceClient
}

func open(endpoint string) client.Handler {
	// By default, gRPC waits up to two minutes before it connects again, and a restarted node would get no requests.
	again := grpc.ConnectParams{MinConnectTimeout: time.Second,
		Backoff: backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: 500 * time.Millisecond}}
	conn, err := grpc.NewClient("passthrough:///"+endpoint, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithConnectParams(again), grpc.WithDisableRetry(), grpc.WithNoProxy())
	if err != nil {
		panic(err) // the endpoint is not a valid address
	}
	return (&node{conn: conn, kv: pb.NewKVClient(conn), maintenance: pb.NewMaintenanceClient(conn)}).do
}

// connect returns nil when the connection is open. Before that, the client certainly sends nothing.
func (n *node) connect(ctx context.Context) error {
	for state := n.conn.GetState(); state != connectivity.Ready; state = n.conn.GetState() {
		n.conn.Connect()
		if state == connectivity.TransientFailure || !n.conn.WaitForStateChange(ctx, state) {
			return errors.New("not connected")
		}
	}
	return nil
}

func (n *node) do(ctx context.Context, op client.Operation) client.Answer {
	if err := n.connect(ctx); err != nil {
		return client.Failed(err)
	}
	key, value := []byte(op.Key), []byte(op.Value)
	switch op.Function {
	case "get":
		return n.get(ctx, key)
	case "put":
		_, err := n.kv.Put(ctx, &pb.PutRequest{Key: key, Value: value})
		return written(client.OK(), err)
	case "delete":
		_, err := n.kv.DeleteRange(ctx, &pb.DeleteRangeRequest{Key: key})
		return written(client.OK(), err)
	case "cas":
		reply, err := n.kv.Txn(ctx, &pb.TxnRequest{
			Compare: []*pb.Compare{{Key: key, Target: pb.Compare_VALUE, TargetUnion: &pb.Compare_Value{Value: []byte(op.Expect)}}},
			Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key, Value: value}}}},
		})
		return written(client.Swapped(reply.GetSucceeded()), err)
	case "status":
		return n.status(ctx)
	}
	return client.Failed(fmt.Errorf("the client has no function %q", op.Function))
}

func (n *node) get(ctx context.Context, key []byte) client.Answer {
	reply, err := n.kv.Range(ctx, &pb.RangeRequest{Key: key})
	switch {
	case err != nil:
		return client.Failed(err)
	case len(reply.Kvs) == 0:
		return client.Value(nil)
	}
	return client.Value(string(reply.Kvs[0].Value))
}

// written returns the answer to a write that was sent. etcd's API guarantees call an operation complete only when the client has its
// reply, and name no error after which a write certainly has no effect.
func written(ok client.Answer, err error) client.Answer {
	if err != nil {
		return client.Unknown(err)
	}
	return ok
}

func (n *node) status(ctx context.Context) client.Answer {
	s, err := n.maintenance.Status(ctx, &pb.StatusRequest{})
	switch {
	case err != nil:
		return client.Failed(err)
	case s.Leader == s.Header.MemberId:
		return client.Role("leader", s.RaftTerm)
	}
	return client.Role("follower", s.RaftTerm)
}

func main() { client.Serve(open) }
