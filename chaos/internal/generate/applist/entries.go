package applist

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/schedule"
)

// This file has the faults that a hunt tries at the services and links of an application.

const (
	down    = 3 * time.Second
	stalled = 5 * time.Second // longer than most timeouts of requests
)

func event(at, lasts time.Duration, kind fault.Kind, target fault.Target, params ...string) schedule.Event {
	e := schedule.Event{When: schedule.At(at), For: lasts, Fault: fault.Fault{Kind: kind, Target: target}}
	for _, pair := range params {
		name, value, _ := strings.Cut(pair, "=")
		if e.Fault.Params == nil {
			e.Fault.Params = map[string]string{}
		}
		e.Fault.Params[name] = value
	}
	return e
}

func namesOf(containers []application.Container) (names []string) {
	for _, c := range containers {
		names = append(names, c.Name)
	}
	return names
}

// all returns the target for all replicas of a service.
func (l *List) all(service string) fault.Target {
	return fault.Named(namesOf(l.Known.Of(service)))
}

// each returns a target for each of the first replicas. They may differ, because a proxy prefers one, or one holds a lock.
func (l *List) each(service string) (targets []fault.Target) {
	const most = 3
	for _, name := range namesOf(l.Known.Of(service)) {
		targets = append(targets, fault.Named([]string{name}))
	}
	return targets[:min(len(targets), most)]
}

func (l *List) clientsOf(service string) (clients int) {
	for _, link := range l.Known.Links {
		if link.Server == service {
			clients++
		}
	}
	return clients
}

// exposure is 0 for a service that only takes its work from others, and otherwise 1.
func (l *List) exposure(service string) int {
	return min(1, l.clientsOf(service)+len(l.Known.Of(service)[0].Ports))
}

func (l *List) loaded() bool { return len(l.Known.Load) > 0 }

// byClock returns the entries for the known services and links. The service on which most others depend comes first.
func (l *List) byClock() (entries []ledger.Entry) {
	services := l.Known.Services()
	slices.SortStableFunc(services, func(x, y string) int { return l.clientsOf(y) - l.clientsOf(x) })
	// Workers come second, because they hold data that is nowhere else.
	slices.SortStableFunc(services[min(1, len(services)):], func(x, y string) int { return l.exposure(x) - l.exposure(y) })

	for _, service := range services {
		entries = slices.Concat(entries, l.atService(service), l.inCrowd(service), l.withSecondCopy(service))
	}
	for _, link := range l.Known.Links {
		entries = append(entries, l.atLink(link)...)
	}
	return append(entries, l.bursts()...)
}

func entry(name, target string, events ...schedule.Event) ledger.Entry {
	return ledger.Entry{Fault: name, Target: target, Phase: ledger.MainPhase, Events: events}
}

func atTarget(name, service string, target fault.Target) ledger.Entry {
	return entry(name, service, listedEvents(name, target, "")...)
}

// ofReplica stands between a service and the number of a further replica.
const ofReplica = ", replica "

func (l *List) atService(service string) []ledger.Entry {
	all := l.all(service)
	replicas := l.each(service)
	serves := l.clientsOf(service) > 0

	entries := []ledger.Entry{
		atTarget("kill", service, all),
		atTarget("pause", service, replicas[0]),
		atTarget("stop", service, all),
	}
	for i, replica := range replicas[1:] {
		entries = append(entries, atTarget("pause", fmt.Sprint(service, ofReplica, i+2), replica))
	}

	mayServe := serves || len(l.Known.Links) == 0
	if mayServe && l.Known.Of(service)[0].Movable {
		entries = append(entries, atTarget("new-address", service, all))
	}
	if serves { // its clients may give up
		entries = append(entries, atTarget("long-kill", service, all))
	}
	if !serves || l.loaded() { // its work goes to another replica, or its clients repeat requests that it still executes
		entries = append(entries, atTarget("long-pause", service, replicas[0]))
	}
	return entries
}

func (l *List) atLink(link application.Link) (entries []ledger.Entry) {
	for _, name := range []string{"reset", "early-start", "hidden-restart", "cut", "long-cut"} {
		e := entry(name, link.String(), listedEvents(name, l.all(link.Server), l.all(link.Client))...)
		e.TargetKind = ledger.ConnectionTarget
		if name == "reset" { // it has evidence only if the link is used during it, so its second try outlasts the timer of the client
			e.RetryFaultDuration = max(application.Long, l.periodOf(link).Round(time.Second)+stalled)
		}
		entries = append(entries, e)
	}
	return entries
}

// inCrowd returns the entries for the bugs that need many requests at once. A stop meets jobs in progress, and a pause fills the pools and
// queues of the clients of a service.
func (l *List) inCrowd(service string) []ledger.Entry {
	if !l.loaded() || l.subject.Load.Clients > 0 {
		return nil
	}

	all := l.all(service)
	entries := []ledger.Entry{atTarget("busy-stop", service, all)}
	if l.clientsOf(service) > 0 {
		entries = append(entries, atTarget("busy-kill", service, all))
	}
	for i := range entries {
		entries[i].RunGroup = crowdGroup
	}
	return entries
}

// usualKinds are the types of faults in the entries above.
var usualKinds = []fault.Kind{fault.Crash, fault.Pause, fault.NewAddress, fault.Reset, fault.Partition, fault.AtStep, fault.Burst}

// named returns the entries for those elements of Only that the others lack: a whole fault, or another type at each service.
func (l *List) named(others []ledger.Entry) (entries []ledger.Entry) {
	for _, text := range l.subject.Only {
		kind := fault.Kind(text)
		_, _, isListed := listedItem(text)

		switch {
		case isListed || slices.Contains(usualKinds, kind):
		case slices.Contains(fault.Kinds(), kind):
			for _, service := range l.Known.Services() {
				entries = append(entries, entry(text, service, event(0, stalled, kind, l.all(service))))
			}
		default:
			whole, _ := fault.ParseFault(text) // see checkOnly
			has := func(e ledger.Entry) bool { return len(e.Events) == 1 && e.Events[0].Fault.String() == whole.String() }
			if !slices.ContainsFunc(others, has) {
				entries = append(entries, speltEntry(whole))
			}
		}
	}

	for i, e := range entries {
		if e.Events[0].Fault.BreaksDisk() { // a copy gets its disks at its start, for the faults that it knows then
			entries[i].RunGroup = e.Name()
		}
	}
	return entries
}

func speltEntry(f fault.Fault) ledger.Entry {
	if strike, atStep := application.StrikeOf(f); atStep {
		e := entryOf(strike)
		e.Events[0].Fault = f
		e.BatchKey = ""
		return e
	}

	name := strings.Replace(f.String(), " "+string(f.Target), "", 1)
	return entry(name, string(f.Target), schedule.Event{For: stalled, Fault: f})
}
