package server

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"raftlab/node"
	"raftlab/raft"
)

func TestAHandoverFailsNoRequest(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := startServing(t, 1, nil)
		c.call(1, "PUT", "/k").want(t, 200)

		var clients sync.WaitGroup
		defer clients.Wait()
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		for _, id := range threeIDs {
			for _, request := range [][2]string{{"PUT", "/k"}, {"GET", "/k"}, {"GET", "/k?redirect"}, {"DELETE", peerPrefix + "n9:8000"}} {
				clients.Go(func() {
					for sleep(ctx, time.Millisecond) {
						r := c.call(id, request[0], request[1])
						if r.code != 200 && r.code != 307 {
							t.Errorf("%s at %v: %d %s", r.what, id, r.code, r.body)
						}
					}
				})
			}
		}

		for range 3 {
			c.call(c.member(1).node.Status().Leader, "POST", "/__pyraft/leader").want(t, 200)
			c.call(1, "PUT", "/k").want(t, 200)
		}
	})
}

// A removed leader steps down without a successor, so the other nodes wait for an election timeout, and then make a PreVote.
func TestTheRemovalOfTheLeaderFailsNoRequestAtTheOtherNodes(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := startServing(t, 1, nil)
		leader := c.member(c.member(1).node.Status().Leader)
		c.call(leader.id, "DELETE", peerPrefix+leader.address).want(t, 200)

		var clients sync.WaitGroup
		defer clients.Wait()
		for range 2000 {
			for _, id := range []raft.ID{leader.id%3 + 1, (leader.id+1)%3 + 1} {
				clients.Go(func() {
					r := c.call(id, "DELETE", "/k")
					if r.code != 200 {
						t.Errorf("%s at %v: %d %s", r.what, id, r.code, r.body)
					}
				})
			}
			time.Sleep(linkDelay)
			if next := c.member(leader.id%3 + 1).node.Status().Leader; next != 0 && next != leader.id {
				return
			}
		}
		t.Error("the other nodes have elected no leader")
	})
}

func TestANodeThatIsAboutToStopIsNotReadyButServesAndEndsItsConnections(t *testing.T) {
	m := startOne(t, nil)
	m.server.AnnounceStop()

	callHandler(m.server, "GET", "/readyz", "").want(t, 503)
	callHandler(m.server, "GET", "/readyz/leader", "").want(t, 503)
	connection := callHandler(m.server, "PUT", "/k", "v").want(t, 200).h.Get("Connection")
	if connection != "close" {
		t.Errorf("the reply has Connection: %q, want close", connection)
	}
}

func TestARequestIsHeldOnlyIfItHadNoEffectAndOnlyForAShortTime(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		m, fake := startFake(t, nil)
		for _, c := range []struct {
			err     error
			timeout string
			held    time.Duration
		}{
			{node.ErrTransferring, "60s", holdMax},
			{node.ErrTransferring, "1s", time.Second / 2},
			{node.ErrDiskFull, "60s", 0},
			{errors.Join(node.ErrUnknown, node.ErrNotLeader), "60s", 0},
		} {
			fake.propose = func(context.Context, []byte) (node.Applied, error) { return node.Applied{}, c.err }
			began := time.Now()
			callHandler(m.server, "PUT", "/k?timeout="+c.timeout, "v")
			if time.Since(began) != c.held {
				t.Errorf("with the timeout %s and the error %q, the request was held for %v, want %v", c.timeout, c.err, time.Since(began), c.held)
			}
		}
	})
}

func TestHeldRequestsCountTowardTheLimit(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		m, fake := startFake(t, func(c *Config) { c.InFlightMax = 1 })
		fake.propose = func(context.Context, []byte) (node.Applied, error) { return node.Applied{}, node.ErrTransferring }

		var held sync.WaitGroup
		defer held.Wait()
		held.Go(func() { callHandler(m.server, "PUT", "/k", "v") })
		time.Sleep(holdMax / 2)
		callHandler(m.server, "PUT", "/k", "v").want(t, 429)
	})
}

func TestAnIsolatedNodeRefusesAtOnce(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := startServing(t, 1, nil)
		follower := c.member(1).node.Status().Leader%3 + 1
		var f faults
		f.deaf[follower] = true
		c.inject(f)
		eventually(t, "the follower misses its leader", func() bool { return c.member(follower).node.Status().Leader == 0 })

		began := time.Now()
		c.call(follower, "PUT", "/k").wantError(t, 503, noLeader)
		if time.Since(began) > 0 {
			t.Errorf("the request was held for %v", time.Since(began))
		}
	})
}
