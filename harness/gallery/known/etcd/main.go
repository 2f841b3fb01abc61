// Command etcd executes operations of raftlab on etcd 3.5 or newer. It calls the gRPC API directly, because etcd's Go client repeats
// some requests, and hides whether it has sent one.
package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials/insecure"

	"raftlab/gallery/client"
)

// session is the state of one client.
type session struct {
	lasts    context.Context
	watching *stream // the only stream of this client, or nil
}

// node is the connection to one member.
type node struct {
	*session
	endpoint    string
	conn        *grpc.ClientConn
	kv          pb.KVClient
	leases      pb.LeaseClient
	maintenance pb.MaintenanceClient

	revision int64     // in the last status
	hashed   time.Time // when a status last had a hash
}

func open(endpoint string) *node {
	// By default, gRPC waits up to two minutes before it connects again, and a restarted node would get no requests.
	again := grpc.ConnectParams{MinConnectTimeout: time.Second,
		Backoff: backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: 500 * time.Millisecond}}
	conn, err := grpc.NewClient("passthrough:///"+endpoint, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithConnectParams(again), grpc.WithDisableRetry(), grpc.WithNoProxy(),
		grpc.WithStaticStreamWindowSize(64<<10), // a growing window costs a ping after most replies, and hides a slow watcher
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)))
	if err != nil {
		panic(err) // the endpoint is not a valid address
	}
	return &node{endpoint: endpoint, conn: conn,
		kv: pb.NewKVClient(conn), leases: pb.NewLeaseClient(conn), maintenance: pb.NewMaintenanceClient(conn)}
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

var functions = map[string]func(*node, context.Context, client.Operation) client.Answer{
	"get": (*node).get, "peek": (*node).get, "put": (*node).put, "delete": (*node).delete, "cas": (*node).cas,
	"change": (*node).change, "change-many": (*node).change, "watch": (*node).watch, "read-at": (*node).readAt, "change-at": (*node).readAt,
	"grant": (*node).grant, "refresh": (*node).refresh, "exists": (*node).exists,
	"acquire": (*node).acquire, "release": (*node).release, "renew": (*node).renew, "fenced-write": (*node).fencedWrite,
	"status": (*node).status, "command": (*node).command,
}

func (n *node) do(ctx context.Context, op client.Operation) client.Answer {
	function := functions[op.Function]
	if function == nil {
		return client.Failed(fmt.Errorf("the client has no function %q", op.Function))
	}
	if err := n.connect(ctx); err != nil {
		return client.Failed(err)
	}
	return function(n, ctx, op)
}

// written returns the answer to a write that was sent. etcd's API guarantees call an operation complete only when the client has its
// reply, so after any error the write may still take effect.
func written(ok client.Answer, err error) client.Answer {
	if err != nil {
		return client.Unknown(err)
	}
	return ok
}

func main() {
	client.ServeAll(func(ctx context.Context) func(string) client.Handler {
		s := &session{lasts: ctx}
		return func(endpoint string) client.Handler {
			n := open(endpoint)
			n.session = s
			context.AfterFunc(ctx, func() { n.conn.Close() })
			return n.do
		}
	})
}
