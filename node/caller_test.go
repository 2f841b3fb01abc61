package node

import (
	"encoding/binary"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/raft"
)

func TestNoRequestTakesEffectWithoutItsCaller(t *testing.T) {
	nodes, _ := threeNodes(t)
	gone := WithCaller(t.Context(), func() time.Duration { return 0 })
	leader, other := nodes[0].Status(), nodes[2].Status().ID
	for name, request := range map[string]func(*Node) error{
		"a write":    func(n *Node) error { _, err := n.Propose(gone, []byte("x")); return err },
		"a transfer": func(n *Node) error { _, err := n.Transfer(gone, other); return err },
		"a new member": func(n *Node) error {
			_, err := n.ChangeMembership(gone, raft.Change{Type: raft.AddLearner, Member: raft.Member{ID: 9, Address: "n9:8000"}})
			return err
		},
		"a removal": func(n *Node) error {
			_, err := n.ChangeMembership(gone, raft.Change{Type: raft.Remove, Member: raft.Member{ID: other}})
			return err
		},
	} {
		for _, n := range nodes[:2] {
			if err := request(n); !errors.Is(err, ErrAbandoned) {
				t.Errorf("%s at the %v, whose caller had gone, returned %v, want ErrAbandoned", name, n.Status().Role, err)
			}
		}
	}
	if now := nodes[0].Status(); now.Last != leader.Last || now.Role != raft.Leader {
		t.Errorf("after requests whose callers had gone, the log ends at entry %d and this node is %v; want entry %d and the leader", now.Last, now.Role, leader.Last)
	}
}

// The follower or the leader hangs while a forwarded request is on its way.
func TestTheLeaderRefusesARequestThatWasLongOnItsWay(t *testing.T) {
	nodes, w := threeNodes(t)
	var left atomic.Int64
	left.Store(int64(time.Minute))
	ctx := WithCaller(t.Context(), func() time.Duration { return time.Duration(left.Load()) })
	hang := func(patient bool) {
		w.delay = func(r request) {
			if r.kind == requestPropose {
				<-time.After(patienceMin + 50*time.Millisecond)
				if !patient {
					left.Store(0)
				}
				w.delay = nil
			}
		}
	}
	before := nodes[0].Status().Last
	hang(false)
	if _, err := nodes[1].Propose(ctx, []byte("x")); !errors.Is(err, ErrAbandoned) {
		t.Errorf("the caller left while the request was on its way, and Propose returned %v, want ErrAbandoned", err)
	}
	if last := nodes[0].Status().Last; last != before {
		t.Errorf("the caller left while the request was on its way, but the log grew by %d entries", last-before)
	}
	left.Store(int64(time.Minute))
	hang(true)
	if applied, err := nodes[1].Propose(ctx, []byte("x")); err != nil || applied.Index != before+1 {
		t.Errorf("the caller still waits for a late request, and Propose returned %+v and the error %v, want entry %d", applied, err, before+1)
	}
}

// A restarted leader has another timer, which begins at a random number.
func TestATimeOfAnotherTimerIsOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := newTimer(), newTimer()
		if left := a.left(a.now() + uint64(time.Second)); left <= 0 || left > time.Second {
			t.Errorf("a timer says that a time in one second is %v away", left)
		}
		for _, until := range []uint64{a.now() - 1, b.now() + uint64(time.Second), 0} {
			if left := a.left(until); left != 0 {
				t.Errorf("a time that is over, or from another timer, is %v away, want 0", left)
			}
		}
	})
}

func TestARequestIsEncodedAsTheReleaseBeforeDeadlinesDidUnlessItHasOne(t *testing.T) {
	change := request{kind: requestChange, change: raft.Change{Type: raft.AddLearner, Member: raft.Member{ID: 7, Address: "a"}}}
	want := append(binary.BigEndian.AppendUint64([]byte{2, byte(raft.AddLearner)}, 7), 'a')
	if got := change.encode(); string(got) != string(want) {
		t.Errorf("a membership change is encoded as %x, want %x", got, want)
	}
	for _, r := range []request{change, {kind: requestPropose, command: []byte("x")}} {
		r.timed, r.until = true, 1<<63
		if got, err := decodeRequest(r.encode()); err != nil || string(got.encode()) != string(r.encode()) || got.until != r.until {
			t.Errorf("%+v was decoded as %+v with error %v", r, got, err)
		}
	}
}
