package transport

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"raftlab/raft"
)

type slowConn struct {
	net.Conn
	delay time.Duration
}

func (c slowConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	time.Sleep(c.delay)
	return n, err
}

func TestRoundTripTimeIsMeasured(t *testing.T) {
	const delay = 20 * time.Millisecond
	two := newNode(t, 2, nil)
	var told atomic.Int64
	one := newNode(t, 1, func(c *setup) {
		c.RoundTrip = func(id raft.ID, took time.Duration) {
			if id == 2 && took >= delay {
				told.Add(1)
			}
		}
		c.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, address)
			return slowConn{conn, delay}, err
		}
	})
	one.SetMembers([]raft.Member{two.member()})
	eventually(t, "n1 reports three round trips to n2 of at least 20 ms", func() bool {
		one.Send([]raft.Message{one.message(2, 1)})
		return told.Load() >= 3 && one.peer(2).RoundTrip >= delay
	})
	if got := one.peer(2).RoundTrip; got > 5*time.Second {
		t.Errorf("the measured round trip on loopback took %v, want at most 5 s", got)
	}
	one.SetMembers(nil)
	if got := one.peer(2); got.RoundTrip != 0 {
		t.Errorf("after n2 was removed, Stats still has its round-trip time: %+v", got)
	}
}
