package server

import (
	"context"
	"io"
	"sync/atomic"
	"testing"

	"raftlab/node"
	"raftlab/raft"
)

// fakeNode wraps a real node. A test can replace the functions in its fields to change the behaviour of the node.
type fakeNode struct {
	Node
	propose   func(context.Context, []byte) (node.Applied, error)
	change    func(context.Context, raft.Change) (node.Applied, error)
	read      func(context.Context) (raft.Index, error)
	snapshot  func(context.Context) (raft.Index, error)
	backup    func(ctx, confirm context.Context) (raft.Snapshot, io.ReadCloser, int64, error)
	transfer  func(context.Context, raft.ID) (raft.ID, error)
	subscribe func() (<-chan node.Event, func())
	status    atomic.Pointer[func(node.Status) node.Status] // the server reads the status in the background too
}

func newFake(n Node) *fakeNode {
	return &fakeNode{Node: n, propose: n.Propose, change: n.ChangeMembership, read: n.ReadIndex, snapshot: n.TakeSnapshot,
		backup: n.Backup, transfer: n.Transfer, subscribe: n.Subscribe}
}

func (f *fakeNode) Propose(ctx context.Context, command []byte) (node.Applied, error) {
	return f.propose(ctx, command)
}
func (f *fakeNode) ChangeMembership(ctx context.Context, c raft.Change) (node.Applied, error) {
	return f.change(ctx, c)
}
func (f *fakeNode) Backup(ctx, confirm context.Context) (raft.Snapshot, io.ReadCloser, int64, error) {
	return f.backup(ctx, confirm)
}
func (f *fakeNode) Transfer(ctx context.Context, to raft.ID) (raft.ID, error) {
	return f.transfer(ctx, to)
}
func (f *fakeNode) ReadIndex(ctx context.Context) (raft.Index, error)    { return f.read(ctx) }
func (f *fakeNode) TakeSnapshot(ctx context.Context) (raft.Index, error) { return f.snapshot(ctx) }
func (f *fakeNode) Subscribe() (<-chan node.Event, func())               { return f.subscribe() }

func (f *fakeNode) Status() node.Status {
	if change := f.status.Load(); change != nil {
		return (*change)(f.Node.Status())
	}
	return f.Node.Status()
}

// changeStatus takes a function that receives the status of the real node, and returns the status for the server.
func (f *fakeNode) changeStatus(change func(node.Status) node.Status) { f.status.Store(&change) }

// startFake starts a cluster of one node, and puts a fakeNode between the node and its server.
func startFake(t testing.TB, change func(*Config)) (m *member, fake *fakeNode) {
	t.Helper()
	m = startOne(t, func(c *Config) {
		fake = newFake(c.Node)
		c.Node = fake
		if change != nil {
			change(c)
		}
	})
	return m, fake
}
