package control

import (
	"context"
	"fmt"
	"sync"

	"raftlab/harness"
)

// Ability names an action that a cluster must perform for a fault. Some clusters cannot perform all actions. The text of an
// Ability completes an error such as "backend process cannot drain a machine".
type Ability string

const (
	Kill           Ability = "kill a process"
	Restart        Ability = "restart a process"
	Pause          Ability = "pause a process"
	KillInSnapshot Ability = "kill a process during a snapshot" // needs a disk whose calls take time
	ChangeBuild    Ability = "change the build of a node"
	ChangeClocks   Ability = "change the clocks of processes"
	LimitCPU       Ability = "limit the CPU time of a node"
	LimitMemory    Ability = "limit the memory of a node"
	Resize         Ability = "add and remove nodes"
	Drain          Ability = "drain a machine"
	PowerOff       Ability = "turn off a machine"

	CutLinks    Ability = "cut links"
	ShapeLinks  Ability = "delay or drop packets"
	MixPackets  Ability = "reorder or duplicate packets"
	BreakLinks  Ability = "reset or end connections"
	SelectPorts Ability = "disturb a single port"
	ChangeNames Ability = "change the answers of name servers"
	// ChangeAddresses is the ability to start a container with another IP address.
	ChangeAddresses Ability = "change the address of a node"
	// DisturbClients is the ability to delay, lose or break what the lab sends to a node through its proxy.
	DisturbClients Ability = "disturb the connections of clients"
	DirectLinks    Ability = "cut links between nodes that do not use the lab's proxy" // see Node.PeerProxy

	// BreakDisks is the ability to let disk calls fail. SimulateDisks is the ability to control what a disk contains.
	BreakDisks    Ability = "break disks"
	SimulateDisks Ability = "simulate disks"
	DelaySyncs    Ability = "delay fsyncs"
	FillDisks     Ability = "fill disks"

	SpreadFaults Ability = "spread delays and sizes at random" // see Shape.Spread
)

// Able is a Backend that says before it starts a cluster what this cluster can do. A run that needs more is then refused at once.
type Able interface {
	// Can returns nil if clusters of this backend can perform the action, and otherwise an error that wraps ErrUnsupported. Can may
	// examine the machine, the container engine or the permissions of the user, which can take seconds. It changes nothing.
	Can(ctx context.Context, a Ability) error
}

// Relayed reports whether the nodes are local processes that connect to each other through Node.PeerProxy.
func Relayed(c harness.Cluster) bool {
	s, ok := c.(Separated)
	return ok && !s.Separated()
}

// AbleOf returns the table of a cluster that exists already. A cluster without one can inject no fault.
func AbleOf(c harness.Cluster) Able {
	if d, ok := c.(Declarer); ok {
		return d.Abilities()
	}
	return unable{c}
}

type unable struct{ harness.Cluster }

func (u unable) Can(_ context.Context, a Ability) error { return Cannot(u.Backend(), a) }

// Cannot is the answer of a backend that never performs the action.
func Cannot(backend string, a Ability) error {
	return fmt.Errorf("backend %s cannot %s: %w", backend, a, harness.ErrUnsupported)
}

// Remember returns an Able that asks each question only once, because an answer can take seconds.
func Remember(b Able) Able { return &remembered{asked: b, answers: map[Ability]error{}} }

type remembered struct {
	asked   Able
	mu      sync.Mutex
	answers map[Ability]error
}

func (r *remembered) Can(ctx context.Context, a Ability) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	answer, known := r.answers[a]
	if !known {
		answer = r.asked.Can(ctx, a)
		if ctx.Err() == nil {
			r.answers[a] = answer
		}
	}
	return answer
}
