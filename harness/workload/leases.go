package workload

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"

	"raftlab/internal/history/calls"
	"raftlab/linearizability"
)

// These are the functions of the workload `lease`.
const (
	Grant   linearizability.Kind = calls.Grant   // creates a key that expires. Value: its time to live in milliseconds. Got: nothing, or {"id":"7","ttl":2000}
	Refresh linearizability.Kind = calls.Refresh // starts the time anew. Value: {"id":"7","ttl":2000}. Got: true, or false if the key has expired
	Exists  linearizability.Kind = calls.Exists  // Got: true or false
)

// Leases is a workload whose clients create keys that expire, refresh some of them for a while, and read them until they are gone.
var Leases = Workload{
	Name:      "lease",
	About:     "create keys that expire, and refresh some; no key goes early or comes back, and each is gone soon after its time",
	Functions: []linearizability.Kind{Grant, Refresh, Exists},
	Reads:     []linearizability.Kind{Exists},
	New:       newLeases,
	Checkers:  checkersOf("lease"),
}

const (
	leaseTTL = 2000             // milliseconds; the minimum of etcd with its default timeouts
	keptMax  = 20 * time.Second // long enough for a lease to be refreshed during a whole fault
)

// leases generates the operations of Leases. All clients share the leases, so that each is refreshed and read at all nodes.
type leases struct {
	prefix string
	keys   int

	mu      sync.Mutex
	granted int
	now     time.Duration // the last return of an operation
	kept    []*expiring   // leases that clients refresh; at most `keys`
	left    []*expiring   // other leases that no client has found gone
	gone    []*expiring   // the last leases that have ended
	final   map[string]int
}

type expiring struct {
	key   string
	lease calls.Lease
	until time.Duration // when clients stop refreshing it; zero before the first refresh
}

func newLeases(c Config) (Generator, error) {
	keys, err := c.keys()
	if err = cmp.Or(err, c.require(Grant, Refresh, Exists)); err != nil {
		return nil, err
	}
	return &leases{prefix: c.Prefix + "lease", keys: keys, final: map[string]int{}}, nil
}

func (g *leases) Next(r *rand.Rand, _ int) (linearizability.Operation, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	from, kind := g.left, Exists
	switch n := r.IntN(100); {
	case n < 4 || n < 12 && len(g.left) < g.keys:
		from = nil
	case n < 40:
		from, kind = g.kept, Refresh
	case n < 55 || len(g.left) == 0:
		from = g.kept
	case n < 60 && len(g.gone) > 0:
		if from = g.gone; n < 57 {
			kind = Refresh // a client that has not noticed the end
		}
	}
	if len(from) == 0 {
		g.granted++
		return linearizability.Operation{Kind: Grant, Key: fmt.Sprintf("%s%d", g.prefix, g.granted), Value: strconv.Itoa(leaseTTL)}, true
	}
	l := from[r.IntN(len(from))]
	if kind == Exists {
		return linearizability.Operation{Kind: Exists, Key: l.key}, true
	}
	if l.until == 0 {
		l.until = g.now + 1 + time.Duration(r.Int64N(int64(keptMax>>r.IntN(4))))
	} else if i := slices.Index(g.kept, l); i >= 0 && l.until < g.now {
		g.kept, g.left = slices.Delete(g.kept, i, i+1), append(g.left, l)
	}
	return linearizability.Operation{Kind: Refresh, Key: l.key, Value: encode(l.lease)}, true
}

// NextRead returns false until a lease is granted.
func (g *leases) NextRead(r *rand.Rand, _ int) (linearizability.Operation, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()

	known := slices.Concat(g.gone, g.left, g.kept)
	if len(known) == 0 {
		return linearizability.Operation{}, false
	}
	return linearizability.Operation{Kind: Exists, Key: known[r.IntN(len(known))].key}, true
}

func (g *leases) Observe(op linearizability.Operation) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.now = max(g.now, op.Return)
	switch {
	case op.Outcome != linearizability.OK || len(g.final) > 0: // all nodes read the same keys at the end
	case op.Kind == Grant:
		l := &expiring{key: op.Key}
		if op.Got != nil {
			l.lease, _ = decode[calls.Lease](*op.Got) // the checker reports an invalid output
		}
		if l.lease.TTL = cmp.Or(l.lease.TTL, leaseTTL); len(g.kept) < g.keys && (len(g.kept) == 0 || op.ID%4 > 0) {
			g.kept = append(g.kept, l)
		} else {
			g.left = append(g.left, l)
		}
	case op.Kind == Exists && op.Got != nil && *op.Got == "false":
		for _, from := range []*[]*expiring{&g.kept, &g.left} {
			if i := slices.IndexFunc(*from, func(l *expiring) bool { return l.key == op.Key }); i >= 0 {
				g.gone = append(g.gone[max(0, len(g.gone)+1-g.keys):], (*from)[i])
				*from = slices.Delete(*from, i, i+1)
			}
		}
	}
}

// Final reads each key that no client has found gone, and the last ones that are gone.
func (g *leases) Final(node string) (linearizability.Operation, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	all, n := slices.Concat(g.gone, g.left, g.kept), g.final[node]
	if n == len(all) {
		return linearizability.Operation{}, false
	}
	g.final[node]++
	return linearizability.Operation{Kind: Exists, Key: all[n].key}, true
}
