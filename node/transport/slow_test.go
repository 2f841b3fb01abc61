package transport

import (
	"bytes"
	"context"
	"io"
	"slices"
	"testing"
	"time"

	"raftlab/raft"
)

// slowLink connects two nodes by a link with the given rate in bytes per second. Like a real network, the link can buffer
// megabytes.
func slowLink(t *testing.T, rate int64, change func(*setup)) (a, b *testNode) {
	t.Helper()
	a, b = newNode(t, 1, nil), newNode(t, 2, change)
	link := newProxy(t, b.address)
	link.set(func() { link.rate = rate })
	a.SetMembers([]raft.Member{{ID: 2, Address: link.address}})
	a.connected(t, 2)
	return a, b
}

func (n *testNode) large(to raft.ID, size int) raft.Message {
	m := n.message(to, 1000)
	m.Entries, m.Ordered = []raft.Entry{{Index: 1001, Data: bytes.Repeat([]byte("x"), size)}}, true
	return m
}

// smallUntil sends small messages one after the other, until `done` returns true for a received message. It returns the number of
// small messages that have arrived.
func smallUntil(t *testing.T, a, b *testNode, done func(raft.Message) bool) (arrived int) {
	t.Helper()
	deadline := time.After(30 * time.Second)
	for {
		a.Send([]raft.Message{a.message(2, 1)})
		for small := false; !small; {
			select {
			case m := <-b.got:
				if done(m) {
					return arrived
				}
				small = len(m.Entries) == 0
			case <-deadline:
				t.Fatalf("within 30 s, %d small messages arrived, but not the expected message; the sender has the statistics %+v", arrived, a.peer(2))
			}
		}
		arrived++
	}
}

func TestSmallMessagesDoNotWaitForALargeOne(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a, b := slowLink(t, 512<<10, nil)
		a.Send([]raft.Message{a.large(2, 1<<20)}) // a message that takes two seconds on the link
		arrived := smallUntil(t, a, b, func(m raft.Message) bool {
			return len(m.Entries) == 1 && len(m.Entries[0].Data) == 1<<20
		})
		if arrived < 8 {
			t.Errorf("%d small messages arrived before the large one, which takes 2 s; want at least 8", arrived)
		}
		if p := a.peer(2); p.Connects != 1 || p.Dropped != 0 {
			t.Errorf("the sender has the statistics %+v, want one connection and no dropped message", p)
		}
	})
}

func TestSmallMessagesDoNotWaitForASnapshot(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		received := make(chan struct{})
		a, b := slowLink(t, 512<<10, func(c *setup) {
			c.ReceiveSnapshot = func(_ context.Context, _ raft.Message, body io.Reader) error {
				_, err := io.Copy(io.Discard, body)
				close(received)
				return err
			}
		})
		sent := make(chan error, 1)
		go func() {
			m := a.message(2, 100)
			m.Type = raft.MsgSnapshot
			sent <- a.SendSnapshot(t.Context(), m, 1<<20, bytes.NewReader(make([]byte, 1<<20)))
		}()
		arrived := smallUntil(t, a, b, func(raft.Message) bool {
			select {
			case <-received:
				return true
			default:
				return false
			}
		})
		if err := <-sent; err != nil || arrived < 8 {
			t.Errorf("%d small messages arrived during the transfer of a snapshot, which takes 2 s; want at least 8; SendSnapshot returned error %v, want none", arrived, err)
		}
	})
}

func TestQueuedEntriesOfAnOldTermAreDropped(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a, b := slowLink(t, 512<<10, nil)
		old := a.large(2, 4<<20)
		old.Term = 1
		next := a.large(2, 1<<10)
		next.Term = 2
		short := a.large(2, 1<<10)
		short.Term = 1
		a.Send(append([]raft.Message{old}, slices.Repeat([]raft.Message{short}, 1000)...))
		smallUntil(t, a, b, func(raft.Message) bool { return a.peer(2).Queued == 1000 }) // from now on, the large message is being sent
		a.Send([]raft.Message{next})
		smallUntil(t, a, b, func(m raft.Message) bool {
			if m.Term == 1 {
				t.Error("the transport sent an entry of term 1 after a message of term 2 was queued")
			}
			return m.Term == 2
		})
	})
}

// The reply to a pre-vote has the next term, which the sender may never enter. The sender may still become leader of the present term.
func TestEntriesOfThePresentTermAreSentAfterAPreVoteForTheNextTerm(t *testing.T) {
	q := outgoing{}
	q.push(raft.Message{Type: raft.MsgPreVoteReply, Term: 6})
	q.push(raft.Message{Type: raft.MsgAppend, Term: 5, Entries: []raft.Entry{{Term: 5, Index: 1}}, Ordered: true})
	if n := q.dropStale(); n != 0 {
		t.Error("the queue dropped the entries of term 5, although no message shows that the sender has entered term 6")
	}
}
