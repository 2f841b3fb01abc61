package reference

import (
	"fmt"
	"strings"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/applist"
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

func typeTable() (string, error) {
	table := head("type", "what it does", "parameters, with their defaults", "backends")
	for _, f := range fault.Types() {
		var params []string
		for _, p := range f.Params {
			params = append(params, code(p.Name+"="+p.Default))
		}

		where, err := backendsOf(f)
		if err != nil {
			return "", err
		}
		table += row(code(humanize.Fault(string(f.Kind))), escapes.Replace(f.Does), strings.Join(params, " "), where)
	}
	return table, nil
}

// backendsOf names the backends that can inject a fault with its default parameters. One that needs an option is in parentheses.
func backendsOf(f fault.Type) (string, error) {
	if f.Uses == nil {
		return "all", nil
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
		return "all", nil
	}
	return strings.Join(names, ", "), nil
}

// listedTable has the faults of the hunt of an application.
func listedTable() string {
	table := head("fault", "where", "what happens")
	for _, f := range applist.Faults {
		table += row(code(f.Name), f.Where, f.What)
	}
	return table
}
