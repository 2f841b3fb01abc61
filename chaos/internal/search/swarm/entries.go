package swarm

import (
	"slices"
	"strings"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/application"
	"raftlab/chaos/schedule"
)

// This file has the faults that a hunt tries at the services and links of an application.

// group is some faults, after which a run waits for the recovery. Its times count from its beginning.
type group []schedule.Event

const (
	down     = 3 * time.Second
	stalled  = 5 * time.Second // longer than most timeouts of requests
	groupGap = time.Second     // between two groups, beside the wait for the recovery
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

// groups returns all groups for the known services and links. The service on which most others depend comes first.
func (l *List) groups() (groups []group) {
	services := l.Known.Services()
	slices.SortStableFunc(services, func(x, y string) int { return l.clientsOf(y) - l.clientsOf(x) })
	// Workers come second, because they hold data that is nowhere else.
	slices.SortStableFunc(services[min(1, len(services)):], func(x, y string) int { return l.exposure(x) - l.exposure(y) })

	for _, name := range services {
		groups = append(groups, l.atService(name)...)
	}
	for _, link := range l.Known.Links {
		groups = append(groups, l.atLink(link)...)
	}
	return slices.Concat(groups, l.trials(), l.named())
}

func (l *List) atService(name string) []group {
	all := l.all(name)
	first := l.each(name)[0]
	serves := l.clientsOf(name) > 0

	groups := []group{{event(0, down, fault.Crash, all)}}
	for _, one := range l.each(name) {
		groups = append(groups, group{event(0, stalled, fault.Pause, one)})
	}
	groups = append(groups, group{event(0, time.Second, fault.Crash, all, "signal=TERM")})

	mayServe := serves || len(l.Known.Links) == 0
	if mayServe && l.Known.Of(name)[0].Movable {
		groups = append(groups, group{event(0, time.Second, fault.NewAddress, all)})
	}
	if serves { // its clients may give up
		groups = append(groups, group{event(0, application.Long, fault.Crash, all)})
	}
	if !serves || l.loaded() { // its work goes to another replica, or its clients repeat requests that it still executes
		groups = append(groups, group{event(0, application.Long, fault.Pause, first)})
	}
	return groups
}

func (l *List) atLink(link application.Link) []group {
	server := l.all(link.Server)
	client := l.all(link.Client)
	from := "from=" + string(client)

	return []group{
		{event(0, stalled, fault.Reset, server, from)},
		// After a restart of the machine, the engine ignores depends_on.
		{event(0, stalled+time.Second, fault.Crash, server), event(400*time.Millisecond, time.Second, fault.Crash, client)},
		// TCP mends a connection after a cut. If the server has restarted behind it, a client that only waits is never told. The pause
		// makes clients wait whose requests have arrived, so that they have nothing to send again.
		{event(0, down, fault.Pause, server), event(down/2, 2*stalled, fault.Partition, server, from),
			event(stalled, time.Second, fault.Crash, server)},
		{event(0, stalled, fault.Partition, server, from)},
		{event(0, application.Long, fault.Partition, server, from)},
	}
}

// withManyClients returns the groups for the bugs that need many requests at once. A pause fills the pools and queues of the clients of a
// service, and a stop meets jobs in progress.
func (l *List) withManyClients() (groups []group) {
	if !l.loaded() || l.subject.Load.Clients > 0 {
		return nil
	}

	for _, name := range l.Known.Services() {
		all := l.all(name)
		if l.clientsOf(name) > 0 {
			groups = append(groups, group{event(0, stalled, fault.Pause, all), event(stalled, time.Second, fault.Crash, all)})
		}
		groups = append(groups, group{event(0, time.Second, fault.Crash, all, "signal=TERM")})
	}
	return groups
}

// usualKinds are the types of faults in the groups above.
var usualKinds = []fault.Kind{fault.Crash, fault.Pause, fault.NewAddress, fault.Reset, fault.Partition, fault.AtStep}

// named returns the groups for the elements of Only that the others lack: a whole fault, or another type at each service.
func (l *List) named() (groups []group) {
	for _, text := range l.subject.Only {
		kind := fault.Kind(text)
		if !slices.Contains(fault.Kinds(), kind) {
			whole, _ := fault.ParseFault(text) // New has checked it
			groups = append(groups, group{{For: stalled, Fault: whole}})
			continue
		}

		if slices.Contains(usualKinds, kind) {
			continue
		}
		for _, name := range l.Known.Services() {
			groups = append(groups, group{event(0, stalled, kind, l.all(name))})
		}
	}
	return groups
}
