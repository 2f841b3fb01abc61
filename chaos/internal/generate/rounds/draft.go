package rounds

import (
	"math/rand/v2"
	"slices"
	"strings"

	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/schedule"
	"raftlab/internal/sets"
)

// draft is a run of the sweep while it is drawn.
type draft struct {
	*Sweep
	random        *rand.Rand
	run           Run
	spares        int // the empty nodes that are left
	surveysRepair bool

	// The state of one round.
	victim     string
	items      []string
	injections []injection
}

// injection is a step of a round that waits for a disk call.
type injection struct {
	aim
	setup, item int // positions in the plan: the first item of its setup, and its own
}

// sweepLoad has so many clients that a pile goes beyond the next snapshot.
var sweepLoad = schedule.Load{Clients: 36, Keys: 24, Rate: 100, Calm: 60}

// valueSizes are mostly larger than a page, so that a power cut can tear an entry, and a failed fsync can lose a part of it.
var valueSizes = []int{5 << 10, 5 << 10, 5 << 10, 700, 5 << 10, 5 << 10, 0}

func (s *Sweep) newDraft(random *rand.Rand, valueSize int) *draft {
	load := sweepLoad
	load.ValueSize = valueSize
	if !s.Bears(load) {
		load = sweepLoad
	}
	return &draft{Sweep: s, random: random, run: Run{Nodes: s.nodes, Load: load}, spares: s.Spares}
}

func (d *draft) begin(p *phase) {
	d.victim = p.victims[d.random.IntN(len(p.victims))]
	d.items = nil
	d.injections = nil
}

func (d *draft) add(steps string) {
	d.items = append(d.items, d.expand(steps, d.victim)...)
	d.spares -= d.newcomers(steps)
}

func (d *draft) inject(a aim) {
	setup := len(d.items)
	d.add(d.setupOf(a.phase))
	d.injections = append(d.injections, injection{a, setup, len(d.items)})
	d.add(a.step())

	if a.isAtKnownCall() { // so that the next trial takes another one
		d.tries.add(a.target, 1)
	}
}

func (d *draft) plan() chain.Plan { return mustParse(strings.Join(d.items, ",")) }

func (d *draft) end() {
	d.run.Rounds = append(d.run.Rounds, Round{Plan: d.plan(), injections: d.injections})
}

// fill adds trials until the run has so many rounds.
func (d *draft) fill(rounds int) Run {
	for len(d.run.Rounds) < rounds {
		d.addTrial()
	}
	return d.run
}

// Of so many trials, one also interrupts the recovery, and one ends with a new node.
const (
	trialsPerRepair   = 2
	trialsPerTeaching = 12
)

func (d *draft) addTrial() {
	affordable := sets.Filter(d.phases, func(p *phase) bool { return d.newcomers(d.setupOf(p)) <= max(0, d.spares) })
	first := d.best(d.random, affordable, d.run.Load.ValueSize)
	d.begin(first.phase)
	d.strike(first)

	// A second fault would drop what the first has left in the page cache. After an append, that is the very damage, and the phase
	// recovery interrupts such a start anyway.
	keepsCache := first.phase.code == appending
	stillHangs := slices.Contains(d.items, "wait:"+d.victim)
	switch {
	case keepsCache, stillHangs, d.setupOf(repair) == "":
	case d.surveysRepair:
		d.surveysRepair = false
		d.inject(d.survey(repair))
	case d.random.IntN(trialsPerRepair) == 0:
		d.strike(d.best(d.random, []*phase{repair}, d.run.Load.ValueSize))
	}
	d.add(d.witness(d.random, first.phase))

	canTeach := d.allows(teaching) && d.newcomers(teaching) <= d.spares && !d.plan().Needs(chain.Commands)
	if d.random.IntN(trialsPerTeaching) == 0 && canTeach {
		d.add(teaching)
	}
	d.end()
}

// strike is inject for a fault that is to happen.
func (d *draft) strike(a aim) {
	d.inject(a)
	if a.fault == chain.Hang {
		d.add(d.afterHang(d.random, a.phase))
	}
}
