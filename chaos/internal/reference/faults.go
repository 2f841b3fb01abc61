package reference

import (
	_ "embed"
	"strings"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/search/swarm"
)

const listedIntroduction = `# Faults

## In the hunt of an application

    raftlab hunt . --faults 'kill db,long-cut,step-close'
    raftlab hunt . --not-promised new-address

A hunt uses these names in its results, in known findings, and in these two flags. The flags also accept the types below.
` + "`raftlab run --faults`" + ` takes the names too, and the hunt of a cluster can be limited to kill, stop and cut.
A *server* is a service to which another service connects.
`

// details describes the faults of an application that need more than a row.
//
//go:embed details.md
var details string

const typesIntroduction = `
## Types of faults

    raftlab run . --faults 'crash db signal=TERM'

Single runs, [schedules](schedules.md) and the hunts of clusters use only these types. So the schedule of a *kill* has the type *crash*.
Not each type is possible on each [backend](backends.md). ` + "`raftlab list TYPE`" + ` explains each parameter, with its allowed values.
`

func faultsPage() string {
	var page strings.Builder
	page.WriteString(notice + listedIntroduction + head("fault", "where", "what happens"))
	for _, f := range swarm.ListedFaults {
		page.WriteString(row(code(f.Name), f.Where, f.What))
	}

	page.WriteString("\n" + details + typesIntroduction)
	page.WriteString(head("type", "what it does", "parameters, with their defaults"))
	for _, f := range fault.Types() {
		var params []string
		for _, p := range f.Params {
			params = append(params, code(p.Name+"="+p.Default))
		}
		page.WriteString(row(code(string(f.Kind)), escapes.Replace(f.Does), strings.Join(params, " ")))
	}
	return page.String()
}
