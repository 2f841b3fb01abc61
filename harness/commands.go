package harness

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// Commander is a System that offers commands of an administrator, such as compact or defragment. The fault `command` repeats them while
// clients work and other faults strike. A command must therefore not change what clients read, the members or the leader.
type Commander interface {
	// Commands returns the names of the commands. It needs no running cluster, and may return none.
	Commands() []string
	// RunCommand executes one command at a node, and returns when it is complete. If a repetition cannot help, for example because
	// the program of the command does not exist, the error wraps ErrUnsupported.
	RunCommand(ctx context.Context, c Cluster, node, name string) error
}

// Commands returns the names of the commands that a system offers: see Commander.
func Commands(s System) []string {
	if c, ok := Capability[Commander](s); ok {
		return c.Commands()
	}
	return nil
}

// Task is a command of an administrator whose meaning the lab knows. It runs at one node, and concerns another one.
type Task string

const (
	TransferTask Task = "transfer" // runs at the leader, and makes the other node the leader
	RemoveTask   Task = "remove"   // removes the other node from the cluster
	AddTask      Task = "add"      // adds the other node again
	LearnerTask  Task = "learner"  // makes the other node a member without a vote; MemberTask must then fail, and AddTask promotes it
	MemberTask   Task = "member"   // changes nothing, and succeeds only if the other node is a voter; this may be the node itself
)

// Administrator is a System that changes its members or its leader on request. With AddTask, RemoveTask and MemberTask, a test can have
// the faults add, remove, replace and leave. TransferTask enables transfer. For a store that speaks HTTP, the field Tasks of httpkv.System
// implements it.
//
// The lab starts each new node itself, with the addresses of the running nodes in Node.Join. It repeats a task at one node after the other,
// until MemberTask shows the change, so a follower may refuse to add and remove. But each voter must answer MemberTask, from its own
// configuration or by asking the leader. A test is refused before its first fault if a task is missing, or if MemberTask fails for all voters.
type Administrator interface {
	// Performs needs no running cluster.
	Performs(t Task) bool
	// Perform sends a task to `node`, at c.Endpoint, and returns when it is complete. `other` is the name of the node that the task concerns;
	// c.Nodes has its address. The errors are like those of Commander.RunCommand.
	Perform(ctx context.Context, c Cluster, t Task, node, other string) error
}

// Performs reports whether a system performs a task: see Administrator.
func Performs(s System, t Task) bool {
	a, ok := Capability[Administrator](s)
	return ok && a.Performs(t)
}

// Membership is a System that lists its members with their IDs, as raftd does. To add, remove and replace nodes, implement the simpler
// [Administrator]. A Membership can do so too, and only it allows the fault wipe, after which a node must have a new ID.
type Membership interface {
	// Admit adds a running node as a voter, and returns once the new configuration is committed. The member at `endpoint`
	// need not be the leader. The caller may repeat Admit for the same node.
	Admit(ctx context.Context, endpoint string, added Node) error
	// Expel removes the member at `address`, and returns once the new configuration is committed. If no member has this
	// address, Expel succeeds.
	Expel(ctx context.Context, endpoint, address string) error
	// Configuration returns the configuration that the node at endpoint uses.
	Configuration(ctx context.Context, endpoint string) (Configuration, error)
}

// Configuration is the list of members that one node reports.
type Configuration struct {
	Index     uint64       `json:"index"`     // index of the log entry that contains the configuration; zero if the store does not tell it
	Committed bool         `json:"committed"` // whether the reporting node knows that this entry is committed; ignored without an Index
	Members   []Configured `json:"members"`
}

// Configured is a member of a Configuration. The data directory of a node contains its ID, so a node that has lost its data
// gets a new ID.
type Configured struct {
	ID      string `json:"id"`
	Address string `json:"address"` // Node.Address
	Voter   bool   `json:"voter"`
}

func (c Configuration) At(address string) (Configured, bool) {
	i := slices.IndexFunc(c.Members, func(m Configured) bool { return m.Address == address })
	if i < 0 {
		return Configured{}, false
	}
	return c.Members[i], true
}

func (c Configuration) Voters() int {
	n := 0
	for _, m := range c.Members {
		if m.Voter {
			n++
		}
	}
	return n
}

func (c Configuration) String() string {
	var parts []string
	for _, m := range c.Members {
		part := m.ID + " at " + m.Address
		if !m.Voter {
			part += " (learner)"
		}
		parts = append(parts, part)
	}
	return fmt.Sprintf("%d: %s", c.Index, strings.Join(parts, ", "))
}
