package network

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/harness/cluster/virtual/internal/limit"
	"raftlab/internal/backend/containers"
)

// holder holds the pieces that say "held".
type holder struct{ conn uint64 }

func (*holder) Tapped(containers.Tap, error) {}

func (h *holder) See(p containers.Piece) bool {
	h.conn = p.Conn
	return string(p.Data) == "held"
}

func TestAReplacementFreesThePiecesUpToTheNextHeldOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(1, time.Millisecond, Window, &limit.Set{})
		listener := &holder{}
		tap := n.Tap(listener)
		client, server := pair(t, n)
		tap.Intercept(t.Context(), true)
		for _, piece := range []string{"held", "next", "held", "last"} {
			io.WriteString(client, piece)
		}

		tap.Replace(t.Context(), listener.conn, false, 0, []byte("error"))
		tap.Replace(t.Context(), listener.conn, true, len("held"), []byte("x"))
		tap.Break(t.Context(), listener.conn, false)

		reply, _ := io.ReadAll(client)
		requests, _ := io.ReadAll(server)
		if string(reply) != "error" || string(requests) != "xnext" {
			t.Errorf("the client has read %q, and the server %q", reply, requests)
		}
	})
}
