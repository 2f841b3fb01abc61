package network

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/harness/cluster/virtual/internal/limit"
)

// witness counts the bytes that have arrived from the client, and from the server.
type witness struct {
	holder
	totals map[bool]uint64
}

func (w *witness) Arrived(conn uint64, fromClient bool, total uint64) {
	if conn == w.conn {
		w.totals[fromClient] = total
	}
}

func (w *witness) SentDatagram(string, string) {}

func TestAWitnessLearnsOfHeldBytesOnlyWhenTheyArrive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(1, time.Millisecond, Window, &limit.Set{})
		w := &witness{totals: map[bool]uint64{}}
		tap := n.Tap(w)
		client, server := pair(t, n)
		want := func(requests, replies uint64) {
			t.Helper()
			time.Sleep(100 * time.Millisecond)
			defer tap.lock()()
			if w.totals[true] != requests || w.totals[false] != replies {
				t.Errorf("%v bytes have arrived, want %d of the client and %d of the server", w.totals, requests, replies)
			}
		}

		tap.Intercept(t.Context(), true)
		io.WriteString(client, "a")
		io.WriteString(client, "held")
		io.WriteString(server, "ok")
		want(1, 2)

		tap.Replace(t.Context(), w.conn, true, len("held"), []byte("held"))
		want(5, 2)
	})
}
