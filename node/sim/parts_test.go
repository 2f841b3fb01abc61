package sim

import (
	"slices"
	"testing"
	"time"

	"raftlab/node/internal/kv"
	"raftlab/raft"
)

// The tests in this file build one part each, without a world.

func testEnv(plan Plan) env { return newEnv(plan, Options{}) }

func TestTheClockRunsEventsOfOneMomentInTheOrderOfTheirScheduling(t *testing.T) {
	var c clock
	var order []int
	for i, after := range []time.Duration{2, 1, 2, 1, 2, 1} {
		c.later(after, func() { order = append(order, i) })
	}
	for len(c.queue) > 0 {
		c.advance().do()
	}

	if want := []int{1, 3, 5, 0, 2, 4}; !slices.Equal(order, want) || c.now != 2 {
		t.Errorf("the events ran in the order %v until %v, want %v until 2ns", order, c.now, want)
	}
}

func TestTimeoutsOfClientsEndFirstAfterASuspension(t *testing.T) {
	var c clock
	c.later(time.Second, nil)
	c.schedule(event{at: 2 * time.Second, kind: evTimeout})
	c.suspend(time.Minute)

	if first, second := c.advance(), c.advance(); first.kind != evTimeout || first.at != time.Minute || second.at != time.Minute+time.Second {
		t.Errorf("the events are %+v and %+v, want the timeout at 1m and the call at 1m1s", first, second)
	}
}

func TestALinkStaysCutUntilItsLastPartitionEnds(t *testing.T) {
	n := network{env: testEnv(Plan{})}
	n.partition(Fault{Kind: Isolate, For: time.Second}, 0)
	n.partition(Fault{Kind: Mute, For: 2 * time.Second}, 0)

	n.clock.advance().do()
	if n.cut[0][1] == 0 || n.cut[1][0] > 0 {
		t.Error("after the isolation, the node must receive, but still be mute")
	}
	n.clock.advance().do()
	if n.linkFaults != (linkFaults{}) {
		t.Error("a link is still cut after both faults")
	}
}

func TestAnOrderedLinkLetsNoMessageOvertake(t *testing.T) {
	for _, ordered := range []bool{true, false} {
		n := network{env: testEnv(Plan{Ordered: ordered, LatencyMax: time.Second}), rng: newDice(1, networkStream)}
		var arrivals []time.Duration
		for range 100 {
			arrivals = append(arrivals, n.arrivalTime(0, 1, &raft.Message{}))
		}

		if slices.IsSorted(arrivals) != ordered {
			t.Errorf("with Ordered %v, the messages arrive at %v", ordered, arrivals)
		}
	}
}

func TestTheModelAppliesARetryOnceWhileItRemembersTheKey(t *testing.T) {
	m := newModel(1)
	for i, step := range []struct {
		idempotencyKey string
		version        raft.Index
	}{{"a", 1}, {"a", 1}, {"b", 3}, {"a", 4}} {
		at := raft.Index(i + 1)
		m.apply(kv.Command{Op: kv.Put, Key: "k", IdempotencyKey: step.idempotencyKey}, nil, raft.Entry{Index: at})
		if got := m.valueAt("k", at).index; got != step.version {
			t.Errorf("after entry %d, the key has the version %d, want %d", at, got, step.version)
		}
	}
}

func TestTheDiskAuditAcceptsOnlyAVoteThatIsDurable(t *testing.T) {
	for durable, fails := range map[raft.ID]bool{2: false, 3: true} {
		a := diskAudit{recorder: testEnv(Plan{}).recorder, id: 1}
		a.log.durable.hard = raft.HardState{Term: 5, Vote: durable}
		a.checkVote(&raft.Message{Type: raft.MsgVoteReply, To: 2, Term: 5})

		if (a.failure != nil) != fails {
			t.Errorf("with a vote for %v on the disk, a vote for n2 gives the failure %v", durable, a.failure)
		}
	}
}

func TestMembershipKeepsAMajorityOfVotersWithTheirData(t *testing.T) {
	e := testEnv(Plan{})
	nodes := newCluster(node{env: e}, func() raft.Index { return 1 })
	s := newMembership(e, nodes)
	s.committed.index = 1
	for range 3 {
		s.committed.Members = append(s.committed.Members, raft.Member{ID: nodes.add().id})
	}

	lost, intact := nodes.at(0), nodes.at(1)
	lost.lost = true
	if !s.mayRemove(lost.id) || s.mayRemove(intact.id) {
		t.Error("of three voters with one lost disk, only the one without a disk may be removed")
	}
}

func TestTheGeneratorNeverRepeatsAValue(t *testing.T) {
	g := generator{plan: &Plan{Value: 16, Txns: 0.3, Trees: 0.2, Expiring: 0.2}, rng: newDice(1, clientStream)}
	written := map[string]bool{}
	for range 1000 {
		x := &call{key: "k", use: &keyUse{}}
		g.choose(x)
		if x.value != "" && written[x.value] {
			t.Fatalf("two calls write %q", x.value)
		}
		written[x.value] = true
	}

	if len(written) < 500 {
		t.Errorf("only %d of 1000 calls write", len(written))
	}
}
