package transport

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"raftlab/node/internal/lineage"
	"raftlab/raft"
)

func announce(start int, copied bool) func(*setup) {
	text := lineage.Announcement{Count: uint64(start), Recent: []lineage.Start{lineage.Start(start)}, Copied: copied}.String()
	return func(c *setup) { c.Announce = func() string { return text } }
}

func TestNodeWithAnOlderCopyOfItsDataIsRefusedWithAReason(t *testing.T) {
	told := make(chan string, 100)
	a := newNode(t, 1, func(c *setup) {
		announce(7, false)(c)
		c.OnOutdated = func(by raft.ID, reason string) { told <- fmt.Sprint(by, " ", reason) }
	})
	b := newNode(t, 2, func(c *setup) {
		c.Admit = func(peer raft.ID, directory lineage.Announcement) error {
			return fmt.Errorf("%w: %v announced the start id %d", lineage.ErrOutdated, peer, directory.Recent[0])
		}
	})
	a.SetMembers([]raft.Member{b.member()})
	select {
	case got := <-told:
		if want := "n2 the data directory is an older copy: n1 announced the start id 7"; got != want {
			t.Errorf("OnOutdated of the refused node got %q, want %q", got, want)
		}
	case <-time.After(10 * time.Second):
		t.Fatal("n2 did not refuse n1 within 10 s")
	}
}

func TestAnUnconfirmedVoteArrivesAsSuch(t *testing.T) {
	a, b := newNode(t, 1, nil), newNode(t, 2, nil)
	a.SetMembers([]raft.Member{b.member()})
	a.connected(t, 2)
	vote := a.message(2, 0)
	vote.Type, vote.Unconfirmed = raft.MsgVoteReply, true
	a.Send([]raft.Message{vote})
	if m := <-b.got; !m.Unconfirmed {
		t.Error("the vote reply arrived with Unconfirmed = false, want true")
	}
}

// A restarted node may have lost entries that it acknowledged before the restart. When Admit is called, the leader forgets the old
// acknowledgements, so none of them may arrive later.
func TestMessagesFromBeforeARestartAreNotDelivered(t *testing.T) {
	var stream *inbound
	b := newNode(t, 2, func(c *setup) {
		c.Admit = func(raft.ID, lineage.Announcement) error {
			select {
			case <-stream.ended:
			default:
				t.Error("the restarted peer was admitted while its old stream was still open")
			}
			return nil
		}
	})
	shake(t, b, 1)
	b.mu.Lock()
	stream = b.inbound[1]
	b.mu.Unlock()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+b.address, nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set(headerLineage, lineage.Announcement{Count: 2, Recent: []lineage.Start{2, 1}}.String())
	if status, reason := b.admit(request, &inbound{from: 1}); status != 0 {
		t.Fatalf("the peer refused the stream of the restarted node with status %d: %s", status, reason)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.hasRestarted(stream) {
		t.Error("hasRestarted returns false for the stream from before the restart, want true")
	}
}

// admitsCopiesSoon shortens DialTimeout, because a node waits twice this time for the original before it admits a copy.
func admitsCopiesSoon(admit func(raft.ID, lineage.Announcement) error) func(*setup) {
	return func(c *setup) { c.Admit, c.DialTimeout = admit, 300*time.Millisecond }
}

func TestCopiedNodeIsRefusedWhileTheOriginalRuns(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		b := newNode(t, 2, admitsCopiesSoon(func(raft.ID, lineage.Announcement) error { return nil }))
		original, twin := newNode(t, 1, announce(1, false)), newNode(t, 1, announce(2, true))
		original.SetMembers([]raft.Member{b.member()})
		original.connected(t, 2)
		twin.SetMembers([]raft.Member{b.member()})
		eventually(t, "n2 refuses the node that runs on a copy of the data directory", func() bool { return twin.log.count("a node still runs on the original") > 0 })
		if !original.peer(2).Connected {
			t.Error("n2 must refuse only the node on the copy, but it also closed the stream of the original node")
		}
		if err := original.Close(); err != nil {
			t.Fatal(err)
		}
		twin.connected(t, 2)
	})
}

// A peer restarts while a node and a node on a copy of its directory run. The copy connects first. If the peer admitted the copy, it
// would refuse the original.
func TestARestartedPeerWaitsForTheOriginalBeforeItAdmitsACopy(t *testing.T) {
	b := newNode(t, 2, func(c *setup) {
		c.DialTimeout = time.Minute // n2 waits for the original for twice this time
		c.Admit = func(_ raft.ID, directory lineage.Announcement) error {
			if directory.Copied {
				t.Error("n2 admits the node on the copy, want only the original node")
			}
			return nil
		}
	})
	twin := newNode(t, 1, announce(2, true))
	twin.SetMembers([]raft.Member{b.member()})
	eventually(t, "n2 refuses the copy", func() bool { return b.Stats().Refused > 0 || twin.peer(2).Connected })
	original := newNode(t, 1, announce(1, false))
	original.SetMembers([]raft.Member{b.member()})
	original.connected(t, 2)
}

// A node runs on a copy of a data directory while the original node still runs. One peer restarts, and the copy reaches it first. This
// peer then refuses the original node. The copy must become the only node with this id, or the cluster would lose the member.
func TestACopyReplacesItsOriginalAfterAPeerHasRefusedTheOriginal(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		var restarted atomic.Bool
		admit := func(_ raft.ID, directory lineage.Announcement) error {
			if restarted.Load() && directory.Recent[0] == 1 {
				return lineage.ErrOutdated
			}
			return nil
		}
		b := newNode(t, 2, admitsCopiesSoon(admit))
		c := newNode(t, 3, admitsCopiesSoon(func(raft.ID, lineage.Announcement) error { return nil }))
		var outdated atomic.Bool
		original := newNode(t, 1, func(c *setup) {
			c.Announce = func() string {
				return lineage.Announcement{Count: 1, Recent: []lineage.Start{1}, Outdated: outdated.Load()}.String()
			}
			c.OnOutdated = func(raft.ID, string) { outdated.Store(true) }
			c.Outdated = func() string {
				if outdated.Load() {
					return "refused"
				}
				return ""
			}
		})
		peers := []*testNode{b, c}
		for _, peer := range peers {
			peer.SetMembers([]raft.Member{original.member()})
			peer.connected(t, 1)
		}
		original.SetMembers([]raft.Member{b.member(), c.member()})
		original.connected(t, 2)
		original.connected(t, 3)
		twin := newNode(t, 1, announce(2, true))
		twin.SetMembers([]raft.Member{b.member(), c.member()})
		eventually(t, "n3 refuses the copy", func() bool { return c.log.count("a node still runs on the original") > 0 })

		restarted.Store(true)
		b.mu.Lock()
		_ = b.inbound[1].conn.Close()
		b.mu.Unlock()
		for _, peer := range peers {
			twin.connected(t, peer.id)
			eventually(t, fmt.Sprint(peer.id, " sends its messages to the copy"), func() bool {
				p := peer.peer(1)
				return p.Connected && p.Address == twin.address
			})
		}
		connects := twin.peer(2).Connects
		refused := b.Stats().Refused
		eventually(t, "n2 refuses the original three more times", func() bool { return b.Stats().Refused >= refused+3 })
		if now := twin.peer(2).Connects; now != connects {
			t.Errorf("while n2 refused the original, the copy had to connect to n2 %d more times, want 0", now-connects)
		}
	})
}

// The process with start id 1 loses its stream and opens a second one. Then the node restarts (start id 2), perhaps on an older copy. One
// message of the first stream is still being delivered, because its goroutine gets no processor time.
func TestNoEarlierStreamDeliversMessagesAfterARestart(t *testing.T) {
	var restarted atomic.Bool
	blocked, release, received := make(chan bool, 9), make(chan bool), make(chan raft.Index, 9)
	b := newNode(t, 2, func(c *setup) {
		c.Admit = func(_ raft.ID, a lineage.Announcement) error { restarted.Store(a.Recent[0] == 2); return nil }
		c.Deliver = func(m raft.Message) {
			if m.Index == 1 {
				blocked <- true
				<-release
			} else if restarted.Load() {
				received <- m.Index
			}
		}
	})
	connect := func(start int) *testNode {
		n := newNode(t, 1, announce(start, false))
		n.SetMembers([]raft.Member{b.member()})
		n.connected(t, 2)
		return n
	}
	first := connect(1)
	first.Send([]raft.Message{first.message(2, 1), first.message(2, 2), first.message(2, 3)})
	<-blocked
	first.Close()
	connect(1).Close()
	connect(2)
	close(release)
	b.Close() // waits until every stream has ended
	close(received)
	for index := range received {
		t.Errorf("message %d of the old process was delivered after Admit", index)
	}
}

// A third node that restarts again and again must not delay the admission of a node on a copy.
func TestTheWaitForAnOriginalCountsOnlyTheStreamsOfTheSameNode(t *testing.T) {
	b := newNode(t, 2, func(c *setup) { c.Admit = func(raft.ID, lineage.Announcement) error { return nil } })
	b.mu.Lock()
	b.began = time.Now().Add(-time.Hour)
	b.lost[3] = time.Now()
	b.mu.Unlock()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+b.address, nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set(headerLineage, lineage.Announcement{Count: 2, Recent: []lineage.Start{2, 1}, Copied: true}.String())
	if status, reason := b.admit(request, &inbound{from: 1}); status != 0 {
		t.Errorf("n2 refuses the node on the copy with status %d, although no original was connected for an hour: %s", status, reason)
	}
	b.mu.Lock()
	b.lost[1], b.starts[1] = time.Now(), 7
	b.mu.Unlock()
	if status, _ := b.admit(request, &inbound{from: 1}); status != http.StatusServiceUnavailable {
		t.Errorf("n2 answers the node on the copy with status %d right after it lost the original, want 503", status)
	}
}

// unannounced is a node that records which peers connect without an announcement.
type unannounced struct {
	Node
	admitted chan raft.ID
}

func (n unannounced) AdmitUnannounced(id raft.ID) error { n.admitted <- id; return nil }

// A node whose Storage keeps no lineage announces no start id. It may have restarted on an older copy.
func TestTheNodeLearnsThatAPeerWithoutAnAnnouncementMayHaveRestarted(t *testing.T) {
	b := newNode(t, 2, nil)
	asked := make(chan raft.ID, 9)
	b.node = unannounced{b.node, asked}
	shake(t, b, 1)
	if id := <-asked; id != 1 {
		t.Errorf("n2 learned that %v connected, want n1", id)
	}
}

// waiting is a node that cannot announce its start yet.
type waiting struct {
	Node
	err atomic.Pointer[error]
}

func (n *waiting) Announceable() error {
	if err := n.err.Load(); err != nil {
		return *err
	}
	return nil
}

func TestANodeConnectsToNoMemberBeforeItCanAnnounceItsStart(t *testing.T) {
	b, full := newNode(t, 2, nil), error(syscall.ENOSPC)
	w := &waiting{}
	w.err.Store(&full)
	a := newNode(t, 1, nil)
	w.Node, a.node = a.node, w
	a.SetMembers([]raft.Member{b.member()})
	eventually(t, "n1 logs why it does not connect", func() bool { return a.log.count("save its start ID") > 0 })
	if p := a.peer(2); p.Connects > 0 {
		t.Errorf("n1 connected %d times before it could announce its start", p.Connects)
	}
	w.err.Store(nil)
	a.connected(t, 2)
}

// A peer without an announcement opens a request stream while its message stream is in use. Requests and snapshots acknowledge no entries.
func TestARequestOfAPeerWithoutAnAnnouncementKeepsItsMessageStream(t *testing.T) {
	b := newNode(t, 2, nil)
	shake(t, b, 1)
	b.mu.Lock()
	stream := b.inbound[1]
	b.mu.Unlock()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+b.address, nil)
	if err != nil {
		t.Fatal(err)
	}
	if status, reason := b.admit(request, &inbound{from: 1}); status != 0 {
		t.Fatalf("n2 refuses the request stream with status %d: %s", status, reason)
	}
	if !stream.open() {
		t.Error("the request stream has ended the message stream of the same peer")
	}
}

func TestTheDeliveryOfAMessageNeedsNoMemory(t *testing.T) {
	b := newNode(t, 2, nil)
	tr := &Transport{node: silent{b.node}}
	deliver := tr.deliverer(&inbound{from: 1, ended: make(chan struct{})})
	if n := testing.AllocsPerRun(100, func() { deliver(raft.Message{From: 1}) }); n > 0 {
		t.Errorf("the delivery of a message allocates memory %v times, want 0", n)
	}
}

// silent is a node that ignores all messages.
type silent struct{ Node }

func (silent) StepIf(_ raft.Message, wanted func() bool) { wanted() }
