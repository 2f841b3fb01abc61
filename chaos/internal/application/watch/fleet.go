package watch

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"raftlab/chaos/internal/application"
	"raftlab/internal/harness/control"
)

// fleet is all containers of a project. It answers the questions that concern more than one. All its methods need Watch.mu.
type fleet struct {
	containers []*container
	outside    []string // see application.System
}

// running returns the containers that are no jobs.
func (f fleet) running() []*container {
	return slices.DeleteFunc(slices.Clone(f.containers), func(c *container) bool { return c.job })
}

// checked returns the containers that get a verdict: the running ones, and each job that has crashed before a restart let it finish.
func (f fleet) checked() []*container {
	return slices.DeleteFunc(slices.Clone(f.containers), func(c *container) bool {
		hasHiddenCrash := c.crash.Symptom != "" && c.state.Exit == 0
		return c.job && !hasHiddenCrash
	})
}

func (f fleet) containerNamed(name string) *container {
	i := slices.IndexFunc(f.containers, func(c *container) bool { return c.name == name })
	if i < 0 {
		return nil
	}
	return f.containers[i]
}

func (f fleet) containerAt(address netip.Addr) *container {
	for _, c := range f.containers {
		if !c.job && slices.Contains(c.state.Addresses, address) {
			return c
		}
	}
	return nil
}

// containersOf returns the containers in which a command can run.
func (f fleet) containersOf(command application.Command) ([]*container, error) {
	var found []*container
	for _, c := range f.containers {
		if c.state.Service == command.Service {
			found = append(found, c)
		}
	}
	if len(found) == 0 {
		return nil, fmt.Errorf("%w: x-raftlab has a command for the service %q, which has no container", control.ErrOption, command.Service)
	}
	return found, nil
}

// isOutside reports whether a container only stands for the service of another company.
func (f fleet) isOutside(c *container) bool { return slices.Contains(f.outside, c.state.Service) }

// links returns which service connects to which.
func (f fleet) links() (all []application.Link) {
	for _, c := range f.running() {
		for _, l := range c.links {
			all = append(all, application.Link{Client: c.state.Service, Server: l.server})
		}
	}
	slices.SortFunc(all, func(a, b application.Link) int {
		return cmp.Or(cmp.Compare(a.Server, b.Server), cmp.Compare(a.Client, b.Client))
	})
	return slices.Compact(all)
}

// isServer reports whether another service connects to the container.
func (f fleet) isServer(c *container) bool {
	return slices.ContainsFunc(f.running(), func(client *container) bool {
		return slices.ContainsFunc(client.links, func(l *link) bool { return l.server == c.state.Service })
	})
}

// concerns reports whether the faults of this group have hit the container, or a service to which it connects.
func (f fleet) concerns(c *container) bool {
	return c.hit || slices.ContainsFunc(c.links, f.hasHitServer)
}

func (f fleet) hasHitServer(l *link) bool {
	return slices.ContainsFunc(f.running(), func(c *container) bool { return c.hit && c.state.Service == l.server })
}

// hit needs f.mu.
func (f fleet) hit(targets []string, stops bool) {
	for _, c := range f.containers {
		if slices.Contains(targets, c.name) {
			c.hit = true
			c.struck = c.struck || stops
		}
	}
}
