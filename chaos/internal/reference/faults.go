package reference

import (
	_ "embed"
	"strings"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/generate/swarm"
)

const typesIntroduction = `# Faults

A fault is something that the lab breaks on purpose, and heals again. A cluster gets the [types of faults](#types-of-faults) in the first table.
The hunt of an application has [its own names](#in-the-hunt-of-an-application) for the faults that it tries.

## Types of faults

A fault has a type, a [target](schedules.md#targets) and parameters. You can name it in a flag, or in a line of a [schedule](schedules.md):

    raftlab run . --faults 'crash leader signal=TERM'
    at 1s delay all delay=80ms for 3s

Single runs, schedules and the hunts of clusters use these types. Not each type is possible on each [backend](backends.md).
` + "`raftlab list TYPE`" + ` explains each parameter, with its allowed values.
`

const listedIntroduction = `
## In the hunt of an application

The hunt of an application tries a fixed list of faults, each with a name:

    raftlab hunt . --faults 'kill db,long-cut,step-close'
    raftlab hunt . --not-promised new-address

It uses these names in its results, in known findings, and in these two flags. The flags also accept the types above, and saved schedules have only types:
the schedule of a *kill* has the type *crash*. ` + "`raftlab run --faults`" + ` takes the names too, and the hunt of a cluster takes kill, stop and cut.

A *server* is a service to which another service connects.
`

// details describes the faults of an application that need more than a row.
//
//go:embed details.md
var details string

func faultsPage() string {
	var page strings.Builder
	page.WriteString(notice + typesIntroduction + head("type", "what it does", "parameters, with their defaults"))
	for _, f := range fault.Types() {
		var params []string
		for _, p := range f.Params {
			params = append(params, code(p.Name+"="+p.Default))
		}
		page.WriteString(row(code(string(f.Kind)), escapes.Replace(f.Does), strings.Join(params, " ")))
	}

	page.WriteString(listedIntroduction + head("fault", "where", "what happens"))
	for _, f := range swarm.ListedFaults {
		page.WriteString(row(code(f.Name), f.Where, f.What))
	}
	return page.String() + "\n" + details
}
