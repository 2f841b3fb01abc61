package reference

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/harness/cluster/compose"
	"raftlab/harness/cluster/docker"
	"raftlab/harness/cluster/kubernetes"
	"raftlab/harness/cluster/process"
	"raftlab/harness/cluster/virtual"
	"raftlab/internal/harness/control"
)

// backends have no options set.
var backends = []struct {
	name string
	control.Declarer
}{
	{"process", process.Backend{}},
	{"docker", docker.Backend{}},
	{"compose", compose.Backend{}},
	{"kubernetes", kubernetes.Backend{}},
	{"functions", virtual.Backend{}},
	{"programs", virtual.Programs{}},
}

// everywhere is the result of backendsOf for a fault that needs no particular backend.
const everywhere = "all"

// backendTable groups the fault types by the backends that support them, which `raftlab list` does not print.
func backendTable() (string, error) {
	types := map[string][]string{}
	for _, f := range fault.Types() {
		where, err := backendsOf(f)
		if err != nil {
			return "", err
		}
		if where != everywhere {
			types[where] = append(types[where], code(humanize.Fault(string(f.Kind))))
		}
	}

	table := head("types", "backends")
	for _, where := range slices.Sorted(maps.Keys(types)) {
		table += row(strings.Join(types[where], ", "), where)
	}
	return table, nil
}

// backendsOf names the backends that can inject a fault with its default parameters. One that needs an option is in parentheses.
func backendsOf(f fault.Type) (string, error) {
	if f.Uses == nil {
		return everywhere, nil
	}
	needs, err := f.Uses(fault.Fault{Kind: f.Kind}, nil)
	if err != nil {
		return "", fmt.Errorf("reference: the needs of the fault %s: %w", f.Kind, err)
	}

	var names []string
	unconditional := 0
	for _, b := range backends {
		isPossible, needsOption := true, false
		for _, need := range needs {
			offer, listed := b.Abilities().Offers[need]
			isPossible = isPossible && listed && offer.Never == nil
			needsOption = needsOption || offer.Unset != nil
		}

		switch {
		case isPossible && needsOption:
			names = append(names, "("+b.name+")")
		case isPossible:
			names = append(names, b.name)
			unconditional++
		}
	}

	if unconditional == len(backends) {
		return everywhere, nil
	}
	return strings.Join(names, ", "), nil
}
