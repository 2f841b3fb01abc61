package fault

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

const (
	DrainMachine Kind = "drain"
	PowerOff     Kind = "power-off"
)

// machineTimeout is long, because Kubernetes gives the pods of a drained machine time to end, and a machine takes time to boot.
const machineTimeout = 3 * time.Minute

func init() {
	Register(Type{
		Kind: DrainMachine, Does: "moves the node to another machine; its old machine accepts no new nodes until the heal",
		Impact: Impact{Nodes: Ended}, Uses: uses(control.Drain), Timeout: machineTimeout,
		Draws: []string{"drain leader", "drain follower"},
		New:   func() Action { return &machineFault{begin: control.Machines.Drain, end: control.Machines.Undrain} },
	})
	Register(Type{
		Kind: PowerOff, Does: "powers the node's machine off and back on",
		Impact: Impact{Nodes: Ended}, Uses: uses(control.PowerOff), Timeout: machineTimeout,
		Draws: []string{"power-off leader", "power-off follower"},
		New: func() Action {
			return &machineFault{alone: true, end: control.Machines.PowerOn,
				begin: func(c control.Machines, ctx context.Context, machine string, _ []string) error {
					return c.PowerOff(ctx, machine)
				}}
		},
	})
}

type machineFault struct {
	begin func(c control.Machines, ctx context.Context, machine string, nodes []string) error
	end   func(c control.Machines, ctx context.Context, machine string) error
	alone bool // the fault ends every node of the machine, so each of these nodes must be a target

	machines map[string][]string // targets by machine
}

// Prepare finds the machines of the targets. If the fault ends every node of a machine, Prepare also finds the other nodes there,
// so that Apply can refuse the fault.
func (m *machineFault) Prepare(ctx context.Context, i *Injection) error {
	c, ok := i.Cluster.(control.Machines)
	if !ok {
		return nil // Inject reports that the backend does not support this fault
	}
	m.machines = map[string][]string{}
	return each(i.Members, "find the machine of", func(node string) error {
		machine, err := c.Machine(ctx, node)
		if err == nil && (m.alone || slices.Contains(i.Nodes, node)) {
			m.machines[machine] = append(m.machines[machine], node)
		}
		return err
	})
}

func (m *machineFault) Apply(ctx context.Context, i *Injection) error {
	for machine, nodes := range m.machines {
		others := sets.Except(nodes, i.Nodes)
		if len(others) == len(nodes) {
			delete(m.machines, machine)
		} else if len(others) > 0 {
			m.machines = nil
			return fmt.Errorf("%w %s: the fault would also kill %s on machine %s; "+
				"target all nodes on this machine, or use more machines",
				ErrTarget, i.Fault.Target, strings.Join(others, " "), machine)
		}
	}
	return atOnce(slices.Sorted(maps.Keys(m.machines)), string(i.Fault.Kind), func(machine string) error {
		return m.begin(i.Cluster.(control.Machines), ctx, machine, m.machines[machine])
	})
}

func (m *machineFault) Heal(ctx context.Context, i *Injection) error {
	err := atOnce(slices.Sorted(maps.Keys(m.machines)), "end "+string(i.Fault.Kind), func(machine string) error {
		return m.end(i.Cluster.(control.Machines), ctx, machine)
	})
	if err != nil {
		return err
	}
	return startEnded(ctx, i)
}

func (m *machineFault) Verify(i *Injection, f *Findings) {
	for machine, nodes := range m.machines {
		for _, node := range nodes {
			before, during, after := i.Seen.Before[node], i.Seen.During[node], i.Seen.After[node]
			f.Require(i.Fault.Kind != DrainMachine || !during.Same(before), "%s was still running on %s during the fault", node, machine)
			f.At(node, another(before, after), "%s was not restarted", node)
			f.Say("%s lost its machine %s", node, machine)
			f.identify(", %s", succession(before, after))
		}
	}
	f.Require(len(m.machines) > 0, "the targets' machines are unknown")
}
