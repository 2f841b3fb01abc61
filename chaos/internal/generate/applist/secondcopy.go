package applist

import (
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/internal/backend/containers"
)

// This file decides which services a hunt runs twice, and whether a failure is then a finding.

const secondCopy = string(fault.SecondCopy)

// withSecondCopy returns the entry of a service, if it has one.
func (l *List) withSecondCopy(service string) []ledger.Entry {
	replicas := l.each(service)
	scaling := l.subject.Scalings[service]
	isNamed := slices.ContainsFunc(l.subject.Only, func(text string) bool {
		name, named, _ := listedItem(text)
		return name == secondCopy && named == service
	})
	canShow := l.loaded() || len(l.Known.Invariants) > 0

	var params []string
	switch {
	case l.Known.Untapped != "" || !canShow && !isNamed:
		return nil
	case isNamed || len(replicas) > 1:
	case scaling == containers.Scales:
	case scaling == containers.Unsaid && l.writesElsewhere(service):
		params = []string{"promised=no"}
	default:
		return nil
	}

	e := entry(secondCopy, service, event(0, time.Second, fault.SecondCopy, replicas[0], params...))
	if len(replicas) == 1 { // no later entry must get the blame for the added container, or share its excuse
		e.RunGroup = e.Name()
	}
	return []ledger.Entry{e}
}

// writesElsewhere reports whether a service changes the data of another one. Two copies of a store or a cache would only split its data,
// and two proxies have nothing to race for.
func (l *List) writesElsewhere(service string) bool {
	all := l.Steps().All()
	return l.subject.Unseen || slices.ContainsFunc(all, func(sent steps.Listed) bool {
		isClient := slices.Contains(l.Known.Links, application.Link{Client: service, Server: sent.Receiver})
		passesOn := func(got steps.Listed) bool {
			return got.Receiver == service && got.Message == sent.Message && !got.Opaque
		}
		mayWrite := !sent.Reply && (sent.Durable || sent.Opaque)
		return sent.Sender == service && isClient && mayWrite && !slices.ContainsFunc(all, passesOn)
	})
}

// isUnpromised reports whether an entry can give only a suspicion.
func isUnpromised(e ledger.Entry) bool {
	f := e.Events[0].Fault
	return f.Kind == fault.SecondCopy && f.Word("promised") == "no"
}

// secondCopyTakes estimates the two starts and the single requests of the fault.
func (l *List) secondCopyTakes(service string) time.Duration {
	const requests = 10 * time.Second
	return requests + 2*(2*l.startOf(service)+application.Steady) + l.recoveryOf(service)
}
