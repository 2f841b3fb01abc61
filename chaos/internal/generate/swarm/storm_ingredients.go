package swarm

import (
	"maps"
	"slices"
	"strings"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/scenarios"
	"raftlab/internal/sets"
)

// This file says what a storm can consist of.

// ingredient is a group of faults or commands that a round has or lacks together.
type ingredient struct {
	role    stormRole
	percent int // of the rounds
	// spellings are actions of a plan, with alternatives as in templates. X and Y stand for two nodes, and N for a small number.
	// BRIEF is a small part of a failover, and LONG is about one.
	spellings []string
}

type stormRole int

const (
	outage      stormRole = iota // takes a node out of the cluster
	disturbance                  // leaves it in
	order                        // a command of the operator
	weather                      // lasts for a whole storm
)

var ingredients = []ingredient{
	{outage, 75, []string{"cut:{X|X|X|X@Y}", "cut:X,cut:Y,link:X@Y"}},
	{outage, 45, []string{"{deaf|mute}:{X|X|X@Y}"}},
	{outage, 40, []string{"kill:{X|X|X|X|X|X@call-N|X@call-N|X@rare-N|X@rare-N|all}", "kill:X+signal=TERM"}},
	{outage, 30, []string{"power:{X|X|X|X@call-N|X@call-N|X@rare-N|X@rare-N|all}"}},
	{outage, 25, []string{"pause:X"}},
	{outage, 20, []string{"disk-hang:{X|X}", "hang:X@rare-N"}},
	{disturbance, 30, []string{"fail:X@{call|call|rare|rare}-N", "disk-error:X+call={write|sync}", "disk-full:X"}},
	{disturbance, 15, []string{"fast:X"}},
	{disturbance, 20, []string{"clock-skew:X+by={-1h|-1m|-2s|2s|1m|1h}"}},
	{disturbance, 30, []string{"delay:X+delay=LONG+direction={in|out|both}"}},
	{disturbance, 20, []string{"disk-slow:X+delay=LONG"}},
	{disturbance, 20, []string{"truncate:X+after={300B|2KiB|20KiB|100KiB}+direction={in|out}"}},

	{order, 60, []string{"compact:{X|leader|leader}"}},
	{order, 50, []string{"transfer:{X|X|X|X|follower|X@Y}"}},
	{order, 40, []string{"remove:X"}},
	{order, 35, []string{"learner:X"}},
	{order, 30, []string{"start:new,{add|add|learner}:new"}},

	{weather, 60, []string{"delay:all+delay=BRIEF+{jitter=BRIEF|spread=random}"}},
	{weather, 45, []string{"disk-slow:{all|all|X}+delay={BRIEF|BRIEF+spread=random}"}},
	{weather, 35, []string{"reset:all+reset={0.3%|1%|3%}", "truncate:all+after={8KiB|64KiB|512KiB}+spread=random"}},
	{weather, 30, []string{"throttle:all"}},
}

// percentOf returns the share of the rounds for a type that only has templates.
func (d *stormDraft) percentOf(kind fault.Kind) int {
	if kind == fault.Command && d.hasOwnCommands() {
		return 50
	}
	return 7
}

// inStorms reports whether a storm can have a type of faults. The others are procedures, which wait for the help of the cluster.
func inStorms(kind fault.Kind) bool {
	_, err := fault.ParseFault("chain all plan=" + string(kind) + ":b+at=0s")
	return kind == fault.Leave || err == nil && !changesMembers(kind)
}

// fittingIngredients returns those that a cluster can have, each with only its possible spellings, and without alternatives.
func (d *stormDraft) fittingIngredients() (fitting []ingredient) {
	add := func(i ingredient) {
		i.spellings = where(i.spellings, d.allowsInStorm)
		if len(i.spellings) > 0 {
			fitting = append(fitting, i)
		}
	}

	var spelt []fault.Kind
	for _, i := range ingredients {
		var spellings []string
		for _, text := range i.spellings {
			spellings = append(spellings, expand(text)...)
		}
		add(ingredient{i.role, i.percent, spellings})
		spelt = append(spelt, kindsIn(where(spellings, d.allowsInStorm)...)...)
	}

	for _, kind := range slices.Sorted(maps.Keys(d.templates)) {
		if inStorms(kind) && !slices.Contains(spelt, kind) && kind != fault.Leave && kind != fault.Transfer {
			add(ingredient{disturbance, d.percentOf(kind), spellingsOf(d.templates[kind])})
		}
	}
	return fitting
}

// spellingsOf moves each template to any node, unless it is for all.
func spellingsOf(templates []fault.Fault) (spellings []string) {
	for _, f := range templates {
		text := string(f.Kind) + ":X"
		if f.Target == fault.All {
			text = string(f.Kind) + ":all"
		}
		for _, name := range slices.Sorted(maps.Keys(f.Params)) {
			if name != "from" {
				text += "+" + name + "=" + f.Params[name]
			}
		}
		spellings = append(spellings, text)
	}
	return spellings
}

var sampleValues = strings.NewReplacer(":X", ":b", ":Y", ":c", "@Y", "@c", "-N", "-1", "BRIEF", "5ms", "LONG", "1s", ",", "+at=0s,")

// sampleOf returns a scenario with one instance of a spelling.
func sampleOf(spelling string) scenarios.Scenario {
	return scenarios.OfPlans(sampleValues.Replace(spelling) + "+at=0s")
}

func kindsIn(spellings ...string) (kinds []fault.Kind) {
	for _, text := range spellings {
		kinds = sets.Union(kinds, sampleOf(text).Kinds())
	}
	return kinds
}

// allowsInStorm reports whether a spelling is possible, promised and selected.
func (d *stormDraft) allowsInStorm(spelling string) bool {
	if d.OnlyKills && strings.Contains(spelling, "signal=TERM") {
		return false
	}

	allowed, known := d.allowed[spelling]
	if !known {
		allowed = d.unfit(sampleOf(spelling), d.nodes) == "" && isJudgedUnder(d.workload, kindsIn(spelling))
		d.allowed[spelling] = allowed
	}
	return allowed
}
