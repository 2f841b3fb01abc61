package watch

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/wire/tap"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// fleet is all containers of a project, and their baseline. It answers the questions that concern more than one container. Only beginGroup
// and hit change anything in this file: they mark what the faults have done to the containers.
type fleet struct {
	containers   []*container
	outside      []string              // the outside services
	loadServices []string              // those beside which a load runs
	listener     *tap.Listener         // nil beside a cluster
	baseline     *application.Baseline // nil until the learner has made it
}

// tapped reports whether the lab sees the messages between the services.
func (f fleet) tapped() bool { return f.listener != nil && f.listener.Err() == nil }

// running returns the containers that are no jobs.
func (f fleet) running() []*container {
	return sets.Filter(f.containers, func(c *container) bool { return !c.job })
}

// any reports whether a running container meets a condition.
func (f fleet) any(meets func(*container) bool) bool { return slices.ContainsFunc(f.running(), meets) }

// names returns the names of the containers that meet a condition, including jobs.
func (f fleet) names(meets func(*container) bool) (names []string) {
	for _, c := range sets.Filter(f.containers, meets) {
		names = append(names, c.name)
	}
	return names
}

// checked returns the containers that get a verdict: the running ones, and each job that has crashed before a restart let it finish.
func (f fleet) checked() []*container {
	return sets.Filter(f.containers, func(c *container) bool {
		hasHiddenCrash := c.hasCrashed() && c.state.Exit == 0
		return !c.job || hasHiddenCrash
	})
}

// first returns the first element that meets a condition, or nil.
func first[T any](all []*T, meets func(*T) bool) *T {
	found, _ := sets.Find(all, meets)
	return found
}

func (f fleet) containerNamed(name string) *container {
	return first(f.containers, func(c *container) bool { return c.name == name })
}

func (f fleet) containerAt(address netip.Addr) *container {
	return first(f.containers, func(c *container) bool { return !c.job && slices.Contains(c.state.Addresses, address) })
}

// firstOf returns the first container of a service that is no job, or nil.
func (f fleet) firstOf(service string) *container {
	return first(f.containers, func(c *container) bool { return !c.job && c.service == service })
}

// containersOf returns the containers in which a command can run.
func (f fleet) containersOf(command application.Command) ([]*container, error) {
	found := sets.Filter(f.containers, func(c *container) bool { return c.service == command.Service })
	if len(found) == 0 {
		return nil, fmt.Errorf("%w: x-raftlab has a command for the service %q, which has no container", control.ErrOption, command.Service)
	}
	return found, nil
}

// isOutside reports whether a container is a mock of a third-party service, which the lab doesn't check.
func (f fleet) isOutside(c *container) bool { return slices.Contains(f.outside, c.service) }

func (f fleet) hostsLoad(c *container) bool { return slices.Contains(f.loadServices, c.service) }

// links returns which service connects to which.
func (f fleet) links() (all []application.Link) {
	for _, c := range f.running() {
		for _, l := range c.links {
			all = append(all, application.Link{Client: c.service, Server: l.server})
		}
	}
	slices.SortFunc(all, func(a, b application.Link) int {
		return cmp.Or(cmp.Compare(a.Server, b.Server), cmp.Compare(a.Client, b.Client))
	})
	return slices.Compact(all)
}

// allLinks returns the links between the services, and those from the load to the services that it calls.
func (f fleet) allLinks() []application.Link { return slices.Concat(f.links(), f.baseline.LoadLinks()) }

// isServer reports whether another service connects to the container.
func (f fleet) isServer(c *container) bool {
	return f.any(func(client *container) bool { return client.connectsTo(c) })
}

// concerns reports whether the faults of this group have hit the container, or a service to which it connects.
func (f fleet) concerns(c *container) bool {
	return c.hit || slices.ContainsFunc(c.links, f.hasHitServer)
}

func (f fleet) hasHitServer(l *link) bool {
	return f.any(func(c *container) bool { return c.hit && c.service == l.server })
}

// observed reports whether the lab can tell that a container works. A process that only runs, listens or refuses requests shows nothing.
func (f fleet) observed(c *container) bool {
	answers := slices.ContainsFunc(c.answers(), func(p application.Port) bool { return p.Answer.ShowsWork() })
	if answers || c.hasHealthCheck() || len(f.asksForWork(c)) > 0 {
		return true
	}

	for _, client := range f.running() {
		for _, l := range client.links {
			habit, _ := client.usual.Habit(l.server, l.port)
			takesPart := client == c || l.server == c.service
			servesLoad := l.uses.loaded.count >= repeatsMin
			if takesPart && (habit.Every > 0 || servesLoad) {
				return true
			}
		}
	}
	return f.hostsLoad(c) && len(c.listening) > 0
}

// beginGroup forgets which containers earlier faults have hit, and remembers which connections are open before the next ones.
func (f fleet) beginGroup() {
	for _, c := range f.containers {
		c.hit = false
		for _, l := range c.links {
			l.openBefore = l.open
		}
	}
}

// hit marks the targets of a fault, and whether it stops their processes.
func (f fleet) hit(targets []string, stops bool) {
	for _, c := range f.containers {
		if slices.Contains(targets, c.name) {
			c.hit = true
			c.stopped = c.stopped || stops
		}
	}
}
