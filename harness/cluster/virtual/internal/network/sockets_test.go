package network

import (
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/harness/cluster/virtual/internal/limit"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
)

func TestBothEndsListAConnectionUntilAMinuteAfterItsEnd(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := New(1, time.Millisecond, Window, &limit.Set{})
		client, server := pair(t, n)
		a, b := n.hosts["a"], n.hosts["b"]
		expect := func(after time.Duration, h *Host, want ...containers.Connection) {
			t.Helper()
			time.Sleep(after)
			if got := h.Connections(); !slices.Equal(got, want) {
				t.Errorf("seed 1: %s has %v, want %v", h.Name, got, want)
			}
		}

		client.Write([]byte("hello"))
		server.Write([]byte("hi"))
		dialed := containers.Connection{Peer: netip.MustParseAddr("10.0.0.2"), Port: 80, ClientPort: 32768, Open: true, Bytes: 7}
		accepted := dialed
		accepted.Peer, accepted.Accepted = netip.MustParseAddr("10.0.0.1"), true
		expect(time.Second, a, dialed)
		expect(0, b, accepted)

		client.Close()
		dialed.Open, accepted.Open = false, false
		expect(59*time.Second, a, dialed)
		expect(0, b, accepted)
		expect(2*time.Second, a)
	})
}

func TestWritesThatDoNotArriveCountNoBytes(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(*Network){
		"cut":       func(n *Network) { n.Cut(t.Context(), []control.Link{{From: "a", To: "b"}}) },
		"power cut": func(n *Network) { n.hosts["b"].PowerOff() },
	} {
		synctest.Test(t, func(t *testing.T) {
			n := New(1, time.Millisecond, Window, &limit.Set{})
			client, _ := pair(t, n)

			fault(n)
			client.Write([]byte("hello"))
			time.Sleep(30 * time.Second)

			got := n.hosts["a"].Connections()
			if len(got) != 1 || !got[0].Open || got[0].Bytes != 0 {
				t.Errorf("seed 1: after a %s, the client has %v, want an open connection without bytes", name, got)
			}
		})
	}
}
