package reference

import (
	"cmp"
	_ "embed"
	"fmt"
	"strings"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/search/swarm"
)

const listedIntroduction = `# Faults

## In the hunt of an application

    raftlab hunt . --faults 'kill db,long-cut,step-close'
    raftlab hunt . --not-promised new-address

A hunt uses these names in its results, in known findings, and in these two flags. The flags also accept the types below.
` + "`raftlab run --faults`" + ` takes the names too, and the hunt of a cluster takes kill, stop and cut.
A *server* is a service to which another service connects.
`

// details describes the faults of an application that need more than a row.
//
//go:embed details.md
var details string

const typesIntroduction = `
## Types of faults

    raftlab run --system . --faults 'crash db signal=TERM'

Single runs, [schedules](schedules.md) and the hunts of clusters use only these types. So the schedule of a *kill* has the type *crash*.
Not each type is possible on each [backend](backends.md).
`

func faultsPage() string {
	var page strings.Builder
	page.WriteString(notice + listedIntroduction + head("fault", "where", "what happens"))
	for _, f := range swarm.ListedFaults {
		page.WriteString(row(code(f.Name), f.Where, f.What))
	}

	page.WriteString("\n" + details + typesIntroduction)
	for _, f := range fault.Types() {
		fmt.Fprintf(&page, "\n### %s\n\n`%[1]s` %s.\n", f.Kind, escapes.Replace(f.Does))
		if len(f.Params) > 0 {
			page.WriteString(head("parameter", "default", "allowed", "meaning"))
		}

		for _, p := range f.Params {
			allowed := cmp.Or(strings.Join(p.Words, ", "), string(p.Unit))
			if p.Max != "" {
				allowed = p.Min + " to " + p.Max
			}
			page.WriteString(row(code(p.Name), code(p.Default), escapes.Replace(allowed), escapes.Replace(p.Means)))
		}
	}
	return page.String()
}
