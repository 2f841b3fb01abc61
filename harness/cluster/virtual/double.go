package virtual

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
	"raftlab/internal/virtual/machine"
)

// This file adds a second machine to a service of a running project. It has no keeper, so nothing restarts it.

func (in inside) Double(_ context.Context, name string) (containers.Double, error) {
	c := in.c
	first := c.keepers[name].machine
	if first.IP.IsValid() || slices.Contains(c.options.Lab.Disks, name) {
		return containers.Double{}, fmt.Errorf("virtual: %s %w", name, containers.ErrSingle)
	}

	second := doubleOf(first, containers.DoubleName(name, in.Names()))
	if _, missing := c.member(second.Name); missing != nil {
		c.conductor.withDoubles.Store(new(append(slices.Clone(c.conductor.machines()), second)))
		c.addAt(second.Name, second.Port, true)
		c.bystanders[second.Name] = control.Bystander{Why: containers.WhyDouble, Ran: true}
	}

	address := netip.AddrFrom4([4]byte(c.network.Address(second.Name).To4()))
	return containers.Double{Name: second.Name, Addresses: []netip.Addr{address}}, nil
}

func doubleOf(first machine.Machine, name string) machine.Machine {
	second := first
	second.Name = name
	second.Aliases = append(slices.Clone(first.Aliases), first.Service)
	if first.Container == nil {
		return second
	}

	second.Container = new(*first.Container)
	second.Container.Mounts = slices.Clone(first.Container.Mounts)
	for i, mount := range second.Container.Mounts {
		if target, isAnonymous := strings.CutPrefix(mount.Name, first.Name+":"); isAnonymous {
			second.Container.Mounts[i].Name = name + ":" + target
		}
	}
	return second
}

// machines returns those of the project, and those that Double has added.
func (k *conductor) machines() []machine.Machine {
	if all := k.withDoubles.Load(); all != nil {
		return *all
	}
	return k.setup.Machines
}
