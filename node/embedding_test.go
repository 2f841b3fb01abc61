package node_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"raftlab/internal/backend/ports"
	"raftlab/node"
	"raftlab/node/storage"
	"raftlab/node/transport"
	"raftlab/raft"
)

func freeMembers(t *testing.T, count raft.ID) (members []raft.Member) {
	t.Helper()
	for id := range count {
		address, reserved, err := ports.Free()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = reserved.Close() })
		members = append(members, raft.Member{ID: id + 1, Address: address})
	}
	return members
}

// embed starts a node as the README does.
func embed(t *testing.T, m raft.Member, cluster raft.ClusterID, founders []raft.Member) *node.Node {
	t.Helper()
	data, errData := storage.Open(t.TempDir(), storage.Founding{ID: m.ID, Cluster: cluster, Members: founders})
	peers, errPeers := transport.Listen(transport.Config{Self: m.ID, Address: m.Address, DialTimeout: time.Minute})
	if err := errors.Join(errData, errPeers); err != nil {
		t.Fatal(err)
	}

	n, err := node.Start(node.Config{
		ID: m.ID, Address: m.Address, Storage: data, Transport: peers, StateMachine: new(counter), Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		n.Stop()
		peers.Close()
		data.Close()
	})
	return n
}

func awaitReads(t *testing.T, n *node.Node) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for range time.Tick(10 * time.Millisecond) {
		_, err := n.ReadIndex(ctx)
		if err == nil {
			return
		}
		if ctx.Err() != nil {
			t.Fatalf("%v serves no read: %v", n.Status().ID, err)
		}
	}
}

func TestANodeThatHasFoundedItsOwnClusterIsNotAdded(t *testing.T) {
	t.Parallel()
	members := freeMembers(t, 5)
	first := embed(t, members[0], 1, members[:1])
	awaitReads(t, first)

	for name, newcomer := range map[string]*node.Node{
		"all nodes as its members": embed(t, members[1], 1, members[:3]),
		"only itself":              embed(t, members[3], 1, members[3:4]),
		"another cluster id":       embed(t, members[4], 2, members[4:]),
	} {
		_, err := first.ChangeMembership(t.Context(), raft.Change{Type: raft.AddLearner, Member: members[newcomer.Status().ID-1]})
		if !strings.Contains(fmt.Sprint(err), "without Founding.Members") {
			t.Errorf("a node with %s: got the error %v", name, err)
		}
	}
}

func TestNewNodesThatCouldElectASecondLeaderFail(t *testing.T) {
	t.Parallel()
	members := freeMembers(t, 3)
	first := embed(t, members[0], 1, members[:1])
	awaitReads(t, first)
	if _, err := first.ChangeMembership(t.Context(), raft.Change{Type: raft.AddLearner, Member: members[1]}); err != nil {
		t.Fatalf("a node that does not run yet is not added: %v", err)
	}

	for _, n := range []*node.Node{embed(t, members[1], 1, members), embed(t, members[2], 1, members)} {
		select {
		case err := <-n.Failed():
			if !strings.Contains(err.Error(), "bootstrapped with different members") {
				t.Errorf("the node has failed with %v", err)
			}
		case <-time.After(30 * time.Second):
			t.Fatalf("%v goes on as %v", n.Status().ID, n.Status().Role)
		}
	}
	awaitReads(t, first)
}

// Before storage.Open accepted a node without members, programs had only this way.
func TestOneNewNodeMayListItselfBesideTheVoters(t *testing.T) {
	t.Parallel()
	members := freeMembers(t, 2)
	first := embed(t, members[0], 1, members[:1])
	awaitReads(t, first)

	second := embed(t, members[1], 1, members)
	if _, err := first.ChangeMembership(t.Context(), raft.Change{Type: raft.AddLearner, Member: members[1]}); err != nil {
		t.Fatal(err)
	}
	awaitReads(t, second)
}

func TestListenRequiresItsTokenAtEachRoute(t *testing.T) {
	for _, config := range []transport.Config{{Token: "right"}, {Tokens: func() []string { return []string{"other", "", "right"} }}} {
		config.Address = freeMembers(t, 1)[0].Address
		peers, err := transport.Listen(config)
		if err != nil {
			t.Fatal(err)
		}
		defer peers.Close()
		peers.Attach(embed(t, raft.Member{ID: 1, Address: "127.0.0.1:0"}, 1, freeMembers(t, 1)))

		for _, path := range []string{transport.Path, transport.SnapshotPath} {
			for _, token := range []string{"", "righ", "right"} {
				request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+config.Address+path, nil)
				request.Close = true
				transport.Authorize(request.Header, token)
				reply, err := http.DefaultClient.Do(request)
				if err != nil {
					t.Fatal(err)
				}
				reply.Body.Close()

				if refused := reply.StatusCode == http.StatusUnauthorized; refused == (token == "right") {
					t.Errorf("%s with the token %q gets %s", path, token, reply.Status)
				}
			}
		}
	}
}
