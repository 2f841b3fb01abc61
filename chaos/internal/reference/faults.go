package reference

import (
	"cmp"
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
` + "`raftlab run --faults`" + ` takes the names too, and the hunt of a cluster takes kill, stop and cut.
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
Not each type is possible on each [backend](backends.md). The command raftlab list TYPE prints a type with all its parameters.
`

func faultsPage() string {
	var page strings.Builder
	page.WriteString(notice + listedIntroduction + head("fault", "where", "what happens"))
	for _, f := range swarm.ListedFaults {
		page.WriteString(row(code(f.Name), f.Where, f.What))
	}

	page.WriteString("\n" + details + typesIntroduction)
	page.WriteString(head("type", "what it does"))
	for _, f := range fault.Types() {
		page.WriteString(row(code(string(f.Kind)), escapes.Replace(f.Does)))
	}
	return page.String() + "\n### Parameters\n" + parametersTable()
}

// parametersTable has one row for a parameter that several types share.
func parametersTable() string {
	var rows []string // without their first cell
	typesOf := map[string][]string{}
	for _, f := range fault.Types() {
		for _, p := range f.Params {
			allowed := cmp.Or(strings.Join(p.Words, ", "), string(p.Unit))
			if p.Max != "" {
				allowed = p.Min + " to " + p.Max
			}

			text := row(code(p.Name+"="+p.Default), escapes.Replace(allowed), escapes.Replace(p.Means))
			if typesOf[text] == nil {
				rows = append(rows, text)
			}
			typesOf[text] = append(typesOf[text], string(f.Kind))
		}
	}

	table := head("type", "parameter, with its default", "allowed", "meaning")
	for _, text := range rows {
		table += "| " + strings.Join(typesOf[text], ", ") + " " + text
	}
	return table
}
