package transport

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"raftlab/internal/backend/ports"
	"raftlab/node/internal/format"
	"raftlab/node/internal/wire"
	"raftlab/raft"
)

func TestMessagesArriveCompleteAndInOrder(t *testing.T) {
	a, b := newNode(t, 1, nil), newNode(t, 2, nil)
	a.SetMembers([]raft.Member{a.member(), b.member()})
	a.connected(t, 2)
	for i := range 2000 {
		m := a.message(2, i)
		m.Entries = []raft.Entry{{Term: 1, Index: raft.Index(i), Data: bytes.Repeat([]byte{byte(i)}, i)}}
		a.Send([]raft.Message{m})
	}
	for i := range 2000 {
		m := <-b.got
		if m.Index != raft.Index(i) || !bytes.Equal(m.Entries[0].Data, bytes.Repeat([]byte{byte(i)}, i)) {
			t.Fatalf("message %d arrived with index %v, or with the wrong data", i, m.Index)
		}
	}
	eventually(t, "n1 counts 2000 sent messages, and n2 counts 2000 received messages", func() bool { return a.peer(2).Sent == 2000 && b.Stats().Received == 2000 })
	if n := a.log.count("peer connected"); n != 1 {
		t.Errorf("the node logged the connection %d times, want once", n)
	}
}

func TestRefusedPeerIsLoggedOnce(t *testing.T) {
	for _, c := range []struct {
		name string
		to   raft.ID
		own  raft.ClusterID
		says string
	}{
		{"another cluster", 2, 0xbad, "this node is in cluster 0000000000000bad, not in 0000000000c0ffee"},
		{"another node", 3, ours, "this is node n2, not n3"},
	} {
		t.Run(c.name, func(t *testing.T) {
			a, b := newNode(t, 1, nil), newNode(t, 2, nil)
			b.cluster.Store(uint64(c.own))
			a.SetMembers([]raft.Member{{ID: c.to, Address: b.address}})
			eventually(t, "n2 refuses five streams", func() bool { return b.Stats().Refused >= 5 })
			if n, m := a.log.count("peer refused the stream"), b.log.count("refused a stream"); n != 1 || m != 1 {
				t.Errorf("n1 logged %d refused streams and n2 logged %d, want one log line on each node", n, m)
			}
			if a.log.count(c.says) != 1 || b.log.count(c.says) != 1 {
				t.Errorf("the reason %q is %d times in the log of n1 and %d times in the log of n2, want once in each log", c.says, a.log.count(c.says), b.log.count(c.says))
			}
		})
	}
}

// When a node is removed, its peers close its streams. The removed node connects again, and learns the reason from the refusal.
func TestRemovedNodeLearnsOfItsRemoval(t *testing.T) {
	var removed atomic.Bool
	told := make(chan raft.ID, 100)
	a := newNode(t, 1, func(c *setup) { c.OnRemoved = func(by raft.ID) { told <- by } })
	b := newNode(t, 2, func(c *setup) {
		c.Removed = func() []raft.ID {
			if removed.Load() {
				return []raft.ID{1}
			}
			return nil
		}
	})
	c := newNode(t, 3, nil) // n3 does not know yet that n1 was removed
	a.SetMembers([]raft.Member{b.member(), c.member()})
	a.connected(t, 2)
	a.connected(t, 3)
	removed.Store(true)
	for range 3 {
		select {
		case by := <-told:
			if by != 2 {
				t.Errorf("n1 learned of its removal from n%d, want n2", by)
			}
		case <-time.After(10 * time.Second):
			t.Fatal("n1 did not learn of its removal within ten seconds")
		}
	}
	if a.peer(2).Connected || !a.peer(3).Connected {
		t.Errorf("connected to n2: %t, want false; connected to n3: %t, want true", a.peer(2).Connected, a.peer(3).Connected)
	}
	says := "node n1 was removed from this cluster and cannot rejoin with the same id"
	if n, m := a.log.count(says), b.log.count(says); n != 1 || m != 1 {
		t.Errorf("n1 logged its removal %d times, and n2 logged the removal of n1 %d times; want one log message at each node", n, m)
	}
}

func TestEachFieldOfAHandshakeIsChecked(t *testing.T) {
	n := newNode(t, 2, func(c *setup) { c.Removed = func() []raft.ID { return []raft.ID{9} } })
	good := map[string]string{"Connection": "Upgrade", "Upgrade": Protocol, headerCluster: "c0ffee", headerFrom: "1", headerTo: "2", format.Header: format.Text()}
	for _, c := range []struct {
		header, value string
		status        int
		says          string
	}{
		{"Upgrade", "raftlab-peer/99", 426, "supports the protocol raftlab-peer/1"},
		{"Upgrade", "", 426, "supports the protocol raftlab-peer/1"},
		{headerFrom, "", 400, headerFrom}, {headerFrom, "zz", 400, headerFrom}, {headerFrom, "0", 400, headerFrom},
		{headerTo, "12345678123456781", 400, headerTo}, {headerCluster, "0", 400, headerCluster},
		{headerAddress, strings.Repeat("a", 2000), 400, headerAddress},
		{headerTo, "3", 409, "this is node n2, not n3"}, {headerFrom, "2", 409, "two processes are using the same data"},
		{headerCluster, "bad", 409, "not in 0000000000000bad"},
		{headerFrom, "9", 410, "node n9 was removed"},
		{format.Header, "5", 409, "upgrade one release at a time"}, {format.Header, "", 409, "has format level 1"},
		{"method", "POST", 405, "GET"},
	} {
		method := "GET"
		if c.header == "method" {
			method = c.value
		}
		r, err := http.NewRequestWithContext(t.Context(), method, "http://"+n.address+Path, nil)
		if err != nil {
			t.Fatal(err)
		}
		for k, v := range good {
			r.Header.Set(k, v)
		}
		if c.header != "method" {
			r.Header.Set(c.header, c.value)
		}
		transport := &http.Transport{DisableKeepAlives: true}
		response, err := transport.RoundTrip(r)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(response.Body)
		_ = response.Body.Close()
		if err != nil || response.StatusCode != c.status || !strings.Contains(string(body), c.says) {
			t.Errorf("a handshake with %s: %.20q got status %d (want %d) and the answer %q (want %q)", c.header, c.value, response.StatusCode, c.status, body, c.says)
		}
	}
}

func TestSlowPeerDoesNotDelayOthers(t *testing.T) {
	release := make(chan struct{})
	a, fast := newNode(t, 1, func(c *setup) { c.QueueMessages = 100 }), newNode(t, 2, nil)
	slow := newNode(t, 3, func(c *setup) { c.Deliver = func(raft.Message) { <-release } })
	defer close(release) // let Deliver return, because Close of the slow peer waits for it
	a.SetMembers([]raft.Member{fast.member(), slow.member()})
	a.connected(t, 2)
	a.connected(t, 3)
	large := []raft.Entry{{Data: make([]byte, 100<<10)}}
	for i := range 1000 { // 100 MB for the slow peer, more than its sockets and queue can hold
		m := a.message(3, i)
		m.Entries = large
		start := time.Now()
		a.Send([]raft.Message{m, a.message(2, i)})
		if took := time.Since(start); took > 10*time.Second {
			t.Fatalf("Send took %v, want it to return without waiting for the slow peer", took)
		}
		if m := <-fast.got; m.Index != raft.Index(i) {
			t.Fatalf("the fast peer got message %d, want message %d", m.Index, i)
		}
	}
	if a.peer(3).Dropped == 0 || a.peer(2).Dropped != 0 {
		t.Errorf("the transport dropped %d messages to the slow peer (want at least 1) and %d messages to the fast peer (want 0)", a.peer(3).Dropped, a.peer(2).Dropped)
	}
}

// A cut link closes its connections. A stalled link keeps them open, so the transport must detect that no data arrives.
func TestMessagesArriveSoonAfterALinkIsHealed(t *testing.T) {
	for _, stall := range []bool{false, true} {
		t.Run(fmt.Sprint("stalled=", stall), func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				a, b := newNode(t, 1, impatient), newNode(t, 2, impatient)
				link := newProxy(t, b.address)
				a.SetMembers([]raft.Member{{ID: 2, Address: link.address}})
				a.connected(t, 2)
				link.set(func() { link.stalled, link.cut = stall, !stall })
				eventually(t, "n1 notices that the link is lost", func() bool { return !a.peer(2).Connected })
				a.Send([]raft.Message{a.message(2, 1)})
				eventually(t, "n1 drops the message that it cannot send", func() bool { return a.peer(2).Dropped > 0 })
				link.set(func() { link.stalled, link.cut = false, false })
				i := 2
				eventually(t, "a message arrives after the heal", func() bool {
					i++
					a.Send([]raft.Message{a.message(2, i)})
					return len(b.got) > 0
				})
				if m := <-b.got; m.Index == 1 {
					t.Error("the transport delivered a message that was queued before the heal")
				}
				if n, m := a.log.count("peer unreachable"), a.log.count("peer connected"); n != 1 || m != 2 {
					t.Errorf("n1 logged %d lost connections (want 1) and %d opened connections (want 2)", n, m)
				}
			})
		})
	}
}

func TestSilentStreamStaysOpen(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		a, b := newNode(t, 1, impatient), newNode(t, 2, impatient)
		link := newProxy(t, b.address)
		a.SetMembers([]raft.Member{{ID: 2, Address: link.address}})
		a.connected(t, 2)
		before := link.bytes.Load()
		// n1 sends a keep-alive of 8 bytes every 50 ms, so 30 of them take three times the idle timeout.
		eventually(t, "n1 sends 30 keep-alives", func() bool { return link.bytes.Load() >= before+30*8 })
		if p := a.peer(2); p.Connects != 1 || !p.Connected {
			t.Errorf("after 30 keep-alives, n1 has the statistics %+v, want the first stream still open", p)
		}
	})
}

func TestUnreachablePeerIsLoggedOnce(t *testing.T) {
	a := newNode(t, 1, nil)
	unused, reserved, err := ports.Free()
	if err != nil {
		t.Fatal(err)
	}
	defer reserved.Close()
	b := newNode(t, 2, nil)
	b.SetMembers([]raft.Member{{ID: 1, Address: unused}})
	eventually(t, "n2 drops more than 100 messages to n1", func() bool {
		b.Send([]raft.Message{b.message(1, 1)})
		return b.peer(1).Dropped > 100
	})
	eventually(t, "n2 logs once that n1 is unreachable, with the error", func() bool { return b.log.count("peer unreachable") == 1 && b.log.count(" error=") == 1 })
	b.SetMembers(nil)
	a.Send([]raft.Message{a.message(9, 1)})
	if a.Stats().Unaddressed != 1 {
		t.Errorf("after a message to the unknown node n9, the statistics are %+v, want Unaddressed = 1", a.Stats())
	}
}

func TestNewStreamReplacesTheOldOne(t *testing.T) {
	n := newNode(t, 2, nil)
	first := shake(t, n, 1)
	second := shake(t, n, 1)
	if err := first.SetReadDeadline(time.Now().Add(10 * time.Second)); err != nil {
		t.Fatal(err)
	}
	if _, err := io.Copy(io.Discard, first); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatal("after the peer opened a second stream, its first stream is still open")
	}
	m := raft.Message{Type: raft.MsgVote, Cluster: ours, From: 1, To: 2}
	frame, err := wire.AppendFrame(nil, &m)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := second.Write(frame); err != nil {
		t.Fatal(err)
	}
	if got := <-n.got; got.Type != raft.MsgVote {
		t.Fatalf("the second stream delivered the message %v, want the vote request", got)
	}
}

func TestMessageThatDoesNotMatchItsStreamIsDropped(t *testing.T) {
	n := newNode(t, 2, nil)
	conn := shake(t, n, 1)
	var frames []byte
	for _, m := range []raft.Message{
		{Type: raft.MsgVote, Cluster: ours, From: 5, To: 2}, {Type: raft.MsgVote, Cluster: ours, From: 1, To: 5},
		{Type: raft.MsgVote, Cluster: 5, From: 1, To: 2}, {Type: raft.MsgSnapshot, Cluster: ours, From: 1, To: 2, Term: 41},
		{Type: raft.MsgVote, Cluster: ours, From: 1, To: 2, Term: 42},
	} {
		var err error
		if frames, err = wire.AppendFrame(frames, &m); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := conn.Write(frames); err != nil {
		t.Fatal(err)
	}
	if m := <-n.got; m.Term != 42 || n.Stats().Rejected != 4 {
		t.Fatalf("the node delivered %v and has the statistics %+v, want only the message of term 42, and 4 rejected messages", m, n.Stats())
	}
	// A damaged frame must end the stream, because the beginning of the next frame is unknown.
	frames[len(frames)-1] ^= 1
	if _, err := conn.Write(frames); err != nil {
		t.Fatal(err)
	}
	if err := conn.SetReadDeadline(time.Now().Add(10 * time.Second)); err != nil {
		t.Fatal(err)
	}
	if _, err := io.Copy(io.Discard, conn); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatal("the stream is still open after a damaged frame")
	}
	if len(n.got) != 0 {
		t.Fatal("a damaged message was delivered")
	}
}

// A joining node knows neither its cluster nor the address of the leader. The joining node must send its replies to the address that
// the leader announces in the handshake.
func TestJoiningNodeAnswersTheLeaderBeforeItHasAConfiguration(t *testing.T) {
	leader, joiner := newNode(t, 1, nil), newNode(t, 2, nil)
	joiner.cluster.Store(0)
	leader.SetMembers([]raft.Member{leader.member(), joiner.member()})
	leader.connected(t, 2)
	leader.Send([]raft.Message{leader.message(2, 7)})
	if m := <-joiner.got; m.Cluster != ours || m.Index != 7 {
		t.Fatalf("the joining node received %v, want the message with index 7", m)
	}
	joiner.cluster.Store(uint64(ours)) // a real node learns its cluster from the leader's message
	eventually(t, "the leader receives a message from the joining node", func() bool {
		joiner.Send([]raft.Message{joiner.message(1, 8)})
		return len(leader.got) > 0
	})
	joiner.SetMembers([]raft.Member{leader.member(), joiner.member()})
	if p := joiner.peer(1); p.Connects != 1 || !p.Connected || !p.Receiving {
		t.Errorf("after SetMembers, the joining node reports %+v for the leader; want Connected, Receiving and one connection", p)
	}
	joiner.SetMembers([]raft.Member{joiner.member()})
	if p := joiner.peer(1); p.ID != 0 {
		t.Errorf("Stats still returns a member that was removed from the configuration: %+v", p)
	}
}

func TestStreamToALeaderOutsideTheConfigurationEndsWithTheLeadersStream(t *testing.T) {
	leader, joiner := newNode(t, 1, nil), newNode(t, 2, nil)
	leader.SetMembers([]raft.Member{joiner.member()})
	leader.connected(t, 2)
	eventually(t, "the leader receives a message from the joining node", func() bool {
		joiner.Send([]raft.Message{joiner.message(1, 8)})
		return len(leader.got) > 0
	})
	leader.SetMembers(nil)
	eventually(t, "the stream to the leader ends", func() bool { return joiner.peer(1).ID == 0 })
}

func TestNewAddressOfAPeerReplacesTheOldOne(t *testing.T) {
	a, b := newNode(t, 1, nil), newNode(t, 2, nil)
	wrong := newProxy(t, "127.0.0.1:1")
	a.SetMembers([]raft.Member{{ID: 2, Address: wrong.address}})
	a.SetMembers([]raft.Member{{ID: 2, Address: b.address}})
	a.connected(t, 2)
	if p := a.peer(2); p.Address != b.address {
		t.Errorf("n1 reports %+v for n2, want the new address %s", p, b.address)
	}
}

// The cleanup of newNode closes the transports while they are opening streams. TestMain then detects goroutines that Close did not
// end.
func TestCloseEndsEveryStream(t *testing.T) {
	nodes := []*testNode{newNode(t, 1, nil), newNode(t, 2, nil), newNode(t, 3, nil)}
	stalled := newProxy(t, nodes[2].address)
	stalled.set(func() { stalled.stalled = true })
	members := []raft.Member{nodes[0].member(), nodes[1].member(), {ID: 3, Address: stalled.address}}
	for _, n := range nodes {
		n.SetMembers(members)
	}
	nodes[0].connected(t, 2)
	closed := New(Config{Self: 9})
	closed.SetMembers(members)
	if err := closed.Close(); err != nil {
		t.Fatal(err)
	}
	closed.SetMembers(members)
	closed.Send([]raft.Message{{To: 1}})
	if err := closed.Close(); !errors.Is(err, ErrClosed) {
		t.Fatalf("the second call of Close returned %v, want ErrClosed", err)
	}
}
