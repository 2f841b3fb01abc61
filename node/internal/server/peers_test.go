package server

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"raftlab/node"
	"raftlab/node/internal/format"
	"raftlab/raft"
)

func TestANodeJoinsAndLeaves(t *testing.T) {
	members, _ := startThree(t, nil)
	leader := members[0]
	var list struct {
		Index uint64
		Peers []peerReply
	}
	decode(t, do(t, members[1], "GET", "/__pyraft/peers", "").want(t, 200), &list)
	if len(list.Peers) != 3 || list.Index == 0 {
		t.Fatalf("the list of members is %+v, want three members and an index", list)
	}
	for _, p := range list.Peers {
		if p.Learner || p.Leader != (p.Address == leader.address) || p.Self != (p.Address == members[1].address) {
			t.Errorf("the list of members contains %+v; want no learner, Leader only for %s, and Self only for %s", p, leader.address, members[1].address)
		}
	}
	// A repeated membership request succeeds at any node, but changes nothing.
	var change changeReply
	decode(t, do(t, members[2], "PUT", "/__pyraft/peer/"+members[1].address, "").want(t, 200), &change)
	if !change.Success || change.Status != "ok" || change.Term == 0 || change.Voters != 3 || change.ID != hexID(2) {
		t.Errorf("adding a member a second time got the reply %+v, want success with 3 voters", change)
	}
	do(t, members[1], "PUT", "/__pyraft/peer/"+leader.address, "").want(t, 200)
	decode(t, do(t, members[1], "DELETE", "/__pyraft/peer/"+members[2].address, "").want(t, 200), &change)
	if !change.Success || change.Voters != 2 || change.ID != hexID(3) {
		t.Errorf("removing a member got the reply %+v, want success with 2 voters", change)
	}
	// Removing an unknown address succeeds, as in PyRaft, but proposes nothing.
	last := leader.node.Status().ConfigurationIndex
	decode(t, do(t, members[1], "DELETE", "/__pyraft/peer/"+members[2].address, "").want(t, 200), &change)
	decode(t, do(t, leader, "DELETE", "/__pyraft/peer/nowhere:1", "").want(t, 200), &change)
	if now := leader.node.Status().ConfigurationIndex; !change.Success || now != last || !strings.Contains(change.Message, "no member has this address") {
		t.Errorf("removing an unknown address got the reply %+v, and the configuration moved from entry %d to %d; want success, a message and no new entry", change, last, now)
	}
	if !strings.HasPrefix(change.Message, "nothing was removed") || !strings.Contains(change.Message, leader.address) {
		t.Errorf("the message is %q, want one that says that nothing was removed, and lists the members", change.Message)
	}
	do(t, leader, "DELETE", "/__pyraft/peer/"+members[1].address, "").want(t, 200)
	do(t, leader, "DELETE", "/__pyraft/peer/"+leader.address, "").wantError(t, 409, "last_voter")
}

// A follower can apply an entry some microseconds before its status contains the configuration of this entry.
func TestAMembershipRequestWaitsForTheLatestConfiguration(t *testing.T) {
	var old atomic.Int32 // how many more times the node returns the status from before the first entry
	m, fake := startFake(t, func(c *Config) {
		c.Node.(*fakeNode).changeStatus(func(s node.Status) node.Status {
			if old.Add(-1) >= 0 {
				s.Last, s.Configuration = 0, raft.Configuration{}
			}
			return s
		})
	})
	fake.read = func(ctx context.Context) (raft.Index, error) {
		defer old.Store(5)
		return fake.Node.ReadIndex(ctx)
	}
	do(t, m, "DELETE", "/__pyraft/peer/"+m.address, "").wantError(t, 409, "last_voter")
}

// joinedMeanwhile returns a request to add a member, at a node that hears of this member only after the leader has refused to add it
// again. The barrier that follows the refusal ends with `barrier`.
func joinedMeanwhile(t *testing.T, barrier error) reply {
	var hidden, refused atomic.Bool
	members, _ := startThree(t, func(c *Config) {
		fake := newFake(c.Node)
		fake.changeStatus(func(s node.Status) node.Status {
			if hidden.Load() {
				s.Configuration.Members = s.Configuration.Members[:2]
			}
			return s
		})
		fake.change = func(ctx context.Context, change raft.Change) (node.Applied, error) {
			defer refused.Store(hidden.Load())
			return fake.Node.ChangeMembership(ctx, change)
		}
		fake.read = func(ctx context.Context) (raft.Index, error) {
			if refused.Load() && barrier != nil {
				return 0, barrier
			}
			if refused.Load() {
				hidden.Store(false)
			}
			return fake.Node.ReadIndex(ctx)
		}
		c.Node = fake
	})
	hidden.Store(true)
	return do(t, members[1], "PUT", "/__pyraft/peer/"+members[2].address, "")
}

func TestARepeatedJoinSucceedsAtANodeThatHasNotHeardOfTheFirst(t *testing.T) {
	joinedMeanwhile(t, nil).want(t, 200)
}

func TestARepeatedJoinIsNotRefusedByANodeThatCannotLearnTheMembers(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		joinedMeanwhile(t, raft.ErrNoLeader).wantError(t, 503, "no_leader")
	})
}

func TestAnInvalidMembershipRequestIsRefused(t *testing.T) {
	m := startOne(t, nil)
	otherCluster := start(t, newNetwork(), 7, 0xbad, nil)
	sameID := start(t, newNetwork(), 1, 0, nil)
	page := replying(t, "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello")
	gone, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	gone.Close()
	last := m.node.Status().Last
	for _, c := range []struct {
		address    string
		status     int
		code, says string
	}{
		{"x", 400, "bad_address", "missing port"},
		{"x:", 400, "bad_address", "port"},
		{":8000", 400, "bad_address", "host"},
		{"x:0", 400, "bad_address", "1 to 65535"},
		{"x:65536", 400, "bad_address", "1 to 65535"},
		{"x:08000", 400, "bad_address", "1 to 65535"},
		{"x:http", 400, "bad_address", "1 to 65535"},
		{"0.0.0.0:8000", 400, "bad_address", "unspecified or multicast"},
		{"%5B::%5D:8000", 400, "bad_address", "unspecified or multicast"},
		{"::1:8000", 400, "bad_address", "too many colons"},
		{"a%20b:8000", 400, "bad_address", "host name"},
		{"a@b:8000", 400, "bad_address", "host name"},
		{"a%2Fb:8000", 400, "bad_address", "host name"},
		{strings.Repeat("a", 254) + ":1", 400, "bad_address", "too long"},
		{gone.Addr().String(), 503, "peer_unreachable", "no response from " + gone.Addr().String()},
		{page, 400, "not_a_member", "is not raftd"},
		{otherCluster.address, 409, "other_cluster", "belongs to cluster 0000000000000bad"},
		{sameID.address, 409, "member_exists", "already a member under another address, " + m.address},
	} {
		r := do(t, m, "PUT", "/__pyraft/peer/"+c.address, "")
		f := r.wantError(t, c.status, c.code)
		if !strings.Contains(f.Message, c.says) {
			t.Errorf("%.60s: the error message %q does not contain %q", r.what, f.Message, c.says)
		}
		if c.code == "bad_address" {
			do(t, m, "DELETE", "/__pyraft/peer/"+c.address, "").wantError(t, 400, "bad_address")
		}
	}
	do(t, m, "PUT", "/__pyraft/peer/x:1?timeout=nonsense", "").wantError(t, 400, "bad_parameter")
	if now := m.node.Status().Last; now != last {
		t.Errorf("the refused requests extended the log from %d to %d, want no new entry", last, now)
	}
}

// After a 503 reply, the joining node tries again. After a 4xx reply, it would give up.
func TestAJoiningNodeThatIsNotReadyGetsStatus503(t *testing.T) {
	m := startOne(t, nil)
	for name, reply := range map[string]string{
		"the connection is cut":    "HTTP/1.1 200 OK\r\nContent-Length: 500\r\n\r\n{",
		"raftd is starting":        "HTTP/1.1 200 OK\r\n" + format.Header + ": " + format.Text() + "\r\nContent-Length: 15\r\n\r\n" + `{"starting":""}`,
		"a proxy finds no backend": "HTTP/1.1 502 Bad Gateway\r\nContent-Length: 5\r\n\r\nhello",
	} {
		t.Run(name, func(t *testing.T) {
			do(t, m, "PUT", "/__pyraft/peer/"+replying(t, reply), "").wantError(t, 503, "peer_unreachable")
		})
	}
}

func TestEachAddressHasOneCanonicalForm(t *testing.T) {
	for given, want := range map[string]string{
		"n2:8000": "n2:8000", "N2.Example:8000": "n2.example:8000", "[::1]:8001": "[::1]:8001",
		"[0:0::1]:8001": "[::1]:8001", "127.0.0.1:1": "127.0.0.1:1", "my_host-1:65535": "my_host-1:65535",
	} {
		if got, f := peerAddress(given); f != nil || got != want {
			t.Errorf("peerAddress(%q) returned %q (error %v), want %q", given, got, f, want)
		}
	}
}

// The configuration contains the first node's address as written on the command line, such as Node1:8000. The server converts the
// address in a request to the canonical form node1:8000, and must still find the member.
func TestAMemberIsFoundByAnyFormOfItsAddress(t *testing.T) {
	m, fake := startFake(t, nil)
	fake.changeStatus(func(s node.Status) node.Status {
		s.Configuration = raft.Configuration{Members: append(s.Configuration.Members[:1:1], raft.Member{ID: 2, Address: "Node1:8000"})}
		return s
	})
	var removed raft.Member
	fake.change = func(_ context.Context, c raft.Change) (node.Applied, error) {
		removed = c.Member
		return node.Applied{}, nil
	}
	callHandler(m.server, "DELETE", "/__pyraft/peer/Node1:8000", "").want(t, 200)
	if removed.ID != 2 {
		t.Errorf("the reply was 200, but the node removed the member %+v, want member 2", removed)
	}
}

// If a GET fails without a majority, the error message suggests a stale read. The message for a membership change must not
// contain this advice.
func TestAMembershipChangeWithoutAMajorityChangesNothing(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		members, network := startThree(t, nil)
		network.Cut(2, true)
		network.Cut(3, true)
		f := do(t, members[0], "DELETE", "/__pyraft/peer/"+members[1].address+"?timeout=50ms", "").wantError(t, 503, "timeout")
		if !strings.Contains(f.Message, "nothing was changed") || strings.Contains(f.Message, "stale") {
			t.Errorf("the error message must say that nothing was changed, and must not suggest a stale read: %s", f.Message)
		}
	})
}

// An operator wants to remove the dead member, but names a running member by mistake.
func TestARemovalThatWouldStopTheClusterIsRefused(t *testing.T) {
	members, network := startThree(t, nil)
	leader, running, dead := members[0], members[1], members[2]
	network.Cut(3, true)
	f := do(t, running, "DELETE", "/__pyraft/peer/"+running.address, "").wantError(t, 409, "no_majority")
	if !strings.Contains(f.Message, "still receiving a snapshot: "+dead.address+";") {
		t.Errorf("the error message must name only the silent member %s: %s", dead.address, f.Message)
	}
	do(t, running, "DELETE", "/__pyraft/peer/"+dead.address, "").want(t, 200)
	do(t, running, "DELETE", "/__pyraft/peer/"+running.address, "").want(t, 200)
	do(t, leader, "PUT", "/k", "v").want(t, 200)
}

// A node that lost its data restarts at its old address with a new id.
func TestANodeWithAReplacedDataDirectoryIsRefused(t *testing.T) {
	members, network := startThree(t, nil)
	fresh := start(t, newNetwork(), 9, 0, nil)
	leader := members[0]
	old := members[2].address
	swap := func(ctx context.Context, network, address string) (net.Conn, error) {
		if address == old {
			address = fresh.address
		}
		return (&net.Dialer{}).DialContext(ctx, network, address)
	}
	leader.server.nodes = newNodeClient(swap, new(Tokens))
	network.Cut(3, true)
	f := do(t, leader, "PUT", "/__pyraft/peer/"+old, "").wantError(t, 409, "address_taken")
	if !strings.Contains(f.Message, "DELETE /__pyraft/peer/"+old) {
		t.Errorf("the error message does not say how to remove the old member: %s", f.Message)
	}
	leader.server.Close()
}

func TestReplaceRemovesTheOldMemberBeforeItAddsTheNewNode(t *testing.T) {
	clock, expire := expiring(t)
	m, fake := startFake(t, func(c *Config) { c.Clock = clock })
	fresh := start(t, newNetwork(), 9, 0, nil)
	fake.changeStatus(func(s node.Status) node.Status {
		s.Configuration = raft.Configuration{Members: append(s.Configuration.Members[:1:1], raft.Member{ID: 2, Address: fresh.address})}
		return s
	})
	var changes []string
	fake.change = func(_ context.Context, c raft.Change) (node.Applied, error) {
		if changes = append(changes, fmt.Sprintf("%v %d", c.Type, c.Member.ID)); len(changes) == 2 {
			expire()
		}
		return node.Applied{}, nil
	}
	callHandler(m.server, "PUT", "/__pyraft/peer/"+fresh.address+"?replace&timeout=40s", "").wantError(t, 504, "timeout") // fake.change adds no member, so the new node never becomes a voter
	if want := []string{"remove 2", "add learner 9"}; !slices.Equal(changes, want) {
		t.Errorf("the node proposed the changes %q, want %q", changes, want)
	}
}

// withSilentLearner starts a leader, and a node with the id 2 that the leader cannot reach. A request to add this node times out when the
// node is a learner.
func withSilentLearner(t *testing.T) (leader, joiner *member, network *network) {
	t.Helper()
	network = newNetwork()
	clock, expire := expiring(t)
	leader = startOneOn(t, network, func(c *Config) {
		fake := newFake(c.Node)
		fake.change = func(ctx context.Context, change raft.Change) (node.Applied, error) {
			applied, err := fake.Node.ChangeMembership(ctx, change)
			if change.Type == raft.AddLearner && err == nil {
				eventually(t, "the leader follows the progress of the new node", func() bool {
					return slices.ContainsFunc(fake.Status().Peers, func(p node.PeerStatus) bool { return p.ID == 2 })
				})
				expire()
			}
			return applied, err
		}
		c.Node, c.Clock = fake, clock
	})
	joiner = start(t, network, 2, 0, nil)
	network.Cut(2, true)
	return leader, joiner, network
}

func TestAddingANodeThatCannotCatchUpGetsStatus504(t *testing.T) {
	leader, joiner, _ := withSilentLearner(t)
	f := do(t, leader, "PUT", "/__pyraft/peer/"+joiner.address+"?timeout=40s", "").wantError(t, 504, "timeout")
	for _, says := range []string{joiner.address + " is still a learner (0 of ", "repeat the request", "DELETE /__pyraft/peer/" + joiner.address} {
		if !strings.Contains(f.Message, says) {
			t.Errorf("the error message %q does not contain %q", f.Message, says)
		}
	}
	if m, ok := leader.node.Status().Configuration.Find(2); !ok || !m.Learner {
		t.Errorf("the message says that the joining node is a learner, but the member is %+v", m)
	}
	// The error message suggests a DELETE request, which succeeds although the learner is still partitioned.
	do(t, leader, "DELETE", "/__pyraft/peer/"+joiner.address, "").want(t, 200)
}

// A request to add a partitioned learner times out. After the partition has healed, the same request succeeds.
func TestASlowLearnerBecomesAVoterWhenItHasCaughtUp(t *testing.T) {
	leader, joiner, network := withSilentLearner(t)
	do(t, leader, "PUT", "/__pyraft/peer/"+joiner.address+"?timeout=40s", "").wantError(t, 504, "timeout")
	network.Cut(2, false)
	do(t, leader, "PUT", "/__pyraft/peer/"+joiner.address+"?timeout=20s", "").want(t, 200)
	if !leader.node.Status().Configuration.IsVoter(2) {
		t.Error("the reply was 200, but the node is not a voter")
	}
}

// The new node is a voter as soon as the configuration is in the log. But a new leader can overwrite this entry until it is
// committed.
func TestAddingANodeGetsStatus504UntilTheConfigurationIsCommitted(t *testing.T) {
	clock, expire := expiring(t)
	m, fake := startFake(t, func(c *Config) { c.Clock = clock })
	joiner := start(t, newNetwork(), 2, 0, nil)
	var added atomic.Bool
	fake.changeStatus(func(s node.Status) node.Status {
		if added.Load() {
			s.Configuration = raft.Configuration{Members: append(s.Configuration.Members[:1:1], raft.Member{ID: 2, Address: joiner.address})}
			s.ConfigurationIndex = s.Commit + 1
		}
		return s
	})
	fake.change = func(context.Context, raft.Change) (node.Applied, error) {
		added.Store(true)
		expire()
		return node.Applied{}, nil
	}
	callHandler(m.server, "PUT", "/__pyraft/peer/"+joiner.address+"?timeout=40s", "").wantError(t, 504, "timeout")
}

func TestFailedMembershipChangesGetTheRightStatus(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		m, fake := startFake(t, nil)
		joiner := start(t, newNetwork(), 2, 0, nil)
		for _, c := range []struct {
			err    error
			status int
			code   string
			retry  bool
		}{
			{node.ErrChangePending, 409, "change_pending", true},
			{raft.ErrMemberExists, 409, "member_exists", false},
			{raft.ErrLastVoter, 409, "last_voter", false},
			{node.ErrNotLeader, 503, "not_leader", true},
			{node.ErrNotReady, 503, "not_ready", true},
			{node.ErrUnknown, 504, "unknown", false},
			{context.DeadlineExceeded, 504, "timeout", false},
		} {
			fake.change = func(context.Context, raft.Change) (node.Applied, error) {
				return node.Applied{}, fmt.Errorf("node: %w", c.err)
			}
			for _, request := range [][2]string{{"PUT", joiner.address}, {"DELETE", m.address}} {
				r := callHandler(m.server, request[0], "/__pyraft/peer/"+request[1], "")
				if r.wantError(t, c.status, c.code); (r.h.Get("Retry-After") != "") != c.retry {
					t.Errorf("if the node returns the error %[2]v, the reply to %[1]s has Retry-After %[3]q; want the header to be present: %[4]t", request[0], c.err, r.h.Get("Retry-After"), c.retry)
				}
			}
		}
		fake.change = func(context.Context, raft.Change) (node.Applied, error) {
			return node.Applied{}, raft.ErrUnknownMember
		}
		callHandler(m.server, "DELETE", "/__pyraft/peer/"+m.address, "").want(t, 200) // success, because the member was already removed
	})
}

func TestANodeReportsItsIdentity(t *testing.T) {
	m := startOne(t, nil)
	joiner := start(t, newNetwork(), 0xabc, 0, nil)
	var got Identity
	decode(t, do(t, m, "GET", IdentityPath, "").want(t, 200), &got)
	if want := (Identity{ID: "0000000000000001", Cluster: "00000000000000c1", Address: m.address}); got != want {
		t.Errorf("the node reported the identity %+v, want %+v", got, want)
	}
	decode(t, do(t, joiner, "GET", IdentityPath, "").want(t, 200), &got)
	if got.ID != "0000000000000abc" || got.Cluster != "" {
		t.Errorf("a node without a cluster reported the identity %+v, want id 0000000000000abc and no cluster", got)
	}
}

// The new node is too old for the log of the cluster. If the old member were removed first, the cluster would have lost a voter although
// the reply says that nothing was changed.
func TestARefusedReplacementRemovesNoMember(t *testing.T) {
	m, fake := startFake(t, nil)
	fresh := start(t, newNetwork(), 9, 0, nil)
	fake.changeStatus(func(s node.Status) node.Status {
		s.Configuration = raft.Configuration{Members: append(s.Configuration.Members[:1:1], raft.Member{ID: 2, Address: fresh.address})}
		s.FormatLevel = format.Latest + 1
		return s
	})
	fake.change = func(_ context.Context, c raft.Change) (node.Applied, error) {
		t.Errorf("the node proposed the change %v %d", c.Type, c.Member.ID)
		return node.Applied{}, nil
	}
	callHandler(m.server, "PUT", "/__pyraft/peer/"+fresh.address+"?replace", "").wantError(t, 409, memberTooOld)
}

func TestAReplacementThatIsOnlyHalfDoneIsNotReportedAsRefused(t *testing.T) {
	m, fake := startFake(t, nil)
	fresh := start(t, newNetwork(), 9, 0, nil)
	fake.changeStatus(func(s node.Status) node.Status {
		s.Configuration = raft.Configuration{Members: append(s.Configuration.Members[:1:1], raft.Member{ID: 2, Address: fresh.address})}
		return s
	})
	fake.change = func(_ context.Context, c raft.Change) (node.Applied, error) {
		if c.Type == raft.Remove {
			return node.Applied{Index: 1}, nil
		}
		return node.Applied{}, node.ErrChangePending
	}
	callHandler(m.server, "PUT", "/__pyraft/peer/"+fresh.address+"?replace", "").wantError(t, 504, "change_pending")
}

func TestANodeWithTooLittleMemoryForTheDataCannotJoin(t *testing.T) {
	m, fake := startFake(t, nil)
	do(t, m, "PUT", "/k", strings.Repeat("x", 10_000)).want(t, 200)
	dataBytes, _ := m.store.StateBytes()
	fake.change = func(_ context.Context, c raft.Change) (node.Applied, error) {
		t.Errorf("the node proposed the change %v %d", c.Type, c.Member.ID)
		return node.Applied{}, node.ErrStopped
	}
	small := start(t, newNetwork(), 9, 0, func(c *Config) {
		limited := newFake(c.Node)
		limited.changeStatus(func(s node.Status) node.Status {
			s.StateBytesMax = 9000
			return s
		})
		c.Node = limited
	})

	f := do(t, m, "PUT", "/__pyraft/peer/"+small.address, "").wantError(t, 409, "too_little_memory")
	if !strings.Contains(f.Message, "9000 bytes") || !strings.Contains(f.Message, fmt.Sprint(dataBytes, " bytes")) {
		t.Errorf("the message lacks a size: %s", f.Message)
	}
}
