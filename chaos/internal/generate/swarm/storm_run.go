package swarm

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/generate/scenarios"
	"raftlab/chaos/schedule"
)

// This file draws a run of storms. Each of its rounds has some of the ingredients, because most faults undo what others need.

// stormDraft is a run of storms while it is drawn.
type stormDraft struct {
	*Space
	cluster
	r        *rand.Rand
	allowed  map[string]bool // by spelling
	failover time.Duration
	workload string
	load     schedule.Load
	spares   int  // the new nodes that are left
	rejoins  bool // a removed node may return with its data

	// The state of one round.
	chosen  map[stormRole][]string // spellings, each as often as its weight says
	due     []ingredient           // each storm has them at least once
	victim  chain.Word             // gets more than its share, so that harm adds up at one node
	changed []chain.Word           // the nodes that may have lost their vote

	voteless map[chain.Word]bool // by the latest command

	compacts, restartsSoon bool
}

// HasStorms reports whether the nodes elect a leader among themselves, and can have a fault of a storm.
func (s *Space) HasStorms() bool { return len(s.stormClusters()) > 0 }

// stormClusters returns the smallest first. A fault that Only spells out must keep its target, so it is for no storm.
func (s *Space) stormClusters() []cluster {
	fitting := where(s.clusters, func(c cluster) bool {
		isSelected := func(kind fault.Kind) bool { return s.stormsInject(kind) || kind == fault.Chain && !s.speltOut(kind) }
		return slices.ContainsFunc(c.strikes, isSelected) && s.unfit(scenarios.OfPlans("serve:all"), c.nodes) == ""
	})
	slices.SortStableFunc(fitting, func(a, b cluster) int { return len(a.nodes) - len(b.nodes) })
	return fitting
}

func (s *Space) newStormDraft(seed uint64) *stormDraft {
	return &stormDraft{
		Space: s, r: schedule.Random(seed, runStream), allowed: map[string]bool{},
		failover: cmp.Or(s.Failover, time.Second), spares: cmp.Or(s.Spares, newNodesMax),
	}
}

func (d *stormDraft) useCluster(c cluster) {
	d.cluster = c
	d.rejoins = d.describe(d.nodes).Has(fault.Leave)
}

// drawStorms returns a run that has the aimed types, as far as they fit. It needs HasStorms.
func (s *Space) drawStorms(seed uint64, aimed []fault.Kind) Run {
	d := s.newStormDraft(seed)
	d.useCluster(d.chooseCluster(aimed))
	d.workload = d.chooseWorkload(seed)

	rounds := 1 // in containers, it takes about all the time that a run has for faults
	if s.Virtual && !s.Costly {
		rounds = 4 + s.Age*d.r.IntN(3)
	}

	fitting := d.fittingIngredients()
	plans := d.measuringRound()
	for n := range rounds {
		own := where(aimed, func(kind fault.Kind) bool { return slices.Index(aimed, kind)%rounds == n })
		plans = append(plans, d.drawRound(fitting, own))
	}

	d.load = d.drawLoad()
	run := d.runOfPlans(plans, seed)
	run.About = "random faults, overlapping"
	if slices.Index(s.Workloads, d.workload) > 0 {
		run.About += "; " + d.workload
	}
	return run
}

func (d *stormDraft) runOfPlans(plans []string, seed uint64) Run {
	run := d.runOf(scenarios.OfPlans(plans...).WithLoad(d.load), seed, d.nodes)
	run.Schedule.Workload = d.workload
	run.Schedule.Settings = d.drawSettings(seed)
	return run
}

// measuringRound gives a store that may elect slowly one plain failover, because the bounds follow no election of a storm.
func (d *stormDraft) measuringRound() []string {
	const quick = 2 * time.Second
	if d.Failover > 0 && d.Failover <= quick {
		return nil
	}

	for _, word := range []string{"cut", "kill", "pause"} {
		if d.allowsInStorm(word + ":X") {
			return []string{word + ":a,serve:all"}
		}
	}
	return nil
}

// chooseCluster mostly takes the smallest one, which costs least, and in which each fault matters most.
func (d *stormDraft) chooseCluster(aimed []fault.Kind) cluster {
	all := d.stormClusters()
	isLacking := func(kind fault.Kind) bool { return !all[0].has(kind) }
	if oneIn(d.r, 3) || slices.ContainsFunc(aimed, isLacking) {
		return pick(d.r, all)
	}
	return all[0]
}

// chooseWorkload gives the usual one two of three runs.
func (d *stormDraft) chooseWorkload(seed uint64) string {
	if len(d.Workloads) < 2 || seed%3 != 0 {
		return cmp.Or(d.Workloads...)
	}
	return pick(d.r, d.Workloads[1:])
}

// directsClients is false if a client has a state, such as a lock or a stream, and so must choose its own operations.
func (d *stormDraft) directsClients() bool { return d.workload == "" || d.workload == "registers" }

// drawLoad has enough clients for several nodes that do not answer.
func (d *stormDraft) drawLoad() schedule.Load {
	if !d.directsClients() {
		return schedule.Load{Clients: 16, Keys: 16, Rate: 80, Calm: 60}
	}

	load := schedule.Load{Clients: 36, Keys: pick(d.r, []int{16, 24, 40}), Rate: 100, Calm: 60}
	if oneIn(d.r, 3) {
		load.ValueSize = pick(d.r, []int{600, 3 << 10, 8 << 10})
	}
	return load
}

// beginRound draws the state of a round.
func (d *stormDraft) beginRound(fitting []ingredient, aimed []fault.Kind) {
	d.victim = d.anyLetter()
	d.restartsSoon = oneIn(d.r, 3)
	d.changed = nil
	d.voteless = map[chain.Word]bool{}
	d.compacts = oneIn(d.r, 3)
	d.due = d.chooseIngredients(fitting, aimed)
}

// drawRound returns a plan with a few storms.
func (d *stormDraft) drawRound(fitting []ingredient, aimed []fault.Kind) string {
	d.beginRound(fitting, aimed)

	items := d.drawMembers()
	for n := range 1 + d.r.IntN(3) {
		if n > 0 && !oneIn(d.r, 5) { // otherwise, the storm meets the bare majority
			items = append(items, "heal:all")
		}
		items = append(items, d.drawStorm()...)
		items = append(items, d.drawCalm()...)
	}
	return strings.Join(items, ",")
}

// chooseIngredients returns a spelling for each aimed type.
func (d *stormDraft) chooseIngredients(fitting []ingredient, aimed []fault.Kind) (due []ingredient) {
	d.chosen = map[stormRole][]string{}
	for _, i := range fitting {
		if d.r.IntN(100) >= i.percent {
			continue
		}

		weight := pick(d.r, []int{3, 6, 12})
		if i.role == weather {
			weight = 1
		}
		for range weight {
			d.chosen[i.role] = append(d.chosen[i.role], pick(d.r, i.spellings))
		}
	}

	faults := where(fitting, func(i ingredient) bool { return len(kindsIn(i.spellings[0])) > 0 })
	if len(d.chosen[outage])+len(d.chosen[disturbance]) == 0 && len(faults) > 0 {
		due = append(due, pick(d.r, faults))
	}
	for _, kind := range aimed {
		for _, i := range fitting {
			i.spellings = where(i.spellings, func(text string) bool { return slices.Contains(kindsIn(text), kind) })
			if len(i.spellings) > 0 {
				due = append(due, i)
				break
			}
		}
	}
	return due
}

// drawCalm returns what follows a storm: one or two bare majorities, and at times a restart, which shows what is on the disks.
func (d *stormDraft) drawCalm() (items []string) {
	calm := func(nodes ...chain.Word) string {
		if !d.allowsInStorm("cut:X") {
			return "heal:all,serve:all"
		}
		return "calm:" + string(pick(d.r, nodes))
	}

	items = append(items, calm(chain.TheLeader, d.anyLetter(), d.anyLetter()))
	mayBeInDoubt := len(d.voteless) > 0 || d.victim == chain.TheNewNode // so that the first majority was not free to change
	switch {
	case oneIn(d.r, 6) && d.allowsInStorm("kill:all"):
		items = append(items, d.closingRestart(), calm(d.anyLetter()))
	case oneIn(d.r, 3), mayBeInDoubt && oneIn(d.r, 2):
		items = append(items, calm(chain.AFollower, chain.AFollower, d.anyLetter())) // mostly without the leader
	}
	return items
}

func (d *stormDraft) anyLetter() chain.Word {
	const letters = "abcde"
	return chain.Word(letters[d.r.IntN(min(len(d.nodes), len(letters)))])
}

func (d *stormDraft) target() chain.Word {
	return pick(d.r, []chain.Word{chain.TheLeader, d.victim, d.anyLetter()})
}
