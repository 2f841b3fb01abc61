package workload

import (
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// preservedReads is the number of successful reads after which a new key takes the place of a preserved one.
const preservedReads = 10

// Preserve ends the writes to half of the keys in use, so that the final reads see what each node has stored for them now. Clients go on
// reading these keys for a while, because a restarted node is most likely to return an old value for them. The other half still shows
// what happens to writes that follow a fault.
func (g *generator) Preserve() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.reads {
		return
	}
	g.preserved++
	for i, k := range g.active {
		if (i+g.preserved)%2 == 1 && k.used > 0 && k.readsLeft == 0 {
			k.readsLeft = preservedReads
		}
	}
}

// observePreserved retires a preserved key after its last read. A failed read retires it too, if most keys are preserved: a leader without
// a no-op entry refuses reads until it gets a write. The caller holds g.mu.
func (g *generator) observePreserved(k *key, op linearizability.Operation) {
	if k.readsLeft == 0 || op.Kind != g.last.Kind {
		return
	}

	succeeded := op.Outcome == linearizability.OK
	if succeeded {
		k.readsLeft--
	}
	if k.readsLeft == 0 || !succeeded && g.withholdsWrites() {
		g.retire(k)
	}
}

func (g *generator) withholdsWrites() bool {
	preserved := sets.Filter(g.active, func(k *key) bool { return k.readsLeft > 0 })
	return 2*len(preserved) > len(g.active)
}
