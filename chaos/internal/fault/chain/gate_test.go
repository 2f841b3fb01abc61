package chain

import (
	"context"
	"math/rand/v2"
	"testing"

	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
)

// wire is a tap between n1 and n2 that keeps what has arrived on each connection.
type wire struct {
	containers.Tap
	gate          *gate
	sent, arrived [3]string
	broken        [3]bool
}

func closedWire() *wire {
	w := &wire{gate: &gate{nodes: []string{"n1", "n2"}, open: noLink}}
	w.gate.Tapped(w, nil)
	return w
}

func (w *wire) send(conn uint64, text string) {
	w.sent[conn] += text
	if !w.gate.See(containers.Piece{Conn: conn, Sender: "n1", Receiver: "n2", Data: []byte(text)}) {
		w.arrived[conn] += text
	}
}

func (w *wire) Replace(_ context.Context, conn uint64, _ bool, _ int, data []byte) error {
	w.arrived[conn] += string(data)
	return nil
}

func (w *wire) Break(_ context.Context, conn uint64, _ bool) error {
	w.broken[conn] = true
	return nil
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestTheGateKeepsAllBytesOfAConnectionInOrder(t *testing.T) {
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		w := closedWire()
		var late []*queue

		for letter := 'A'; letter <= 'z'; letter++ {
			waiting := w.gate.waiting(anyLink)
			w.send(random.Uint64N(3), string(letter))

			switch choice := random.IntN(8); {
			case choice == 0:
				must(t, w.gate.openOnly(t.Context(), anyLink))
			case choice == 1:
				must(t, w.gate.openOnly(t.Context(), noLink))
			case choice == 2:
				must(t, w.gate.deliver(t.Context(), waiting...))
			case choice == 3 && len(waiting) > 0:
				waiting[0].late = true
				late = append(late, waiting[0].queue)
			}
		}

		must(t, w.gate.openOnly(t.Context(), anyLink))
		for _, q := range late {
			must(t, w.gate.release(t.Context(), q))
		}
		if w.arrived != w.sent {
			t.Fatalf("seed %d: %q was sent, and %q arrived", seed, w.sent, w.arrived)
		}
	}
}

func TestAMessageLacksWhatItsSenderAddedLater(t *testing.T) {
	w := closedWire()
	w.send(0, "vote")
	waiting := w.gate.waiting(anyLink)
	w.send(0, "append")

	must(t, w.gate.deliver(t.Context(), waiting...))
	if w.arrived[0] != "vote" {
		t.Errorf("%q arrived, want only the vote", w.arrived[0])
	}
}

func TestOnlyAnotherConnectionOvertakesALateMessage(t *testing.T) {
	w := closedWire()
	w.send(0, "old")
	w.gate.waiting(anyLink)[0].late = true
	must(t, w.gate.openOnly(t.Context(), anyLink))

	w.send(0, "behind")
	w.send(1, "beside")
	if w.arrived != [3]string{1: "beside"} {
		t.Errorf("%q arrived", w.arrived)
	}
}

func TestAResetLosesWhatWaitsButNoLateMessage(t *testing.T) {
	w := closedWire()
	w.send(0, "late")
	late := w.gate.waiting(anyLink)[0].queue
	late.late = true
	w.send(1, "unsent")

	must(t, w.gate.reset(t.Context(), anyLink))
	must(t, w.gate.openOnly(t.Context(), anyLink))
	must(t, w.gate.release(t.Context(), late))
	if w.arrived != [3]string{0: "late"} || w.broken != [3]bool{1: true} {
		t.Errorf("%q arrived, and the connections that ended are %v", w.arrived, w.broken)
	}
}

func TestAClosedLinkHoldsDatagramsToo(t *testing.T) {
	var listener containers.DatagramListener = closedWire().gate

	if !listener.SeeDatagram(containers.Piece{Conn: 1, Sender: "n1", Receiver: "n2", Data: []byte("heartbeat")}) {
		t.Error("the datagram has passed")
	}
}

func (w *wire) sendDatagram(number uint64) {
	w.gate.SeeDatagram(containers.Piece{Conn: number, Sender: "n1", Receiver: "n2", Data: []byte("ping")})
}

func TestADatagramCountsAsRaftOnlyInAStoreWithoutTCP(t *testing.T) {
	w := closedWire()
	w.sendDatagram(1)
	if len(ofRaft(w.gate.waiting(anyLink))) != 1 {
		t.Error("the only message of the store does not count")
	}

	w.send(0, "append")
	counted := ofRaft(w.gate.waiting(anyLink))
	if len(counted) != 1 || counted[0].conn != 0 {
		t.Errorf("%d messages count, want only that over TCP", len(counted))
	}
}

// gossiping returns a wire on which Raft has used TCP, and only a datagram waits.
func gossiping(t *testing.T) *wire {
	w := closedWire()
	w.send(0, "append")
	must(t, w.gate.deliver(t.Context(), w.gate.waiting(anyLink)...))
	w.sendDatagram(1)
	return w
}

func TestGossipPassesButIsNoRoundOfMessages(t *testing.T) {
	w := gossiping(t)
	n := &network{journal: &journal{}, gate: w.gate}

	counted := n.pass(t.Context(), anyLink)
	if counted || w.arrived[1] != "ping" {
		t.Errorf("the round counts: %v, and %q has arrived", counted, w.arrived[1])
	}
}

func TestALinkOpensWithTheHealOfItsLastCut(t *testing.T) {
	w := closedWire()
	must(t, w.gate.openOnly(t.Context(), anyLink))
	link := control.Link{From: "n1", To: "n2"}
	first, _ := w.gate.cut(t.Context(), []control.Link{link})
	second, _ := w.gate.cut(t.Context(), []control.Link{link})

	w.send(0, "A")
	must(t, first.Heal(t.Context()))
	w.send(0, "B")
	held, _ := second.Dropped(t.Context())
	if w.arrived[0] != "" || held[link] != 2 {
		t.Errorf("under the second cut, %q has arrived, and %d messages were held", w.arrived[0], held[link])
	}

	must(t, second.Heal(t.Context()))
	if w.arrived[0] != "AB" {
		t.Errorf("after both heals, %q has arrived", w.arrived[0])
	}
}
