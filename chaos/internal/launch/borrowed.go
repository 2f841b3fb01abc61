package launch

import (
	"fmt"
	"strings"
	"time"

	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// Intent says what a run will do to the running cluster of the user. It is empty if the run has a system of its own.
func (p *Plan) Intent() []string {
	if p.Project == "" || p.Application() {
		return nil
	}

	var faults []string
	for _, e := range p.Schedule.Events {
		faults = sets.Union(faults, []string{humanize.Fault(e.Fault.String())})
	}
	injects := "inject no faults into the running project " + p.Project
	if len(faults) > 0 {
		injects = fmt.Sprintf("inject these faults into the running project %s, for about %v: %s; its clients may get errors meanwhile",
			p.Project, p.Schedule.End.Round(time.Second), strings.Join(faults, ", "))
	}

	writes := "write only keys with a new prefix, which stay in the store"
	if _, removes := harness.Capability[control.KeyRemover](p.open("", "")); removes {
		writes = "write only keys with a new prefix, and delete them at the end"
	}
	heals := "heal every fault, even after Ctrl-C"
	if swarm.NewNodes(p.Schedule.Events...) > 0 {
		heals += ", and remove the members it added; your nodes remain members and keep their data"
	}
	return []string{injects, writes, heals}
}
