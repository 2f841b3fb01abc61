package applist

import (
	"slices"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/internal/sets"
)

// failingCalls are the faults at steps that end a call with an error at once. The faults at links and servers cause the timeouts.
var failingCalls = []steps.Fault{steps.Reset, steps.Close, steps.Truncate, steps.Refuse}

// AtDependenciesOf returns the entries that give a service the errors of a failing server: those at its servers, at its links to them, and
// at the steps on these links.
func (l *List) AtDependenciesOf(service string) []ledger.Entry {
	links := sets.Filter(l.Known.Links, func(link application.Link) bool { return link.Client == service })
	return sets.Filter(l.Entries, func(e ledger.Entry) bool {
		return slices.ContainsFunc(links, func(link application.Link) bool { return failsCalls(e, link) })
	})
}

// failsCalls reports whether an entry lets the calls on a link fail.
func failsCalls(e ledger.Entry, link application.Link) bool {
	strike, isAtStep := strikeOf(e)
	if !isAtStep {
		return e.Target == link.Server || e.Target == link.String()
	}

	isCall := strike.Sender == link.Client && strike.Receiver == link.Server
	isReply := strike.Sender == link.Server && strike.Receiver == link.Client
	return (isCall || isReply) && slices.Contains(failingCalls, strike.Fault)
}
