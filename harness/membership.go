package harness

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

// ResizableCluster is a Cluster that can add and remove nodes while it runs. It does not change the Raft configuration, which is
// the task of an Administrator.
type ResizableCluster interface {
	// Add starts a node with a new name, a new address and an empty data directory. The field Join of the new Node contains
	// the addresses of the running nodes.
	Add(ctx context.Context) (Node, error)
	// Drop removes a node from Nodes, and kills its process if it still runs or is paused. The log of a dropped node can
	// still be read.
	Drop(ctx context.Context, node string) error
	// Wipe deletes the data of a node. The caller must end the process of the node before. The node keeps its name, address and
	// log.
	Wipe(ctx context.Context, node string) error
	// Former returns the names of the dropped nodes, oldest first.
	Former() []string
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

// NamesWithDropped returns the names of all nodes, including the nodes that Drop has removed.
func NamesWithDropped(c Cluster) []string {
	names := Names(c)
	if m, ok := c.(ResizableCluster); ok {
		names = append(names, m.Former()...)
	}
	return names
}

// changeable returns the cluster as a ResizableCluster and the system as a Membership. If the cluster or the system lacks its
// interface, the error wraps ErrUnsupported.
func changeable(c Cluster, s System) (ResizableCluster, Membership, error) {
	cluster, ok := c.(ResizableCluster)
	if !ok {
		return nil, nil, fmt.Errorf("%w: backend %s cannot add or remove nodes", ErrUnsupported, c.Backend())
	}
	system, ok := Capability[Membership](s)
	if !ok {
		return nil, nil, fmt.Errorf("%w: %s cannot change its members", ErrUnsupported, s.Name())
	}
	return cluster, system, nil
}

// change adds or removes a node. It calls the function `do` with the endpoint of each other node in turn, until a call succeeds.
func change(ctx context.Context, c Cluster, s System, nodes []Node, node, what string, do func(ctx context.Context, system Membership, endpoint string, n Node) error) error {
	_, system, err := changeable(c, s)
	if err != nil {
		return err
	}
	var changed Node
	var others []string
	for _, n := range nodes {
		if n.Name == node {
			changed = n
		} else {
			others = append(others, n.Name)
		}
	}
	if changed.Name == "" || len(others) == 0 {
		return fmt.Errorf("harness: %s %s: this node does not exist, or is the only node of the cluster", what, node)
	}
	turn := 0
	return await(ctx, what+" "+node, func(ctx context.Context) (bool, string, error) {
		other := others[turn%len(others)]
		turn++
		ctx, cancel := context.WithTimeout(ctx, changeTimeout)
		defer cancel()
		endpoint, err := c.Endpoint(ctx, other)
		if err == nil {
			err = do(ctx, system, endpoint, changed)
		}
		return err == nil, fmt.Sprintf("%s: %v", other, err), nil
	})
}

// changeTimeout limits one request to add or remove a member, because a leader without a majority never answers.
const changeTimeout = 3 * time.Second

// Grow starts a node, adds it as a voter, and returns when the node is ready. If Grow returns a Node and an error, the node
// runs, and may already be a member.
func Grow(ctx context.Context, c Cluster, s System) (Node, error) {
	cluster, _, err := changeable(c, s)
	if err != nil {
		return Node{}, err
	}
	added, err := cluster.Add(ctx)
	if err != nil {
		return added, err
	}
	return added, Admit(ctx, c, s, added.Name)
}

// Admit adds a running node as a voter, and returns when the node is ready.
func Admit(ctx context.Context, c Cluster, s System, node string) error {
	err := change(ctx, c, s, c.Nodes(), node, "add", func(ctx context.Context, system Membership, endpoint string, n Node) error {
		return system.Admit(ctx, endpoint, n)
	})
	if err != nil {
		return err
	}
	return AwaitReady(ctx, c, s, node)
}

// Expel removes a node from the configuration, but does not end its process.
func Expel(ctx context.Context, c Cluster, s System, node string) error {
	return expel(ctx, c, s, c.Nodes(), node)
}

func expel(ctx context.Context, c Cluster, s System, nodes []Node, node string) error {
	return change(ctx, c, s, nodes, node, "remove", func(ctx context.Context, system Membership, endpoint string, n Node) error {
		return system.Expel(ctx, endpoint, n.Address)
	})
}

// Shrink removes a node from the configuration, and then ends its process. If nodes restart by themselves, the process must end first,
// because the removed node could otherwise join again. After an error, the caller can repeat Shrink.
func Shrink(ctx context.Context, c Cluster, s System, node Node) error {
	cluster, _, err := changeable(c, s)
	if err != nil {
		return err
	}
	drop := func() error {
		if !slices.Contains(Names(c), node.Name) {
			return nil // an earlier call has ended the process
		}
		return cluster.Drop(ctx, node.Name)
	}
	_, restarts := c.(Restarter)
	if restarts {
		err = drop()
	}
	if err == nil {
		err = expel(ctx, c, s, append(c.Nodes(), node), node.Name)
	}
	if err == nil && !restarts {
		err = drop()
	}
	return err
}

// Configurations returns the configuration of each node, and the error of each node that did not answer.
func Configurations(ctx context.Context, c Cluster, s System) (reported map[string]Configuration, failed map[string]error, err error) {
	_, system, err := changeable(c, s)
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	reported, failed = askAll(ctx, c, Names(c), system.Configuration)
	return reported, failed, nil
}
