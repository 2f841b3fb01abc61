package network

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/nettest"

	"raftlab/harness/cluster/virtual/internal/limit"
	"raftlab/internal/harness/control"
)

// The test runs in real time, because nettest starts subtests, which a bubble does not allow.
func TestConnectionsBehaveLikeThoseOfTheNetPackage(t *testing.T) {
	nettest.TestConn(t, func() (c1, c2 net.Conn, stop func(), err error) {
		c1, c2 = pair(t, New(1, 100*time.Microsecond, Window, &limit.Set{}))
		return c1, c2, func() { c1.Close(); c2.Close() }, nil
	})
}

// pair returns both ends of a connection from the host a to the host b.
func pair(t *testing.T, n *Network) (client, server net.Conn) {
	t.Helper()
	a, b := n.Start("a"), n.Start("b")
	listener, err := b.Listen("tcp", ":80")
	if err != nil {
		t.Fatal(err)
	}
	if client, err = a.Dial(t.Context(), "tcp", "b:80"); err != nil {
		t.Fatal(err)
	}
	if server, err = listener.Accept(); err != nil {
		t.Fatal(err)
	}
	return client, server
}

func TestACutHoldsDataBackUntilTheFirstRetransmissionAfterItsHeal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(1, time.Millisecond, Window, &limit.Set{})
		client, server := pair(t, n)
		link := control.Link{From: "a", To: "b"}
		cut, _ := n.Cut(t.Context(), []control.Link{link})
		began := time.Now()
		time.AfterFunc(time.Minute, func() { cut.Heal(context.Background()) })
		if _, err := client.Write([]byte("hello")); err != nil {
			t.Fatal(err)
		}
		dropped, _ := cut.Dropped(t.Context())
		text := make([]byte, 5)
		if _, err := io.ReadFull(server, text); err != nil || string(text) != "hello" {
			t.Errorf("read %q and the error %v, want hello", text, err)
		}
		if took := time.Since(began); took < 102*time.Second || took > 110*time.Second {
			t.Errorf("the data arrived after %v, want it with the ninth retransmission, the first one after the heal", took)
		}
		if late := time.Since(n.Retransmitted()); late < 0 || late > 10*time.Millisecond {
			t.Errorf("the data arrived %v after the time that Retransmitted reports", late)
		}
		if dropped[link] != 1 {
			t.Errorf("the cut has counted %d chunks, want 1", dropped[link])
		}
	})
}

func TestConnectWaitsDuringACutAndIsRefusedWithoutAListener(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(1, time.Millisecond, Window, &limit.Set{})
		a := n.Start("a")
		n.Start("b")
		cut, _ := n.Cut(t.Context(), []control.Link{{From: "b", To: "a"}})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := a.Dial(ctx, "tcp", "b:80"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("during the cut, dial returned %v, want the end of its context", err)
		}
		if _, err := a.Dial(t.Context(), "tcp", "b:80"); !errors.Is(err, syscall.ETIMEDOUT) {
			t.Errorf("during the cut, dial without a deadline returned %v, want a timeout", err)
		}
		cut.Heal(t.Context())
		if _, err := a.Dial(t.Context(), "tcp", "b:80"); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("without a listener, dial returned %v, want connection refused", err)
		}
		var unknown *net.DNSError
		if _, err := a.Dial(t.Context(), "tcp", "example.com:80"); !errors.As(err, &unknown) {
			t.Errorf("for an unknown name, dial returned %v, want a DNS error", err)
		}
	})
}

func TestConnectDoesNotNoticeAHealBeforeItsNextTry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(1, time.Millisecond, Window, &limit.Set{})
		pair(t, n)
		cut, _ := n.Cut(t.Context(), Both("a", "b"))
		began := time.Now()
		time.AfterFunc(8*time.Second, func() { cut.Heal(context.Background()) })
		if _, err := n.hosts["a"].Dial(t.Context(), "tcp", "b:80"); err != nil || time.Since(began).Round(time.Second) != 11*time.Second {
			t.Errorf("dial returned %v after %v, want a connection after 11s", err, time.Since(began))
		}
	})
}

func TestDataArrivesAtOnceAfterAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(1, time.Millisecond, Window, &limit.Set{})
		client, server := pair(t, n)
		pause, began := n.cut(Both("a", "b"), 0), time.Now()
		time.AfterFunc(time.Minute, func() { pause.Heal(context.Background()) })
		client.Write([]byte("x"))
		if _, err := server.Read(make([]byte, 1)); err != nil || time.Since(began).Round(time.Second) != time.Minute {
			t.Errorf("after a pause of 1m, the read returned %v at %v", err, time.Since(began))
		}
	})
}

func TestAKilledProcessCannotWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(1, time.Millisecond, Window, &limit.Set{})
		_, server := pair(t, n)
		n.hosts["b"].Kill()
		if _, err := server.Write([]byte("after the end")); !errors.Is(err, net.ErrClosed) {
			t.Errorf("the write returned %v", err)
		}
	})
}

func TestAKilledProcessGivesNoEvidenceOfACut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(1, time.Millisecond, Window, &limit.Set{})
		a, _ := n.Start("a"), n.Start("b")
		link := control.Link{From: "a", To: "b"}
		cut, _ := n.Cut(t.Context(), []control.Link{link})
		a.Kill()
		if _, err := a.Dial(t.Context(), "tcp", "b:80"); err == nil {
			t.Error("a killed process has opened a connection")
		}
		if dropped, _ := cut.Dropped(t.Context()); dropped[link] != 0 {
			t.Errorf("the cut counts %d requests of a killed process", dropped[link])
		}
	})
}

func TestASlowLinkIsFastAgainAfterItsHeal(t *testing.T) {
	for name, shape := range map[string]control.Shape{"delay": {Delay: time.Minute}, "loss": {Loss: 0.999}, "bandwidth": {Rate: 1}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := New(1, time.Millisecond, Window, &limit.Set{})
				client, server := pair(t, n)
				shaping, _ := n.Shape(t.Context(), []control.Link{{From: "a", To: "b"}}, shape)
				began := time.Now()
				time.AfterFunc(time.Second, func() { shaping.Heal(context.Background()) })
				client.Write(make([]byte, 100))
				_, dialed := n.hosts["a"].Dial(t.Context(), "tcp", "b:80")
				connected := time.Since(began)
				_, read := io.ReadFull(server, make([]byte, 100))
				if took := time.Since(began); dialed != nil || read != nil || connected < time.Second || took > 1010*time.Millisecond {
					t.Errorf("the fault lasted 1s; a connection was open after %v (error %v), and the data had arrived after %v (error %v)", connected, dialed, took, read)
				}
			})
		})
	}
}

// A write that never waits would stop the virtual clock, so that the reset would never arrive.
func TestAStreamToAClosedConnectionEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server := pair(t, New(1, time.Millisecond, Window, &limit.Set{}))
		server.Close()
		if n, err := client.Write(make([]byte, 2*Window)); !errors.Is(err, syscall.EPIPE) {
			t.Errorf("the write returned %d bytes and the error %v, want EPIPE", n, err)
		}
	})
}

// watched counts how often a dial wakes up, because it then asks whether its context has ended.
type watched struct {
	context.Context
	looks *atomic.Int64
}

func (w watched) Err() error {
	w.looks.Add(1)
	return w.Context.Err()
}

func TestADialThatEndsWakesNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const dials = 200
		n := New(1, time.Millisecond, Window, &limit.Set{})
		a, _ := n.Start("a"), n.Start("b")

		var looks atomic.Int64
		var all sync.WaitGroup
		for range dials {
			all.Go(func() { a.Dial(watched{t.Context(), &looks}, "tcp", "b:80") })
		}
		all.Wait()

		if looks.Load() > 3*dials {
			t.Errorf("%d dials have woken up %d times", dials, looks.Load())
		}
	})
}
