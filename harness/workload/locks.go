package workload

import (
	"math/rand/v2"
	"strconv"
	"time"

	"raftlab/linearizability"
)

// These are the functions of the workload lock.
const (
	Acquire linearizability.Kind = "acquire" // Value: the lease in milliseconds. Got: a fencing token, or nothing if the lock is held
	Release linearizability.Kind = "release" // Value: the token. A release has no effect after the lease has expired
)

// Locks is a workload whose clients acquire locks with a lease, and release most of these locks.
var Locks = Workload{
	Name:      "lock",
	About:     "acquire and release locks with a lease; no two clients hold the same lock at the same time, and fencing tokens grow",
	Functions: []linearizability.Kind{Acquire, Release},
	Reads:     []linearizability.Kind{Acquire},
	New:       newLocks,
	Apply: func(state string, op linearizability.Operation) (string, *string) {
		l, _ := decode[lease](state)
		if op.Kind == Release {
			if strconv.Itoa(l.Token) != op.Value || l.Until == 0 {
				return state, nil
			}
			return encode(lease{Token: l.Token}), nil
		}
		if op.Call < l.Until {
			return state, nil
		}
		token := strconv.Itoa(l.Token + 1)
		return encode(lease{Token: l.Token + 1, Until: op.Call + leaseOf(&op)}), &token
	},
	Checkers: checkersOf("lock"),
}

// lease is the state of a lock in the function Apply.
type lease struct {
	Token int           // the latest fencing token
	Until time.Duration // end of the lease, as a time since the start of the run; zero if the lock is free
}

func leaseOf(acquire *linearizability.Operation) time.Duration {
	ms, _ := strconv.Atoi(acquire.Value)
	return time.Duration(ms) * time.Millisecond
}

const leaseMilliseconds = "1000"

// newLocks returns a generator for locks. A client that holds a lock usually releases it before it acquires another lock.
func newLocks(c Config) (Generator, error) {
	held := map[int]linearizability.Operation{} // by client: the operation that acquired its lock
	acquire := linearizability.Operation{Kind: Acquire, Value: leaseMilliseconds}
	return c.generator(&generator{prefix: "lock", last: acquire,
		choose: func(r *rand.Rand, client int, _ *key) linearizability.Operation {
			acquired, holds := held[client]
			delete(held, client)
			if holds && r.IntN(10) > 0 { // one lease in ten expires without a release
				return linearizability.Operation{Kind: Release, Key: acquired.Key, Value: *acquired.Got}
			}
			return acquire
		},
		observe: func(_ *key, op linearizability.Operation) {
			if op.Kind == Acquire && op.Outcome == linearizability.OK && op.Got != nil {
				held[op.Client] = op
			}
		},
	}, Acquire, Release)
}
