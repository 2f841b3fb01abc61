package swarm

import (
	"maps"
	"slices"

	"raftlab/chaos/internal/fault"
)

// cluster contains what is possible with one number of nodes.
type cluster struct {
	nodes     []string
	templates map[fault.Kind][]fault.Fault // a template that stands here twice is drawn twice as often
	strikes   []fault.Kind                 // sorted; each type stands here as often as its weight says
	states    []State                      // those that the templates can reach, each as often in a row as its weight says
}

func newCluster(nodes []string, templates map[fault.Kind][]fault.Fault) cluster {
	c := cluster{nodes: nodes, templates: templates}
	for _, kind := range slices.Sorted(maps.Keys(templates)) {
		weight := max(1, types[kind].weight)
		c.strikes = append(c.strikes, slices.Repeat([]fault.Kind{kind}, weight)...)
	}

	for _, rule := range stateRules {
		if c.reaches(rule) {
			c.states = append(c.states, slices.Repeat([]State{rule.state}, rule.weight)...)
		}
	}
	return c
}

func (c cluster) reaches(rule stateRule) bool {
	if len(c.strikes) == 0 || len(c.nodes) < rule.nodesMin {
		return false
	}
	return rule.isSetup == nil || len(c.setupKinds(rule)) > 0
}

// setupKinds returns the types that can lead into a state, each as often as its weight says.
func (c cluster) setupKinds(rule stateRule) []fault.Kind {
	return where(c.strikes, func(kind fault.Kind) bool { return slices.ContainsFunc(c.templates[kind], rule.isSetup) })
}

// has reports whether the cluster has a template of the type.
func (c cluster) has(kind fault.Kind) bool { return len(c.templates[kind]) > 0 }

// where returns a copy with the elements that are wanted.
func where[T any](all []T, wanted func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(element T) bool { return !wanted(element) })
}
