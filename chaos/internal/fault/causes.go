package fault

import (
	"context"
	"syscall"

	"raftlab/chaos/internal/observe/exits"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// This file tells the record of exits what a fault does to its nodes. Package exits decides what that excuses.

// exits is nil for a fault that is injected by hand.
func (i *Injection) exits() *exits.Log { return i.Commands.Exits() }

// noteCause begins a cause that lasts until the end of the heal, unless `end` is called earlier.
func (i *Injection) noteCause(c exits.Cause) (end func()) {
	end = i.exits().Begin(c)
	i.causes = append(i.causes, end)
	return end
}

func (i *Injection) endCauses() {
	for _, end := range i.causes {
		end()
	}
	i.causes = nil
}

// lostExit is the code that containerd reports for a container whose end it has not seen (unknownExitCode in its CRI plugin).
const lostExit = 255

// noteImpact notes the signals that follow from the Impact of the fault, whether the lab, a disk or the platform sends them.
func (i *Injection) noteImpact() {
	kind := i.Fault.Kind
	impact := kind.Type().Impact
	if impact.Directs || i.Fault.background() {
		return
	}

	i.noteCause(exits.Cause{Kind: exits.AnyFault})
	if impact.Members != Unchanged {
		i.noteCause(exits.Cause{Kind: exits.Kill, Spares: i.neverDropped()})
		return
	}

	endsProcess := (impact.Nodes == Ended || impact.Nodes == Restarting) && !kind.DiskHarm().StopsWrites()
	hidesSignal := endsProcess && !kind.Type().has(signalParam.Name) && !i.Fault.BreaksDisk() && kind != NewAddress
	for _, node := range i.Nodes {
		if endsProcess || impact.Later {
			i.noteCause(exits.Cause{Kind: exits.Kill, Node: node})
		}

		if kind == PowerOff {
			i.noteCause(exits.Cause{Kind: exits.Stop, Node: node, Code: lostExit})
		} else if hidesSignal { // a drain, or a type of the user
			i.noteCause(signalCause(node, syscall.SIGTERM))
		}
	}
}

// neverDropped returns the nodes whose processes a change of the members leaves alone. It may drop each node that it adds.
func (i *Injection) neverDropped() []string {
	present := control.Names(i.Cluster)
	keepsTargets := i.Fault.Kind == Add || i.Fault.Kind == Leave
	if keepsTargets {
		return present
	}
	return sets.Except(present, i.Nodes)
}

func signalCause(node string, signal syscall.Signal) exits.Cause {
	if signal == syscall.SIGKILL {
		return exits.Cause{Kind: exits.Kill, Node: node}
	}
	return exits.Cause{Kind: exits.Stop, Node: node, Code: 128 + int(signal)}
}

// killStuck kills a node that neither works nor ends. The text `why` completes "the lab had to kill n1, which".
func killStuck(ctx context.Context, i *Injection, node, why string) error {
	defer i.exits().Begin(exits.Cause{Kind: exits.Stuck, Node: node, Why: why})()
	_, err := end(ctx, i, node, syscall.SIGKILL)
	return err
}
