package swarm

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/schedule"
)

// Run is a drawn run.
type Run struct {
	Schedule schedule.Schedule
	About    string // its kind in a few words, such as "burst of crash, with delay"
}

// card is the kind of a run.
type card struct {
	lead    fault.Kind
	pattern pattern
}

// deckOf returns the kinds of the runs of one round. The types that lead no run of their own share a few cards.
func deckOf(forms map[fault.Kind][]fault.Fault) (deck []card) {
	var others int
	for _, kind := range slices.Sorted(maps.Keys(forms)) {
		for _, p := range types[kind].leads {
			deck = append(deck, card{kind, p})
		}
		if len(types[kind].leads) == 0 {
			others++
		}
	}
	for range (others + mixedKinds - 1) / mixedKinds {
		deck = append(deck, card{pattern: overlap})
	}
	return deck
}

// spread returns an order of the deck in which the cards of each type are equally far apart. A hunt that ends within a round then has each
// type about as often as its share says.
func spread(deck []card, r *rand.Rand) []int {
	order, places := make([]int, len(deck)), make([]float64, len(deck))
	for first := 0; first < len(deck); {
		n := 1
		for first+n < len(deck) && deck[first+n].lead == deck[first].lead {
			n++
		}
		offset := r.Float64()
		for i := range n {
			order[first+i], places[first+i] = first+i, (float64(i)+offset)/float64(n)
		}
		first += n
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(places[a], places[b]) })
	return order
}

// mixedKinds is the number of types in a run without a main type.
const mixedKinds = 3

// Streams of schedule.Random. Those of package schedule have small numbers.
const (
	deckStream = 1000 + iota
	othersStream
	runStream
)

// Draw returns the run of a seed. Consecutive seeds go through a shuffled deck of the kinds of runs, so that a short hunt cannot miss a
// kind by bad luck.
func (s *Space) Draw(seed uint64) Run {
	r := schedule.Random(seed, runStream)
	c := s.clusters[0]
	cards := uint64(len(c.deck))
	place := spread(c.deck, schedule.Random(seed/cards, deckStream))[seed%cards]
	kind := c.deck[place]
	if other := pick(r, s.clusters); r.IntN(2) == 0 && len(other.forms[kind.lead]) > 0 {
		c = other
	}
	d := &drawer{Space: s, cluster: c, r: r}
	d.s.Seed = seed
	if s.Resizes {
		d.s.Nodes = len(c.nodes)
	}
	if len(s.Workloads) > 0 {
		d.s.Workload = s.Workloads[0]
	}
	if others := uint64(len(s.Workloads) - 1); len(s.Workloads) > 1 && seed%3 == 0 { // the other workloads take turns
		d.s.Workload = s.Workloads[1+seed/3%others]
	}
	kind.pattern = d.possible(kind)
	suits := types[kind.lead].suits
	switch kind.pattern {
	case absence: // a stream must go on after its node has skipped a part of the log
		suits = []string{"watch"}
	case tear: // only some workloads have large values
		suits = []string{"registers"}
	}
	if suits = fault.Except(suits, fault.Except(suits, s.Workloads)); len(suits) > 0 && r.IntN(4) > 0 {
		if d.s.Workload = suits[0]; len(suits) > 1 && seed%3 == 0 {
			d.s.Workload = suits[1]
		}
	}
	if kind.lead == "" {
		d.kinds = d.others(seed/cards, len(c.deck)-1-place)
	} else {
		d.kinds = d.companions(kind)
	}
	d.choose(kind.pattern)
	d.fill(kind.pattern)
	for i, e := range d.s.Events {
		if s.OnlyKills && e.Fault.Params["signal"] == "TERM" {
			d.s.Events[i].Fault.Params = nil // no other parameter goes with this signal
		}
	}
	d.s.Load = d.load(kind.pattern)
	if s.SlowClients && d.s.Load.Clients > FewClients {
		d.s.Load = schedule.Candidate{Schedule: d.s, Clients: FewClients}.Loaded().Load
	}
	d.background(kind.pattern)
	about := fmt.Sprintf("%s of %s", kind.pattern, d.kinds[0])
	for _, companion := range d.kinds[1:] {
		about += ", " + string(companion)
	}
	if len(s.Workloads) > 1 && d.s.Workload != s.Workloads[0] {
		about += "; " + d.s.Workload
	}
	return Run{d.s, about}
}

// drawer is the state of one call of Draw.
type drawer struct {
	*Space
	cluster
	r      *rand.Rand
	s      schedule.Schedule
	kinds  []fault.Kind                 // the main type, and then its companions
	chosen map[fault.Kind][]fault.Fault // the few forms that this run uses
}

// others returns the n-th group of the types that lead no run, and a hard fault, which gives them something to disturb.
func (d *drawer) others(round uint64, n int) []fault.Kind {
	all := d.having(func(kind fault.Kind) bool { return len(types[kind].leads) == 0 })
	schedule.Random(round, othersStream).Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	kinds := slices.Clone(all[min(n*mixedKinds, len(all)):min((n+1)*mixedKinds, len(all))])
	if strong := d.having(hard); len(strong) > 0 {
		kinds = append(kinds, pick(d.r, strong))
	}
	if len(kinds) == 0 {
		kinds = slices.Sorted(maps.Keys(d.forms))[:1] // even if it does not suit the workload: the checkers then ignore how long a lease lasts
	}
	return kinds
}

// companions returns the main type of a run, and the types that its pattern needs beside it.
func (d *drawer) companions(c card) []fault.Kind {
	kinds := []fault.Kind{c.lead}
	add := func(wanted func(fault.Kind) bool) {
		var weighted []fault.Kind
		for _, kind := range d.having(wanted) {
			weighted = append(weighted, slices.Repeat([]fault.Kind{kind}, max(1, len(types[kind].leads)))...)
		}
		if len(weighted) > 0 {
			kinds = fault.Union(kinds, []fault.Kind{pick(d.r, weighted)})
		}
	}
	switch {
	case c.pattern == weaken && hard(c.lead):
		add(weakens)
	case c.pattern == weaken && c.lead.Type().Impact.BadLinks:
		// A restart or a partition would drop the late messages.
		add(func(kind fault.Kind) bool { return kind == fault.OneWay || kind == fault.Pause && d.r.IntN(2) == 0 })
	case c.pattern == weaken:
		add(func(kind fault.Kind) bool { return hard(kind) && (kills(kind) || c.lead != fault.Command) })
	case c.pattern == burst:
		if d.r.IntN(4) == 0 {
			add(func(fault.Kind) bool { return true })
		}
	case c.pattern == heir:
		add(func(kind fault.Kind) bool { return kind == fault.Crash && !d.speltOut(kind) })
	case c.pattern == interrupt:
		kinds = append(kinds, fault.Crash)
	case c.pattern == handover:
		add(d.keepsAway)
	case c.pattern == absence, c.pattern == tear:
	case c.pattern == overlap:
		add(hard)
		add(func(fault.Kind) bool { return true })
	default:
		add(hard)
	}
	return kinds
}

// weakens reports whether a fault leaves its nodes working, but late.
func weakens(kind fault.Kind) bool {
	return slices.Contains([]fault.Kind{fault.Delay, fault.Hold, fault.DiskSlow}, kind)
}

// having returns the possible types for which `wanted` is true, sorted.
func (d *drawer) having(wanted func(fault.Kind) bool) []fault.Kind {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(d.forms)), func(kind fault.Kind) bool { return !wanted(kind) || !d.suitsWorkload(kind) })
}

// suitsWorkload reports whether a correct system must keep the promises of the workload under the fault. A lease is measured with the
// clocks of the nodes, so it needs clocks that run at the right speed.
func (d *drawer) suitsWorkload(kind fault.Kind) bool {
	return !kind.Type().Impact.Timers || d.s.Workload != "lock" && d.s.Workload != "lease"
}

// choose selects one to three forms of each type of the run. A form with few parameters is more likely, because it stands for more cases.
func (d *drawer) choose(p pattern) {
	d.chosen = map[fault.Kind][]fault.Fault{}
	for _, kind := range d.kinds {
		for range 1 + d.r.IntN(3) {
			f, other := pick(d.r, d.forms[kind]), pick(d.r, d.forms[kind])
			if kills(kind) && len(other.Params) < len(f.Params) {
				f = other
			}
			d.chosen[kind] = append(d.chosen[kind], f)
		}
	}
	if p == heir { // one form, because the load depends on its files
		d.chosen[d.kinds[0]] = []fault.Fault{pick(d.r, d.forms[d.kinds[0]])}
	}
	// A restart of all nodes is a chance at each of them, and leaves no replica that could hide a loss.
	everywhere := slices.DeleteFunc(slices.Clone(d.forms[d.kinds[0]]), func(f fault.Fault) bool { return f.Target != fault.All })
	if p == burst && kills(d.kinds[0]) && len(everywhere) > 0 && d.r.IntN(4) > 0 {
		d.chosen[d.kinds[0]] = []fault.Fault{pick(d.r, everywhere)}
	}
}

// load draws the clients. A restart shows most if many writes are on their way, and a cut if clients still ask the old leader. Damage
// shows only in data that is old, but still in use.
func (d *drawer) load(p pattern) schedule.Load {
	var (
		heavy    = schedule.Load{Clients: 48, Keys: 48, Rate: 4000}
		atLeader = schedule.Load{Clients: 32, Keys: 16, Rate: 600, AtLeader: 20}
		crowded  = schedule.Load{Clients: 20, Keys: 4, Rate: 200, AtLeader: 8}
		usual    = schedule.Load{Clients: 16, Keys: 16, Rate: 300}
		light    = schedule.Load{Clients: 6, Keys: 10, Rate: 60}
		bulky    = schedule.Load{Clients: 8, Keys: 300, Rate: 80, ValueSize: 16 << 10} // fills several files
	)
	loads := []schedule.Load{atLeader, atLeader, atLeader, crowded, crowded, crowded, usual, light}
	if d.kinds[0] == fault.BitFlip {
		if loads = []schedule.Load{bulky, bulky, bulky, light}; d.chosen[fault.BitFlip][0].Params["file"] != "" {
			loads = []schedule.Load{light}
		}
	} else if p == tear {
		loads = []schedule.Load{{Clients: 12, Keys: 12, Rate: 150, ValueSize: 3 << 10}} // a write has several sectors
	} else if kills(d.kinds[0]) {
		loads = []schedule.Load{heavy, heavy, heavy, heavy, crowded, usual, usual, light}
	}
	if p == absence { // many systems keep some thousand entries for a node that is behind
		return schedule.Load{Clients: 18, Keys: 30, Rate: 1500}
	}
	load := pick(d.r, loads)
	if d.SmallValues {
		load.ValueSize = 0
	}
	if d.Virtual {
		load.Rate = min(load.Rate, 300)
	}
	if !d.Leader {
		load.AtLeader = 0
	}
	size := pick(d.r, []int{600, 5 << 10, 16 << 10}) // more than a sector, more than a page, and many packets
	if d.r.IntN(5) == 0 && load != heavy && load.ValueSize == 0 && !d.SmallValues {
		load.ValueSize = size
	}
	return load
}

// background adds the latency of the network and the time of an fsync. They last for the whole run. On one machine both are almost zero,
// so the moments between two steps of a protocol would be too short for a client or a fault to hit.
func (d *drawer) background(p pattern) {
	add := func(share int, kind fault.Kind, delays ...string) {
		f := fault.Fault{Kind: kind, Target: fault.All, Params: map[string]string{"delay": pick(d.r, delays)}}
		if d.r.IntN(100) >= share || len(d.forms[kind]) == 0 || d.refuses(f, d.nodes) != "" {
			return
		}
		with := d.s
		with.Events = append([]schedule.Event{{For: d.s.End - quiet, Fault: f}}, d.s.Events...)
		if with.Validate() == nil {
			d.s = with
		}
	}
	switch {
	case p == absence: // latency would limit the rate
		return
	case p == interrupt: // the command then spends most of its time between two of its steps on the disk
		add(100, fault.DiskSlow, "5ms", "20ms")
		return
	case d.Virtual:
		add(70, fault.Delay, "5ms", "20ms", "20ms", "40ms")
	case d.restartTime() > d.Length/4: // a container that restarts needs another container that delays its packets
		add(15, fault.Delay, "20ms")
	case d.s.Load.Rate < 1000: // latency would limit the rate
		add(40, fault.Delay, "2ms", "10ms", "20ms", "40ms")
	}
	if d.s.BreaksDisks() || d.r.IntN(3) == 0 {
		add(40, fault.DiskSlow, "2ms", "5ms", "20ms")
	}
}

// Background reports whether an event is a property of the run, such as its latency, and no fault that the search has aimed.
func Background(e schedule.Event) bool {
	return e.Fault.Kind == fault.Idle || e.When == schedule.At(0) && (e.Fault.Kind == fault.Delay || e.Fault.Kind == fault.DiskSlow)
}

func pick[T any](r *rand.Rand, from []T) T { return from[r.IntN(len(from))] }

// between returns a time from `least` to `most` milliseconds, in steps of 10 ms.
func between(r *rand.Rand, least, most int) time.Duration {
	return time.Duration(least+10*r.IntN((most-least)/10+1)) * time.Millisecond
}
