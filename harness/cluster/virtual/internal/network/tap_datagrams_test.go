package network

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/harness/cluster/virtual/internal/limit"
	"raftlab/internal/backend/containers"
)

// datagramHolder holds each datagram, and keeps its number by its text.
type datagramHolder struct {
	holder
	numbers map[string]uint64
}

func (h *datagramHolder) SeeDatagram(p containers.Piece) bool {
	h.numbers[string(p.Data)] = p.Conn
	return true
}

func TestTheTapDeliversOrLosesEachHeldDatagramAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(1, time.Millisecond, Window, &limit.Set{})
		listener := &datagramHolder{numbers: map[string]uint64{}}
		tap := n.Tap(listener)
		sender := n.Start("a")
		receiver := n.Start("b")

		var arrived string
		err := receiver.Bind(&Binding{Place: Place{Port: 9}, Receive: func(_ *net.TCPAddr, data []byte) { arrived += string(data) }})
		if err != nil {
			t.Fatal(err)
		}
		want := func(text string) {
			t.Helper()
			time.Sleep(100 * time.Millisecond)
			defer tap.lock()()
			if arrived != text {
				t.Errorf("%q has arrived, want %q", arrived, text)
			}
		}

		tap.Intercept(t.Context(), true)
		for _, text := range []string{"1", "2", "3"} {
			d := Datagram{From: &net.TCPAddr{IP: sender.IP, Port: 9}, To: &net.TCPAddr{IP: receiver.IP, Port: 9}, Data: []byte(text)}
			sender.Send(d, n.Random("a", "datagrams", 0))
		}
		want("")

		tap.Replace(t.Context(), listener.numbers["3"], true, 1, []byte("3"))
		want("3")

		tap.Break(t.Context(), listener.numbers["2"], true)
		tap.Intercept(t.Context(), false)
		want("31")
	})
}
