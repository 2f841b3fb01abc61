package sim

import (
	"time"

	"raftlab/node/internal/driver"
	"raftlab/node/internal/kv"
	"raftlab/node/internal/upkeep"
	"raftlab/raft"
)

// keepers runs raftd's upkeep.Keeper in each process. The keeper of a leader proposes ticks, which are the commands that advance the
// clock by which keys expire. The state of a keeper is in its events; it proposes through the server, and tells the ledger of each tick.
type keepers struct {
	env
	rng     dice
	cluster *cluster
	ledger  *ledger
	server  *server
}

const (
	// tickPatience is how long a leader waits for the answer to a tick, as in the server.
	tickPatience = time.Second
	// quietLooksMax is how often a leader may look at keys with a TTL without a tick. Its successor loses this time.
	quietLooksMax = int(600 * time.Millisecond / upkeep.Every)
)

// forgetAll is the command that drops the results of transactions which the store keeps for retries.
var forgetAll, _ = kv.Forget{}.AppendBinary(nil)

// start runs the Keeper of a node that has just started. Each process has a monotonic clock with its own origin.
func (k *keepers) start(m *node) {
	if k.plan.Expiring == 0 && k.plan.Trees == 0 { // trees have locks
		return
	}

	origin := time.Duration(mix(k.plan.Seed, uint64(m.slot), uint64(m.life)) % uint64(time.Hour))
	keeper := &upkeep.Keeper{
		Store: m.store, Now: func() time.Duration { return origin + k.clock.now },
		Leadership: func() (l upkeep.Leadership) {
			if r := m.raft; r.Role() == raft.Leader {
				l.Term = r.Term()
			}
			return l
		},
	}

	var waitsTill time.Duration
	var quiet quietLooks
	var look func()
	look = func() {
		m.later(upkeep.Every, look)
		if k.clock.now < waitsTill {
			return
		}
		if keeper.Leadership().Term != 0 && k.rng.oneIn(50) { // the results of a run are too small for the keeper
			k.server.propose(m, forgetAll, func(driver.Applied, error) {})
		}
		command, _ := keeper.Next()
		if timers := m.store.Timers(); command != nil || timers.Keys == 0 || timers.At.Term != keeper.Leadership().Term {
			quiet = quietLooks{}
		} else {
			k.checkQuietLook(m, &quiet, timers.At.Term)
		}
		if command != nil {
			waitsTill = k.clock.now + tickPatience
			k.sendTick(m, command, func() { waitsTill = 0 })
		}
	}
	m.later(upkeep.Every, look)
}

// quietLooks counts how often in a row the leader of a term has looked at keys with a TTL without a tick.
type quietLooks struct {
	term  raft.Term
	count int
}

// checkQuietLook counts a further look. A node can be deposed and elected again between two looks, and its clock then begins anew.
func (k *keepers) checkQuietLook(m *node, quiet *quietLooks, term raft.Term) {
	if quiet.term != term {
		*quiet = quietLooks{term: term}
	}

	quiet.count++
	if quiet.count > quietLooksMax {
		k.fail(lateExpiry, "%v is the leader and has keys with a TTL, but has not advanced the expiry clock for %v", m.id, time.Duration(quiet.count)*upkeep.Every)
	}
}

// sendTick proposes a tick. Like Node.Propose, it may be slow, and forwards the tick if another node leads by then.
func (k *keepers) sendTick(m *node, command []byte, answered func()) {
	k.ledger.expectTick(command, m.raft.Term(), m.store.Applied())
	d := k.rng
	delay := pick(d, 0, 0, d.between(0, 50*time.Millisecond), d.between(0, tickPatience/2))
	k.clock.later(delay, func() {
		to := k.cluster.leader()
		if to == nil || to.paused {
			answered()
			return
		}
		k.server.propose(to, command, func(driver.Applied, error) { answered() })
	})
}
