package workload

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"raftlab/internal/history/calls"
	"raftlab/linearizability"
)

// These are the functions of the workload lock.
const (
	Acquire linearizability.Kind = "acquire" // Value: the lease in milliseconds. Got: a fencing token, or nothing if the lock is held
	Release linearizability.Kind = "release" // Value: the token. A release has no effect after the lease has expired
)

// These are the optional functions of the workload lock.
const (
	Await linearizability.Kind = calls.Await // as Acquire, but waits for the lock. Value: {"lease":1000,"wait":300}
	Renew linearizability.Kind = calls.Renew // Value: {"token":12,"lease":1000}. Got: true, or false if the token no longer holds the lock
	// FencedWrite writes to the resource that the lock protects. Value: the token. Got: true, or false if the resource refuses the token.
	FencedWrite linearizability.Kind = calls.FencedWrite
)

// Locks is a workload whose clients acquire locks with a lease, and release them, sometimes after the lease has ended.
var Locks = Workload{
	Name:      "lock",
	About:     "acquire and release locks with a lease; no two clients hold the same lock at the same time, and fencing tokens grow",
	Functions: []linearizability.Kind{Acquire, Release},
	Optional:  []linearizability.Kind{Await, Renew, FencedWrite},
	Reads:     []linearizability.Kind{Acquire, Await},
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
		token := l.Token + 1
		return encode(lease{Token: token, Until: op.Call + leaseOf(&op)}), new(strconv.Itoa(token))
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

const (
	lockLease = 1000 // milliseconds
	lockWait  = 300  // milliseconds; an operation may take a second
	// exposedFor is the time for which a client keeps a lock whose last holder has not released it. A late release of the last holder
	// must not free it in this time.
	exposedFor = 400 * time.Millisecond
)

// holding is a lock that a client was granted and has not released.
type holding struct {
	key, token string
	until      time.Duration          // the client does not release the lock before this time
	stalled    bool                   // the client does nothing with the lock until another client has got it, as after a long pause
	plan       []linearizability.Kind // the next functions; afterwards they are random
}

// locks chooses the operations of Locks. A client usually releases its lock before it acquires another one. One holder in ten stalls
// until its lease has ended. When the lock has a new holder, the stalled client goes on as if it still held the lock.
type locks struct {
	Config
	now     time.Duration    // the last return of an operation
	held    map[int]*holding // by client
	late    map[int][]*holding
	stalled map[string]int // by key: the client that has stalled
	exposed []string       // keys with a late release, which the next clients try to acquire
}

func newLocks(c Config) (Generator, error) {
	l := &locks{Config: c, held: map[int]*holding{}, late: map[int][]*holding{}, stalled: map[string]int{}}
	return c.generator(&generator{prefix: "lock", last: l.acquire(""), choose: l.choose, observe: l.observe}, Acquire, Release)
}

func (*locks) acquire(key string) linearizability.Operation {
	return linearizability.Operation{Kind: Acquire, Key: key, Value: strconv.Itoa(lockLease)}
}

func (l *locks) choose(r *rand.Rand, client int, _ *key) linearizability.Operation {
	if i := slices.IndexFunc(l.late[client], func(h *holding) bool { return !h.stalled }); i >= 0 {
		op := l.use(r, l.late[client][i])
		if op.Kind == Release {
			l.late[client], l.exposed = slices.Delete(l.late[client], i, i+1), append(l.exposed, op.Key, op.Key)
		}
		return op
	}
	switch h := l.held[client]; {
	case h == nil:
	case h.until == 0 && r.IntN(10) == 0:
		h.plan = []linearizability.Kind{Renew, FencedWrite, Release}
		h.stalled, l.stalled[h.key], l.late[client] = true, client, append(l.late[client], h)
		delete(l.held, client)
	default:
		if h.until == 0 && l.offers(Renew) && r.IntN(16) == 0 {
			h.until = l.now + 2*lockLease*time.Millisecond // only renewals keep the lock for so long
		}
		h.until = max(h.until, 1)
		if op := l.use(r, h); op.Kind != Release {
			return op
		} else if h.until <= l.now {
			delete(l.held, client)
			return op
		}
		return l.acquire(h.key) // the lock must be refused
	}
	op := l.acquire("")
	if len(l.exposed) > 0 {
		op.Key, l.exposed = l.exposed[0], l.exposed[1:]
	} else if l.offers(Await) && r.IntN(3) == 0 {
		// The short lease can end while its owner waits.
		op.Kind, op.Value = Await, encode(calls.Hold{Lease: []calls.Number{lockLease, lockLease, lockWait * 2 / 3}[r.IntN(3)], Wait: lockWait})
	}
	return op
}

// use returns the next operation of a client that believes that it holds a lock.
func (l *locks) use(r *rand.Rand, h *holding) linearizability.Operation {
	next := []linearizability.Kind{Renew, FencedWrite, Release, Release}[r.IntN(4)]
	if h.plan = slices.DeleteFunc(h.plan, func(f linearizability.Kind) bool { return !l.offers(f) }); len(h.plan) > 0 {
		next, h.plan = h.plan[0], h.plan[1:]
	}
	switch {
	case next == Renew && l.offers(Renew):
		token, _ := decode[calls.Number](h.token) // the checker reports an invalid token
		return linearizability.Operation{Kind: Renew, Key: h.key, Value: encode(calls.Hold{Token: token, Lease: lockLease})}
	case next == FencedWrite && l.offers(FencedWrite):
		return linearizability.Operation{Kind: FencedWrite, Key: h.key, Value: h.token}
	}
	return linearizability.Operation{Kind: Release, Key: h.key, Value: h.token}
}

func (l *locks) observe(_ *key, op linearizability.Operation) {
	l.now = max(l.now, op.Return)
	if op.Kind != Acquire && op.Kind != Await || op.Outcome != linearizability.OK || op.Got == nil {
		return
	}
	h := &holding{key: op.Key, token: *op.Got}
	if client, found := l.stalled[op.Key]; found {
		delete(l.stalled, op.Key)
		h.until, h.plan = op.Return+exposedFor, []linearizability.Kind{FencedWrite}
		for _, late := range l.late[client] {
			late.stalled = late.stalled && late.key != op.Key
		}
	}
	l.held[op.Client] = h
}
