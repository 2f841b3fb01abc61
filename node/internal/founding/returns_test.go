package founding

import (
	"slices"
	"testing"

	"raftlab/internal/testenv"
)

var plans = []plan{
	{name: "restarts", budget: budget{stops: 2}},
	{name: "a copy returns", budget: oneCopy, reaches: excludes | staleServes},
	{name: "a volume is rolled back", budget: oneCopy, keepsTimes: true, reaches: excludes},
	{name: "an early copy returns", budget: budget{stops: 2, returns: 1}, earlyCopy: true},
	{name: "restore", budget: budget{stops: 1, suspensions: 1, restores: 1}, reaches: refusesNew},
	{name: "restore of an early backup", budget: budget{stops: 1, suspensions: 1, restores: 1}, earlyFile: true, reaches: refusesNew},
	{name: "stopped, restore, old directory returns", budget: budget{restores: 1, joins: 1, returns: 1}, stopped: true, reaches: replaces},
	{name: "stopped, restore of an early backup", budget: budget{restores: 1}, stopped: true, earlyFile: true, reaches: replaces},
	{name: "all nodes replaced, stopped, restore", budget: budget{restores: 1}, allNew: true, stopped: true, reaches: replaces},
	{name: "restored, stopped, restore again", budget: budget{restores: 1}, restored: true, stopped: true, reaches: replaces},
	{name: "stopped, recover twice", budget: budget{recovers: 2}, stopped: true, reaches: replaces},
	{name: "stopped, restore twice", budget: budget{restores: 2}, stopped: true, reaches: replaces},
	{name: "stopped, restore and recover", budget: budget{restores: 1, recovers: 1}, stopped: true, reaches: replaces},
	{name: "stopped, early rollback and recover", budget: budget{recovers: 1, returns: 1}, stopped: true, earlyCopy: true, keepsTimes: true, reaches: replaces},

	{long: true, name: "a copy returns", budget: oneCopyTwoStops, reaches: excludes | staleServes},
	{long: true, name: "a volume is rolled back", budget: oneCopyTwoStops, keepsTimes: true, reaches: excludes},
	{long: true, name: "a volume is rolled back to an earlier start", budget: budget{stops: 2, writes: 1, returns: 1}, priorCopy: true, keepsTimes: true, reaches: excludes},
	{long: true, name: "a copy of an earlier start returns", budget: budget{stops: 2, writes: 1, returns: 1}, priorCopy: true, reaches: excludes},
	{long: true, name: "a volume is rolled back without a witness", budget: budget{stops: 2, copies: 1, returns: 1}, keepsTimes: true, lifted: rollbackHasWitness, splits: true, reaches: excludes | staleServes},
	{long: true, name: "a copy returns, then the original", budget: budget{stops: 2, copies: 1, returns: 2}, reaches: excludes | staleServes},
	{long: true, name: "a copy returns, a node is suspended", budget: budget{stops: 1, suspensions: 1, writes: 1, copies: 1, returns: 1}, reaches: excludes | staleServes},
	{long: true, name: "nodes are replaced, all stop, restore", budget: replaceAndRestore, reaches: replaces},
	{long: true, name: "recover twice", budget: budget{stops: 1, suspensions: 2, recovers: 2}, reaches: refusesNew},
	{long: true, name: "stopped, restore", budget: budget{stops: 1, suspensions: 1, restores: 1}, stopped: true, reaches: replaces},
	{long: true, name: "stopped, restore, old directory returns", budget: budget{stops: 1, restores: 1, joins: 1, returns: 1}, stopped: true, reaches: replaces},
	{long: true, name: "stopped, restore and recover", budget: budget{stops: 1, restores: 1, recovers: 1, joins: 1}, stopped: true, reaches: replaces},
	{long: true, name: "stopped, a copy returns, recover", budget: budget{writes: 1, copies: 1, returns: 1, recovers: 1}, stopped: true, reaches: replaces},
}

const replaces = excludes | refusesNew | newServes

var (
	oneCopy           = budget{stops: 1, writes: 1, copies: 1, returns: 1}
	oneCopyTwoStops   = budget{stops: 2, writes: 1, copies: 1, returns: 1}
	replaceAndRestore = budget{replacements: 3, outages: 1, restores: 1}
	oneRestore        = budget{stops: 1, restores: 1}
)

// chosen returns the plans that this run of the tests searches.
func chosen(t *testing.T, all []plan) []plan {
	short := testing.Short()
	return slices.DeleteFunc(slices.Clone(all), func(p plan) bool { return p.long && short })
}

func TestNoOrderOfReturnsBreaksAnInvariant(t *testing.T) {
	for _, p := range chosen(t, plans) {
		f := p.explore()
		t.Logf("%s, %+v: %d states", p.name, p.budget, f.states)
		if f.violation != "" {
			t.Errorf("%s: %s:%s", p.name, f.violation, f.path)
		} else if missing := p.reaches &^ f.reached; missing != 0 {
			t.Errorf("%s: no state reaches the goals %04b", p.name, missing)
		}
	}
}

func expectViolations(t *testing.T, plans map[string][]plan) {
	t.Helper()
	for want, all := range plans {
		for _, p := range chosen(t, all) {
			if f := p.explore(); f.violation != want {
				t.Errorf("%s: after %d states, the search found %q, want %q%s", p.name, f.states, f.violation, want, f.path)
			} else {
				t.Logf("%s: %s, after %d states:%s", p.name, want, f.states, f.path)
			}
		}
	}
}

func TestTheSearchOverReturnsFindsPlantedFaults(t *testing.T) {
	testenv.Long(t)
	expectViolations(t, map[string][]plan{
		twoClusters: {
			{name: "the only voter in a copy asks nobody", planted: returnsUnasked, budget: budget{stops: 1, returns: 1}, earlyCopy: true},
			{name: "a new cluster takes a suspended node for a stopped one", planted: ignoresHanging, budget: budget{stops: 1, suspensions: 2, restores: 1}},
			{name: "a new cluster ignores old nodes that connect", planted: ignoresStrangers, budget: oneRestore, earlyFile: true},
			{name: "a new cluster leads as soon as it has asked", planted: hasNoPatience, budget: oneRestore, earlyFile: true},
			{name: "a new cluster excludes no old node", planted: excludesNoOldNode, budget: budget{restores: 1}, stopped: true},
			{name: "a backup does not name its cluster", planted: backupLacksCluster, budget: budget{restores: 1}, allNew: true, stopped: true},
			{long: true, name: "the same, with each order of replacements", planted: backupLacksCluster, budget: replaceAndRestore},
			{name: "a restore excludes only the cluster of the backup", planted: knowsOnlyItsOrigin, budget: budget{restores: 1}, restored: true, stopped: true},
			{name: "recover forgets the cluster before the old one", planted: recoverForgets, budget: budget{restores: 1, recovers: 1}, stopped: true},
		},
		excludedServes: {
			{name: "a restart forgets the exclusion", loses: "Refuse", budget: budget{stops: 1, restores: 1}, stopped: true},
			{name: "recover accepts an excluded directory", planted: recoversExcluded, budget: budget{stops: 2, returns: 1, recovers: 1}, earlyCopy: true, keepsTimes: true},
		},
		healthyRefused: {
			{name: "a restart forgets that its start id was announced", loses: "Announce", budget: budget{stops: 2}},
			{name: "a new cluster excludes old nodes before it may lead", planted: excludesAtOnce, budget: oneRestore},
		},
		writeLost: {
			{name: "the vote of a node on a copy counts in full", planted: trustsCopies, budget: oneCopy},
			{long: true, name: "a leader ignores what a member has acknowledged", planted: ignoresAcknowledged, budget: oneCopyTwoStops, keepsTimes: true},
			{name: "a member ignores start ids", planted: ignoresStartIDs, budget: budget{stops: 2, writes: 1, returns: 1}, priorCopy: true, keepsTimes: true},
		},
	})
}

func TestEachAssumptionIsNeeded(t *testing.T) {
	expectViolations(t, map[string][]plan{
		twoClusters: {
			{name: "a partition hides the old nodes", lifted: nodesReachEachOther, budget: oneRestore},
			{name: "old nodes start while the restored one is stopped", lifted: firstNodeAnswers, budget: budget{stops: 1, restores: 1}, stopped: true},
			{long: true, name: "two restored nodes start one after the other", lifted: oneLineOfClusters, budget: budget{stops: 1, restores: 2}, stopped: true},
			{long: true, name: "a node is rolled back, and votes twice", lifted: rollbackHasWitness, budget: budget{stops: 2, copies: 1, returns: 1}, keepsTimes: true},
			{name: "the first node is rolled back to the time when it was alone", lifted: rollbackHasWitness, budget: budget{stops: 1, returns: 1}, earlyCopy: true, keepsTimes: true},
		},
		writeLost: {
			{name: "the leader is rolled back, and votes for a node that lacks a write", lifted: rollbackHasWitness, budget: oneCopy, keepsTimes: true},
		},
	})
}
