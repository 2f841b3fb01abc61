package chain

import (
	"context"
	"time"

	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
)

// This file has the data that passes between a chain and package fault: an Order goes out, and Injections come back.

// Order asks for the fault that a word stands for.
type Order struct {
	Step  // only Does is set if the word belongs to a reign, or to no item
	Nodes []string

	Peers []string      // of a cut: the nodes from which it separates Nodes
	Call  int           // of Tear, Rename and Interrupt: at which call, from 1
	Hold  time.Duration // of a power cut: see control.PowerCut
	Seed  uint64
	When  string // see Event.When
	// Meanwhile runs while the fault is armed, and provokes the moment for which it waits. `hit` reports whether it has come. It may be nil.
	Meanwhile func(hit func() bool)

	Round   int
	Members []string
	Leader  string
	// Gate holds the messages of a cut, so that the chain can deliver them singly. It is nil if the backend must drop them.
	Gate func(context.Context, []control.Link) (control.Cut, error)
}

// Injection is a fault that package fault has begun for an Order. The chain changes only its State.
type Injection struct {
	Word  Word
	Name  string // of the fault, as in a schedule
	Nodes []string
	Peers []string // as in the Order
	State State
	Cut   []control.Link
	// Restarts is true if the heal restarts a node that has exited.
	Restarts bool
	// Outlasts is true if the fault holds for the next process of its node too.
	Outlasts bool
	// Bars reports whether the fault of a step cannot begin at the same node. It is nil unless this fault is local: see Config.IsLocal.
	Bars func(Step) bool
	// Heal ends the fault, and checks its evidence. It can be repeated after an error.
	Heal func(context.Context) error

	// What has become of a fault that waited for a disk call.
	File  string // empty if the call did not come
	Calls int
	Seen  []containers.DiskCall // see Trace
	When  string                // see Event.When
	Torn  bool                  // the disk has kept only a part of a write
}

// State is what a fault does to its nodes.
type State int

const (
	Working  State = iota
	Over           // the fault has done all its work, and only needs its heal
	Ended          // the process has exited, or was killed
	Paused         // the process is stopped
	Blocked        // the process cannot write
	Isolated       // the process reaches no majority
	Mistimed       // its timers fire too early or too late
	Impaired       // the nodes take part, but a correct store need not serve
)
