package swarm

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/schedule"
)

// Run is a drawn run.
type Run struct {
	Schedule schedule.Schedule
	About    string // its kind in a few words, such as "catching up after pause: crash, command"
	Aim      Pair   // its state, and the strike that was drawn for no state; zero unless Draw has drawn it for a cluster
}

// Streams of schedule.Random. Those of package schedule have small numbers.
const (
	deckStream = 1000 + iota
	strikeStream
	runStream
)

// deal sets the states and the strikes that are possible with the forms.
func (c *cluster) deal() {
	for _, kind := range slices.Sorted(maps.Keys(c.forms)) {
		c.strikes = append(c.strikes, slices.Repeat([]fault.Kind{kind}, max(1, types[kind].share))...)
	}
	for _, card := range cards {
		if len(c.strikes) > 0 && len(c.nodes) >= card.least && (card.opens == nil || len(c.opening(card)) > 0) {
			c.deck = append(c.deck, card)
		}
	}
}

// opening returns the types that can lead into a state, each as often as its share says.
func (c *cluster) opening(state card) []fault.Kind {
	return slices.DeleteFunc(slices.Clone(c.strikes), func(kind fault.Kind) bool { return !slices.ContainsFunc(c.forms[kind], state.opens) })
}

// round returns the index of each card of the deck, as often as its share says.
func (c *cluster) round() (indexes []int) {
	for i, card := range c.deck {
		indexes = append(indexes, slices.Repeat([]int{i}, card.share)...)
	}
	return indexes
}

// dealt returns the elements of a sorted deck in the order for this seed and the following ones. Equal elements are equally far apart, so
// that a hunt that ends within a round has each about as often as its share says.
func dealt[T comparable](deck []T, seed, stream uint64) []T {
	type placed struct {
		element T
		place   float64
	}
	size := uint64(len(deck))
	r := schedule.Random(seed/size, stream)
	var all []placed
	for len(deck) > 0 {
		n := 1
		for n < len(deck) && deck[n] == deck[0] {
			n++
		}
		offset := r.Float64()
		for i := range n {
			all = append(all, placed{deck[0], (float64(i) + offset) / float64(n)})
		}
		deck = deck[n:]
	}
	slices.SortStableFunc(all, func(a, b placed) int { return cmp.Compare(a.place, b.place) })
	order := make([]T, size)
	for i := range size {
		order[i] = all[(seed+i)%size].element
	}
	return order
}

// drawer is the state of one call of Draw.
type drawer struct {
	*Space
	cluster
	card
	r      *rand.Rand
	s      schedule.Schedule
	length time.Duration
	// The few forms that this run uses: those that lead into its state, those of one of the threats of the state, and those of the
	// strike that was drawn for no state.
	openers, threat, free []fault.Fault
	victim                string // the subject of all episodes, so that harm adds up at one node; empty if each has its own
	flood                 bool   // see episode.receiving
	sure                  bool   // each cut is long enough for an election
}

// Draw returns the run of a seed. Consecutive seeds go through two shuffled decks, one of states and one of strikes, so that a short hunt
// cannot miss either by bad luck.
func (s *Space) Draw(seed uint64) Run {
	c := s.clusters[0]
	state := c.deck[dealt(c.round(), seed, deckStream)[0]]
	d := s.drawer(seed, c, state)
	if s.Brief && seed%5 != 0 && d.state != Damaged { // damage needs old data
		d.length /= 3
	}
	other := pick(d.r, s.clusters)
	if d.r.IntN(2) == 0 && slices.ContainsFunc(other.deck, func(c card) bool { return c.state == state.state }) {
		d.cluster = other
	}
	strikes := dealt(d.strikes, seed, strikeStream)
	open := slices.IndexFunc(strikes, func(kind fault.Kind) bool { return s.Done == nil || !s.Done(Pair{d.state, kind}) })
	aim := Pair{d.state, strikes[max(0, open)]}
	d.free = d.choose(d.forms[aim.Strike], false)
	threats := slices.DeleteFunc(slices.Clone(d.threats), func(kind fault.Kind) bool { return len(d.forms[kind]) == 0 })
	if len(threats) > 0 {
		d.threat = d.choose(d.forms[pick(d.r, threats)], d.onDisk)
	}
	if d.opens != nil {
		forms := slices.Clone(d.forms[pick(d.r, d.opening(state))])
		d.openers = d.choose(slices.DeleteFunc(forms, func(f fault.Fault) bool { return !d.opens(f) }), false)
	}
	if d.state == Damaged { // one form, because the load depends on its files
		d.openers = d.openers[:1]
	}
	d.flood = d.state == Receiving && d.r.IntN(4) == 0
	accumulates := slices.ContainsFunc(d.kinds(), damages) || slices.ContainsFunc(slices.Concat(d.threat, d.free), tears)
	if d.canName() && (accumulates || d.state != Slowed && d.r.IntN(5) == 0) {
		d.victim = pick(d.r, d.nodes)
	}
	d.s.Workload = d.workload()
	d.s.Settings = s.drawSettings(seed)
	run := d.finish()
	run.Aim = aim
	return run
}

func (s *Space) drawer(seed uint64, c cluster, state card) *drawer {
	return &drawer{Space: s, cluster: c, card: state, r: schedule.Random(seed, runStream), s: schedule.Schedule{Seed: seed}, length: s.Length}
}

// leasesEnd is the further quiet time of a run with leases. Each election can begin all leases anew, and the checker must see one end.
const leasesEnd = 3 * time.Second

// finish draws the episodes, the load and the background.
func (d *drawer) finish() Run {
	if d.Resizes {
		d.s.Nodes = len(d.nodes)
	}
	d.fill()
	d.s.Load = d.load()
	d.background()
	if d.s.Workload == "lease" {
		d.s.End += leasesEnd
	}
	d.s.Load = d.fix(d.s.Load)
	about := string(d.state)
	if len(d.openers) > 0 && d.state != InCommand && d.state != InHandover {
		about += fmt.Sprintf(" (%s)", d.openers[0].Kind)
	}
	about += ": " + humanize.List(kindsOf(slices.Concat(d.threat, d.free)))
	if slices.Index(d.Workloads, d.s.Workload) > 0 {
		about += "; " + d.s.Workload
	}
	return Run{Schedule: d.s, About: about}
}

// kinds returns the types of the run, and first that which leads into its state.
func (d *drawer) kinds() []fault.Kind { return kindsOf(slices.Concat(d.openers, d.threat, d.free)) }

func kindsOf(faults []fault.Fault) (kinds []fault.Kind) {
	for _, f := range faults {
		kinds = fault.Union(kinds, []fault.Kind{f.Kind})
	}
	return kinds
}

// choose selects one to three forms. If `onDisk` is true, most of them wait for a call of the file system.
func (d *drawer) choose(forms []fault.Fault, onDisk bool) (chosen []fault.Fault) {
	atCalls := slices.DeleteFunc(slices.Clone(forms), func(f fault.Fault) bool { return f.Params["before"]+f.Params["after"] == "" })
	for range 1 + d.r.IntN(3) {
		if onDisk && len(atCalls) > 0 && d.r.IntN(4) > 0 {
			chosen = append(chosen, pick(d.r, atCalls))
		} else {
			chosen = append(chosen, pick(d.r, forms))
		}
	}
	return chosen
}

// workload mostly returns one that the state or the faults disturb most. Otherwise, the usual one has two of three runs,
// and the others take turns.
func (d *drawer) workload() string {
	if len(d.Workloads) == 0 {
		return ""
	}
	// A lease is measured with the clocks of the nodes, so the checkers can say little about it if the clocks are wrong.
	timers := slices.ContainsFunc(d.kinds(), func(kind fault.Kind) bool { return kind.Type().Impact.Timers })
	unfit := func(name string) bool {
		return !slices.Contains(d.Workloads, name) || timers && (name == "lock" || name == "lease")
	}
	wishes := [][]string{d.suits}
	for _, f := range slices.Concat(d.openers, d.threat, d.free) {
		wishes = append(wishes, types[f.Kind].suits)
		if tears(f) { // only some workloads have large values
			wishes = append(wishes, []string{"registers"})
		}
	}
	for _, wish := range wishes {
		wish = slices.DeleteFunc(slices.Clone(wish), unfit)
		if len(wish) > 0 && d.r.IntN(4) > 0 {
			return pick(d.r, wish)
		} else if len(wish) > 0 {
			break
		}
	}
	others := slices.DeleteFunc(slices.Clone(d.Workloads[1:]), unfit)
	if len(others) > 0 && d.s.Seed%3 == 0 {
		return others[d.s.Seed/3%uint64(len(others))]
	}
	return d.Workloads[0]
}

// openingLength is the planned time of the faults in a run of the opening.
const openingLength = 4 * time.Second

// Opening returns short runs that only cut the power of all nodes, kill them, or isolate the leader. These show the most frequent mistakes,
// which even a hunt of a few runs must not miss. Other faults could keep the system from the election in which it makes them.
func (s *Space) Opening(seed uint64) (runs []Run) {
	faults := []fault.Fault{
		{Kind: fault.PowerCut, Target: fault.All}, {Kind: fault.Crash, Target: fault.All}, {Kind: fault.Partition, Target: fault.Leader},
	}
	if s.Extension > 0 { // a system that elects slowly also starts slowly, so its restarts could take the whole hunt
		slices.Reverse(faults)
	}
	for i, wanted := range faults {
		d := s.drawer(seed+uint64(i), s.clusters[0], cards[0])
		d.length, d.sure = min(d.length, openingLength), true
		d.threat = slices.DeleteFunc(slices.Clone(d.forms[wanted.Kind]), func(f fault.Fault) bool {
			return f.Target != wanted.Target || f.Params["from"]+f.Params["signal"] != ""
		})
		if len(s.Workloads) > 0 {
			d.s.Workload = s.Workloads[0]
		}
		if len(d.threat) > 0 {
			runs = append(runs, d.finish())
		}
	}
	return runs
}

func pick[T any](r *rand.Rand, from []T) T { return from[r.IntN(len(from))] }

// between returns a time from `least` to `most` milliseconds, in steps of 10 ms.
func between(r *rand.Rand, least, most int) time.Duration {
	return time.Duration(least+10*r.IntN((most-least)/10+1)) * time.Millisecond
}
