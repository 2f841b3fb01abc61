package rounds

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/schedule"
	"raftlab/internal/sets"
)

// Cluster says which rounds are possible.
type Cluster struct {
	Sizes []int // the numbers of nodes that a run can have
	// Allows reports whether the backend and the system can execute a plan, and whether its faults are promised and selected.
	Allows func(chain.Plan) bool
	// Bears reports whether a run can have this load.
	Bears   func(schedule.Load) bool
	Rejoins bool // a removed node may return with its data
	Spares  int  // how many empty nodes one run can start
}

// Generator draws rounds, and keeps track of what they have covered. It is not safe for concurrent use.
type Generator struct {
	Cluster
	space
	pieces map[*Value]int // the number of short rounds with each fault in a transfer

	singles, pairs []tuple        // the feasible ones
	others         map[tuple]bool // those of other shards and of earlier hunts
	tries          map[tuple]int
	pending        map[tuple]int // in runs that have not ended
	reached        map[tuple]bool
	earlier        map[string]bool

	short   queue // the short rounds that have not begun
	again   queue // those of earlier hunts, with a further part of a transfer, or with a second chance
	retried queue

	executed    int
	noSnapshots bool
}

// New returns a generator that aims at the pairs for which `isOwn` is true, except the `earlier` ones. It is nil if no own pair fits.
func New(c Cluster, isOwn func(name string) bool, earlier []string) *Generator {
	g := &Generator{
		Cluster: c, pieces: map[*Value]int{}, others: map[tuple]bool{},
		tries: map[tuple]int{}, pending: map[tuple]int{}, reached: map[tuple]bool{}, earlier: map[string]bool{},
	}
	for _, name := range earlier {
		g.earlier[name] = true
	}

	g.space = newSpace(g.fits, c.Rejoins)
	isFeasible := func(t tuple) bool { return g.plainest(t.values()...) != nil }
	g.singles = sets.Filter(slices.Collect(g.all().tuples(1)), isFeasible)
	g.pairs = sets.Filter(slices.Collect(g.all().tuples(2)), isFeasible)
	if !slices.ContainsFunc(g.pairs, func(t tuple) bool { return isOwn(t.String()) }) {
		return nil
	}

	for _, t := range g.pairs {
		g.others[t] = g.earlier[t.String()] || !isOwn(t.String())
	}
	for _, t := range g.singles {
		if isOwn(t.String()) {
			g.addShortRounds(t[0])
		}
	}
	return g
}

func (g *Generator) fits(v *Value) bool {
	switch {
	case v.dimension == ofCluster:
		return slices.ContainsFunc(g.Sizes, func(nodes int) bool { return clusterOf(nodes) == v })
	case v.dimension == ofSize && !v.absent && !g.Bears(loads[v.Name]):
		return false
	case v.Name == leaderChain:
		return g.Allows(mustParse("write"))
	case v.spare && g.Allows(mustParse("cut:b")):
		return false
	case v.Steps == "":
		return true
	}

	steps := v.Steps
	if v.dimension == ofBlow {
		steps += ":X@receive-N"
	}
	return slices.ContainsFunc(Dimensions[ofBlow].Values[1:], func(blow *Value) bool {
		plan, err := chain.Parse(strings.NewReplacer("X", "b", "FAULT", blow.Steps, "N", "1").Replace(steps))
		return err == nil && g.Allows(plan) && plan.Newcomers(!g.Rejoins) <= g.Spares
	})
}

// clusterOf is nil if rounds are not made for so many nodes.
func clusterOf(nodes int) *Value { return named[fmt.Sprintf("%d nodes", nodes)] }

// loads has the clients for each size. A pile has five writes less than there are clients.
// A chain directs the clients, so the rate only decides how soon they are ready for the next round.
var loads = map[string]schedule.Load{
	"small":     {Clients: 18, Keys: 16, Rate: 150},
	largeValues: {Clients: 18, Keys: 32, Rate: 150, ValueSize: 8 << 10},
	longBacklog: {Clients: 72, Keys: 32, Rate: 300},
}

// Run is the rounds for one cluster.
type Run struct {
	Nodes  int
	Load   schedule.Load
	Rounds []Round
}

// Next returns a run with at most so many rounds. The caller must pass it to Add when it has ended.
func (g *Generator) Next(random *rand.Rand, rounds int) (run Run) {
	var fixed []*Value
	spares := g.Spares

	for try := 0; len(run.Rounds) < rounds && (try < 4*rounds || len(run.Rounds) == 0); try++ {
		values := g.choose(random, fixed)
		if values == nil {
			break
		}

		r := newRound(values, g.nextPiece(random, values), g.drawReigns(random))
		newcomers := r.Plan.Newcomers(!g.Rejoins)
		if newcomers > spares && len(run.Rounds) > 0 {
			continue
		}

		r.isShort = g.short.has(values) || g.again.has(values)
		g.dequeue(values.equals)
		spares = max(0, spares-newcomers)
		fixed = values[:ofSize+1]
		run.Rounds = append(run.Rounds, r)
		values.each(func(t tuple) {
			g.tries[t]++
			g.pending[t]++
		})
	}

	run.Nodes = g.Sizes[slices.IndexFunc(g.Sizes, func(nodes int) bool { return clusterOf(nodes) == fixed[ofCluster] })]
	run.Load = loads[fixed[ofSize].Name]
	return run
}

func (c choice) each(do func(tuple)) {
	for size := 1; size <= len(tuple{}); size++ {
		for t := range c.tuples(size) {
			do(t)
		}
	}
}

const (
	// triesMax ends the search for a tuple that leaves no evidence in this store.
	triesMax = 3
	// candidates is the number of drawn rounds of which one is executed.
	candidates = 4
)

func (g *Generator) isOpen(t tuple) bool {
	if g.reached[t] || g.pending[t] > 0 || g.tries[t] >= triesMax {
		return false
	}
	return !g.others[t]
}

// choose returns the values of the next round, which has the `fixed` ones. It returns nil if short rounds wait for another run.
func (g *Generator) choose(random *rand.Rand, fixed []*Value) choice {
	if len(g.short) > 0 {
		return g.short.draw(random, fixed)
	}
	if again := g.again.draw(random, fixed); again != nil && random.IntN(2) == 0 {
		return again
	}

	size := 2
	aim, found := g.aim(random, sets.Filter(g.pairs, g.isOpen), fixed)
	if !found {
		size = 3
	}

	var best choice
	bestGain := -1.0
	for range candidates {
		c := g.around(random, aim)
		all := slices.Collect(c.tuples(size))
		if gain := float64(len(sets.Filter(all, g.isOpen))) / float64(len(all)); gain > bestGain {
			best = c
			bestGain = gain
		}
	}
	return best
}

// aim returns the fixed values with those of one of the tuples, if a round can have them together.
func (g *Generator) aim(random *rand.Rand, open []tuple, fixed []*Value) (_ []*Value, found bool) {
	for _, n := range random.Perm(len(open)) {
		both := slices.Concat(fixed, open[n].values())
		if g.plainest(both...) != nil {
			return both, true
		}
	}
	return fixed, false
}

// drawReigns returns a chain of three or four leaders.
func (g *Generator) drawReigns(random *rand.Rand) string {
	extend := func(item string, words []string) string {
		longer := strings.TrimPrefix(item+"+"+words[random.IntN(len(words))], "+")
		if !g.allowsItem(longer) {
			return item
		}
		return longer
	}

	var items []string
	for range 2 + random.IntN(2) {
		item := cmp.Or(extend("", reignLengths), "write")
		for _, group := range reignAdditions {
			if random.IntN(3) == 0 {
				item = extend(item, group)
			}
		}
		items = append(items, item)
	}
	return strings.Join(append(items, "write"), ",")
}

func (g *Generator) allowsItem(item string) bool {
	return g.Allows(mustParse(item)) && !(g.noSnapshots && strings.HasPrefix(item, string(chain.Snapshot)))
}

// Add takes in a run that has ended. It has one record for each round, which is nil unless the round was executed and judged.
func (g *Generator) Add(run Run, records []*chain.Record) {
	for n, r := range run.Rounds {
		r.values.each(func(t tuple) { g.pending[t]-- })
		if records[n] == nil || len(records[n].Rounds) == 0 || len(records[n].Rounds[0].Met) == 0 {
			g.retry(r)
			continue
		}

		executed := records[n].Rounds[0]
		g.executed++
		g.repeatInTransfer(r)
		r.shown(executed).each(func(t tuple) { g.reached[t] = true })
		g.noSnapshots = g.noSnapshots || records[n].NoSnapshots
	}

	if g.noSnapshots {
		g.dropSnapshots()
	}
}

// dropSnapshots ends the rounds that would wait in vain for a snapshot. Their pairs still count as not reached.
func (g *Generator) dropSnapshots() {
	for _, v := range sets.Filter(g.all(), (*Value).needsSnapshots) {
		g.values.remove(v)
	}
	g.dequeue(func(c choice) bool { return slices.ContainsFunc(c, (*Value).needsSnapshots) })
}

// Coverage returns what the rounds have reached.
func (g *Generator) Coverage() *Coverage {
	c := &Coverage{Rounds: g.executed, Pairs: len(g.pairs)}
	for _, t := range g.pairs {
		if g.reached[t] {
			c.Reached = append(c.Reached, t.String())
		} else if g.earlier[t.String()] {
			c.Earlier = append(c.Earlier, t.String())
		}
	}
	for _, t := range g.singles {
		if !g.reached[t] {
			c.Missing = append(c.Missing, t.String())
		}
	}
	return c
}
