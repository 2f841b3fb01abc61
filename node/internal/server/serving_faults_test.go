package server

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"
	"time"

	"raftlab/internal/testenv"
	"raftlab/node"
	"raftlab/raft"
)

const (
	faultSeeds, faultRounds = 4, 12
	// In each round, the nodes get noticeTime to notice the faults, and are then judged for judgedTime.
	noticeTime, judgedTime = probeAgeMax + time.Second, 3 * time.Second
)

// observations are what the clients of runs with random faults have seen.
type observations struct {
	mu                        sync.Mutex
	wentBack, readyButFailing []string // violations

	staleServed, staleRefused, roundsReady, roundsNotReady int
}

func observeRandomFaults(t *testing.T, plant func(*node.Node) Node) *observations {
	seen := new(observations)
	for seed := range uint64(faultSeeds) {
		inVirtualTime(t, func(t *testing.T) {
			c := startServing(t, seed, plant)
			random := rand.New(rand.NewPCG(seed, 0))
			var newest [4]int // the highest index that each node has served

			for round := range faultRounds {
				c.injectRandom(random)
				var clients sync.WaitGroup
				for _, id := range threeIDs {
					where := fmt.Sprintf("seed %d, round %d, faults %+v: %v", seed, round, c.active(), id)
					clients.Go(func() { seen.checkStaleReads(c, id, &newest[id], where) })
					clients.Go(func() { seen.checkReadiness(c, id, where) })
				}
				clients.Wait()
			}
		})
	}
	return seen
}

// injectRandom heals all faults, restarts some nodes, and injects new faults.
func (c *servingCluster) injectRandom(random *rand.Rand) {
	c.inject(faults{})
	oneIn := func(n int) bool { return random.IntN(n) == 0 }

	var f faults
	for _, id := range threeIDs {
		if oneIn(4) {
			c.stop(id)
			c.start(id)
		}
		f.mute[id], f.deaf[id], f.cannotForward[id], f.hungDisk[id] = oneIn(8), oneIn(12), oneIn(8), oneIn(4)
	}
	c.inject(f)
}

func (o *observations) checkStaleReads(c *servingCluster, id raft.ID, newest *int, where string) {
	for began := time.Now(); time.Since(began) < noticeTime+judgedTime; time.Sleep(250 * time.Millisecond) {
		for _, path := range []string{"/k", keysPath} {
			r := c.call(id, "GET", path+"?consistency=stale")
			index, _ := strconv.Atoi(r.h.Get("Raft-Index"))

			o.mu.Lock()
			switch {
			case r.code == 503:
				o.staleRefused++
			case index < *newest:
				o.wentBack = append(o.wentBack, fmt.Sprintf("%s has served the index %d after %d", where, index, *newest))
			default:
				o.staleServed++
				*newest = index
			}
			o.mu.Unlock()
		}
	}
}

func (o *observations) checkReadiness(c *servingCluster, id raft.ID, where string) {
	stayedReady, wrote, read := true, false, false
	for began := time.Now(); time.Since(began) < noticeTime+judgedTime; time.Sleep(250 * time.Millisecond) {
		judged := time.Since(began) >= noticeTime
		put := c.call(id, "PUT", "/k?timeout=300ms").code
		get := c.call(id, "GET", keysPath+"?timeout=300ms").code
		if judged {
			stayedReady = stayedReady && c.call(id, "GET", "/readyz").code == 200
			wrote, read = wrote || put == 200, read || get == 200
		}
	}

	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case !stayedReady:
		o.roundsNotReady++
	case wrote && read:
		o.roundsReady++
	default:
		o.readyButFailing = append(o.readyButFailing, fmt.Sprintf("%s stayed ready; a write succeeded: %t, a read: %t", where, wrote, read))
	}
}

func TestStaleReadsNeverGoBackUnderRandomFaults(t *testing.T) {
	testenv.Long(t)
	seen := observeRandomFaults(t, nil)
	if len(seen.wentBack) > 0 {
		t.Error(seen.wentBack[0])
	}
	if seen.staleRefused == 0 || seen.staleServed < seen.staleRefused {
		t.Errorf("the nodes have served %d stale reads and refused %d; want that they serve most, but not all", seen.staleServed, seen.staleRefused)
	}
}

func TestANodeThatStaysReadyServesUnderRandomFaults(t *testing.T) {
	testenv.Long(t)
	seen := observeRandomFaults(t, nil)
	if len(seen.readyButFailing) > 0 {
		t.Error(seen.readyButFailing[0])
	}
	if min(seen.roundsReady, seen.roundsNotReady) < faultRounds {
		t.Errorf("a node stayed ready in %d cases, and did not in %d; the check needs many of both", seen.roundsReady, seen.roundsNotReady)
	}
}

// trustsItsLog is a planted bug: a restarted node counts as caught up without a word from a leader.
type trustsItsLog struct{ *node.Node }

func (n trustsItsLog) Probe(ctx context.Context) error {
	if n.Status().Leader == 0 {
		return nil
	}
	return n.Node.Probe(ctx)
}

func TestRandomFaultsFindAStaleReadThatGoesBack(t *testing.T) {
	testenv.Long(t)
	seen := observeRandomFaults(t, func(n *node.Node) Node { return trustsItsLog{n} })
	if len(seen.wentBack) == 0 {
		t.Errorf("no seed below %d has found the planted bug", faultSeeds)
	}
}

// probesOnlyReads is a planted bug: a node that can read counts as a node that can write.
type probesOnlyReads struct{ *node.Node }

func (n probesOnlyReads) Probe(ctx context.Context) error {
	_, err := n.ReadIndex(ctx)
	return err
}

func TestRandomFaultsFindAReadyNodeThatCannotServe(t *testing.T) {
	testenv.Long(t)
	seen := observeRandomFaults(t, func(n *node.Node) Node { return probesOnlyReads{n} })
	if len(seen.readyButFailing) == 0 {
		t.Errorf("no seed below %d has found the planted bug", faultSeeds)
	}
}

func TestALeaderWhoseFollowersStoreNothingIsNotReady(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := startServing(t, 1, nil)
		leader := c.member(1).node.Status().Leader
		f := faults{hungDisk: [4]bool{1: true, 2: true, 3: true}}
		f.hungDisk[leader] = false
		c.inject(f)

		c.call(leader, "PUT", "/k?timeout=6s").want(t, 504)
		c.call(leader, "GET", "/readyz").want(t, 503)
		c.call(leader, "GET", "/readyz/leader").want(t, 503)
	})
}

func TestNodesWithSlowDisksStayReadyWhileTheirRequestsSucceed(t *testing.T) {
	testenv.Long(t)
	for _, syncTime := range []time.Duration{1400 * time.Millisecond, 2300 * time.Millisecond} { // a write can wait for two syncs
		inVirtualTime(t, func(t *testing.T) {
			c := startServingWith(t, 1, nil, 200)
			c.inject(faults{syncTime: syncTime})

			var writes sync.WaitGroup
			for i := range 100 {
				id := threeIDs[i%len(threeIDs)]
				writes.Go(func() {
					written := c.call(id, "PUT", "/k")
					if written.code != 200 {
						t.Errorf("syncs of %v: a write failed: %s", syncTime, written.body)
					}
				})

				ready := c.call(id, "GET", "/readyz")
				if ready.code != 200 && !t.Failed() {
					t.Errorf("syncs of %v: %v is not ready:\n%s", syncTime, id, ready.body)
				}
				time.Sleep(300 * time.Millisecond)
			}
			writes.Wait()
		})
	}
}

func TestARemovedNodeServesNoStaleRead(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := startServing(t, 1, nil)
		leader := c.member(c.member(1).node.Status().Leader)
		c.call(leader.id, "DELETE", peerPrefix+leader.address).want(t, 200)

		eventually(t, "the node knows of its removal", func() bool { return leader.node.Status().Removed })
		c.call(leader.id, "GET", "/k?consistency=stale").wantError(t, 503, "removed")
	})
}
