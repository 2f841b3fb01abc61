package harness

import (
	"context"
	"fmt"
	"sync"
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
	DirectLinks    Ability = "cut links between nodes that do not use the proxy of the lab" // see Node.PeerProxy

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

// Restricted is a running Cluster that reports which actions it cannot perform, for example because the user lacks a permission.
//
// Deprecated: give the backend and its cluster a table of Abilities (see Declarer), which also answers before the start.
type Restricted interface {
	// Can(a) returns nil if the cluster can perform the action `a`, and otherwise an error that wraps ErrUnsupported. The
	// call does not change the cluster, and is allowed before the cluster runs.
	Can(a Ability) error
}

// offers says for each Ability which optional interface of a Cluster performs it. It serves only clusters without a table of Abilities.
// Some of them have the interface, but also say that their options or their machine prevent the action.
var offers = map[Ability]func(Cluster) (offered bool, err error){
	Kill: with[Killer](nil), KillInSnapshot: with[Killer](nil), Pause: with[Pauser](nil), Resize: with[ResizableCluster](nil),
	Restart: func(c Cluster) (bool, error) {
		_, restarts := c.(Restarter)
		_, kills := c.(Killer)
		return restarts || kills, nil
	},
	ChangeBuild: with(Upgrader.Upgrades), ChangeClocks: with(ClockChanger.CanChangeClocks),
	LimitCPU: with[Limiter](nil), LimitMemory: with[Limiter](nil), Drain: with[Machines](nil), PowerOff: with[Machines](nil),
	CutLinks: with[Networker](nil), ShapeLinks: with(func(s Shaper) error { return s.CanShape(Shape{Loss: 0.1}) }),
	MixPackets:  with(func(s Shaper) error { return s.CanShape(Shape{Reorder: 0.1, Duplicate: 0.1}) }),
	BreakLinks:  with(func(s Shaper) error { return s.CanShape(Shape{Reset: 1, EndAfter: 1}) }),
	SelectPorts: with(func(s Shaper) error { return s.CanShape(Shape{Delay: 1, Port: 1}) }),
	ChangeNames: with(func(s Shaper) error { return s.CanShape(Shape{Names: "*"}) }),
	DisturbClients: func(c Cluster) (bool, error) {
		_, direct := c.(ClientCutter) // then the lab has no proxy between the clients and the nodes
		return !direct, nil
	},
	DirectLinks: func(c Cluster) (bool, error) { return !Relayed(c), nil },
	BreakDisks:  with(Disker.Disks), SimulateDisks: with(Disker.Disks), DelaySyncs: with(Disker.Disks), FillDisks: with(Filler.Disks),
	StopAtCalls: with(CallStopper.Disks), DamageFiles: with(FileDamager.Disks),
}

func with[C any](possible func(C) error) func(Cluster) (bool, error) {
	return func(c Cluster) (bool, error) {
		able, ok := c.(C)
		if !ok || possible == nil {
			return ok, nil
		}
		return true, possible(able)
	}
}

// Relayed reports whether the nodes are local processes that connect to each other through Node.PeerProxy.
func Relayed(c Cluster) bool {
	s, ok := c.(Separated)
	return ok && !s.Separated()
}

// AbleOf says what a cluster can do that exists already. A Declarer answers from its table, and another cluster by its optional interfaces.
func AbleOf(c Cluster) Able {
	if d, ok := c.(Declarer); ok {
		if table := d.Abilities(); table.Cluster == c {
			return table
		}
	}
	return running{c}
}

type running struct{ Cluster }

func (r running) Can(_ context.Context, a Ability) error {
	offered, err := false, error(nil)
	if offer := offers[a]; offer != nil {
		offered, err = offer(r.Cluster)
	}
	if !offered {
		return Cannot(r.Backend(), a)
	}
	if restricted, ok := r.Cluster.(Restricted); ok && err == nil && a != Restart { // a platform that restarts its nodes needs no permission
		return restricted.Can(a)
	}
	return err
}

// Cannot is the answer of a backend that never performs the action.
func Cannot(backend string, a Ability) error {
	return fmt.Errorf("backend %s cannot %s: %w", backend, a, ErrUnsupported)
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
