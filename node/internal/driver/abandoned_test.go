package driver

import (
	"errors"
	"testing"
	"time"

	"raftlab/raft"
)

// A caller gives up while its command waits for the disk, or for a suspended process.
func TestACommandWhoseCallerHasGoneNeverEntersTheLog(t *testing.T) {
	cl := newCluster(t, 3)
	cl.elect(1)
	before := cl.drivers[1].raft.LastIndex()
	var got error
	cl.drivers[1].Propose([]Proposal{
		{Command: []byte("gone"), Answer: func(_ Applied, err error) { got = err }, Left: func() time.Duration { return 0 }},
		{Command: []byte("here"), Answer: func(Applied, error) {}, Left: func() time.Duration { return 1 }},
	})
	cl.settle()
	if last := cl.drivers[1].raft.LastIndex(); !errors.Is(got, ErrAbandoned) || last != before+1 {
		t.Errorf("a caller had gone, and another one waited: the first got the error %v, want ErrAbandoned; the log grew by %d entries, want 1", got, last-before)
	}
}

// A removal waits until the remaining voters have replied. Its client can leave in this time.
func TestARemovalWhoseCallerHasGoneIsNeverProposed(t *testing.T) {
	cl := newCluster(t, 3)
	cl.elect(1)
	left, before := time.Minute, cl.drivers[1].raft.LastIndex()
	var got error
	cl.drivers[1].ChangeWhile(func() time.Duration { return left }, raft.Change{Type: raft.Remove, Member: raft.Member{ID: 3}}, func(_ Applied, err error) { got = err })
	if !cl.drivers[1].Removing() {
		t.Fatal("the removal was proposed before the remaining voters had replied")
	}
	left = 0
	for range 20 {
		cl.drivers[1].Tick()
		cl.settle()
	}
	if last := cl.drivers[1].raft.LastIndex(); !errors.Is(got, ErrAbandoned) || last != before {
		t.Errorf("the caller had gone before the removal was proposed: it got the error %v, want ErrAbandoned; the log grew by %d entries, want none", got, last-before)
	}
}
