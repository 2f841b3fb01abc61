package transport

import (
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"

	"raftlab/node/internal/lineage"
	"raftlab/raft"
)

// A leader and a new node open, replace and lose streams in a random order. After each event, both must still reach each other.
func TestNodesReachEachOtherAfterAnyOrderOfStreams(t *testing.T) {
	seed := rand.Uint64()
	random := rand.New(rand.NewPCG(seed, 0))
	// Without an announcement, the leader would count as a node without lineage, whose streams are replaced in another way.
	leader := newNode(t, 1, func(s *setup) { s.Announce = lineage.Announcement{Count: 1, Recent: []lineage.Start{7}}.String })
	joiner := newNode(t, 2, nil)
	there, back := newProxy(t, joiner.address), newProxy(t, leader.address)
	reset := func(p *proxy) {
		p.set(func() { p.cut = true })
		p.set(func() { p.cut = false })
	}
	leader.SetMembers([]raft.Member{leader.member(), {ID: 2, Address: there.address}})
	leader.connected(t, 2)
	var events []string
	for i := range 30 {
		switch event := random.IntN(7); event {
		case 0:
			events = append(events, "the leader opens a new stream")
			leader.SetMembers(nil)
		case 1:
			events = append(events, "a second stream replaces the one of the leader, until the leader connects again")
			before := leader.peer(2).Connects
			shake(t, joiner, 1)
			eventually(t, fmt.Sprintf("with seed %d, the leader connects again after these events: %s", seed, strings.Join(events, ", ")), func() bool { return leader.peer(2).Connects > before })
		case 2:
			events = append(events, "the streams of the leader end")
			reset(there)
		case 3:
			events = append(events, "the streams of the new node end")
			reset(back)
		case 4:
			events = append(events, "the new node gets a configuration")
			joiner.SetMembers([]raft.Member{{ID: 1, Address: back.address}, joiner.member()})
		case 5:
			events = append(events, "the new node loses its configuration")
			joiner.SetMembers(nil)
		case 6:
			events = append(events, "a new stream of the leader replaces one that is still open at the new node")
			leader.SetMembers(nil)
			eventually(t, fmt.Sprintf("with seed %d, the stream of the leader ends after these events: %s", seed, strings.Join(events, ", ")), func() bool {
				joiner.mu.Lock()
				defer joiner.mu.Unlock()
				return joiner.inbound[1] == nil
			})
			var old *stream
			eventually(t, fmt.Sprintf("with seed %d, a stream opens after these events: %s", seed, strings.Join(events, ", ")), func() bool {
				opened, err := leader.open(t.Context(), 2, joiner.address, Protocol)
				old = opened
				return err == nil
			})
			leader.SetMembers([]raft.Member{leader.member(), {ID: 2, Address: there.address}})
			_, _ = io.Copy(io.Discard, old.replies) // ends when the new node closes the old stream, at the latest after IdleTimeout
			_ = old.conn.Close()
		}
		leader.SetMembers([]raft.Member{leader.member(), {ID: 2, Address: there.address}})
		for _, way := range []struct{ from, to *testNode }{{leader, joiner}, {joiner, leader}} {
			arrived := false
			eventually(t, fmt.Sprintf("with seed %d, a message of %v arrives after these events: %s", seed, way.from.id, strings.Join(events, ", ")), func() bool {
				way.from.Send([]raft.Message{way.from.message(way.to.id, i+1)})
				for len(way.to.got) > 0 {
					m := <-way.to.got
					arrived = arrived || m.Index == raft.Index(i+1)
				}
				return arrived
			})
		}
	}
}
