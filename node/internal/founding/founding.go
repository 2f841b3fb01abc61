package founding

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// Report is what a node tells others about itself.
type Report struct {
	Address string `json:"address"` // --advertise
	ID      string `json:"id,omitempty"`
	Cluster string `json:"cluster,omitempty"`
	Removed bool   `json:"removed,omitempty"` // the cluster has removed this node

	// A node that searches for a cluster also sends the next fields.
	Number string   `json:"starting"`        // of this process; empty if it must not found a cluster
	Choice string   `json:"choice"`          // number of the process that may found the cluster; empty if this process has not chosen yet
	Nodes  []string `json:"nodes,omitempty"` // addresses of this node and of those that it found before it chose
}

// Options describes a process that searches for a cluster.
type Options struct {
	Address string
	Number  string   // random, and different in each process; empty if this process must not found a cluster
	Names   []string // --join, without Address
	Listed  bool     // --join contains Address
	Expect  int      // --bootstrap-expect, or 0
	Before  []string // Nodes in the last Report of this node before it restarted; the caller must store each Report before it sends it
	Repeat  int      // number of answers after which a name that has led to one node only is assumed to lead to this node always
	// Cluster is set for a node on a copied directory whose configuration has no other voter. It must not start before all nodes have
	// answered, because nodes that joined after the copy may form the majority now.
	Cluster  string
	Expelled []string // ids of the nodes that this cluster had removed before the copy; they cannot belong to its majority now
}

// Search is the state of a process that searches for a cluster. It is not safe for concurrent use.
type Search struct {
	Options
	choice  string   // number of the process that may found the cluster; empty before all nodes have answered
	group   []string // addresses of the other nodes when this process made its choice, or a process of this node before it
	founded bool
	names   map[string]*name
	nodes   map[string]Report // the latest report of each other node, by its address
	silent  map[string]error  // why the latest request to a node failed, by its address
	double  bool              // another node has answered at the address of this node

	fault fault // planted by tests
}

// name is what the search knows about a name in --join.
type name struct {
	node    string // address of the node that has answered last
	answers int
	err     error // of the latest request; nil if it was answered
}

func New(o Options) *Search {
	s := &Search{Options: o, names: map[string]*name{}, nodes: map[string]Report{}, silent: map[string]error{}}
	for _, n := range o.Names {
		s.names[n] = &name{err: errNotAsked}
	}
	for _, address := range o.Before {
		if address != o.Address {
			s.group = append(s.group, address)
		}
	}
	return s
}

// ErrNoFounder means that all nodes search for a cluster, and none of them may found one.
var ErrNoFounder = errors.New("no cluster member has responded, and no node is allowed to bootstrap")

var errNotAsked = errors.New("not all nodes in --join have been contacted yet")

// Report returns what this process tells others.
func (s *Search) Report() Report {
	if s.Cluster != "" { // empty nodes must join this cluster, and not found another one
		return Report{Address: s.Address, Cluster: s.Cluster}
	}
	return Report{Address: s.Address, Number: s.Number, Choice: s.choice, Nodes: append([]string{s.Address}, s.group...)}
}

// Ask returns the names and addresses that the caller must ask next. The address of this node is among them: another node may answer there.
func (s *Search) Ask() []string {
	ask := slices.Concat([]string{s.Address}, s.Names, s.group)
	for _, address := range slices.Sorted(maps.Keys(s.nodes)) {
		ask = append(ask, address)
		ask = append(ask, s.nodes[address].Nodes...)
	}
	slices.Sort(ask)
	return slices.Compact(ask)
}

// SetNames replaces the names of the nodes that may belong to a cluster. If a name is gone, its node may no longer exist. The search then
// begins again without it, like a restarted process. A node on a copied directory keeps all names, because their nodes may be the majority.
func (s *Search) SetNames(names []string) {
	if s.Cluster == "" && slices.ContainsFunc(s.Names, func(n string) bool { return !slices.Contains(names, n) }) {
		o, planted := s.Options, s.fault
		o.Names, o.Before = nil, s.Report().Nodes
		*s = *New(o)
		s.fault = planted
	}
	for _, n := range names {
		if s.names[n] == nil {
			s.names[n] = &name{err: errNotAsked}
			s.Names = append(slices.Clip(s.Names), n)
		}
	}
}

// Hear stores the answer of a node that was asked at a name or address, or the error of the request.
func (s *Search) Hear(asked string, r Report, err error) {
	if n := s.names[asked]; n != nil {
		if n.err = err; err == nil {
			n.node = r.Address
			n.answers++
		}
	}
	_, known := s.nodes[asked]
	switch {
	case err != nil:
		if known {
			s.silent[asked] = err
		}
	case r.Address == s.Address:
		own := r.ID == "" && r.Number == s.Number
		s.double = s.double || !own
	default:
		s.nodes[r.Address] = r
		delete(s.silent, r.Address)
		if known && r.Address != asked {
			s.silent[asked] = fmt.Errorf("the node at %s now advertises %s", asked, r.Address)
		}
	}
}

// Verdict is the result of Decide and of Replace.
type Verdict int

const (
	Wait  Verdict = iota // ask again
	Join                 // join the cluster of the nodes in Members
	Found                // found a new cluster; with Options.Cluster: continue alone
	Stop                 // end the process; only Replace returns it
)

// Members returns the addresses of the nodes that belong to a cluster.
func (s *Search) Members() (members []string) {
	for address, r := range s.nodes {
		if r.Cluster != "" {
			members = append(members, address)
		}
	}
	slices.Sort(members)
	return members
}

// Decide returns what this process does now. With Wait, it also returns the reason.
func (s *Search) Decide() (Verdict, error) {
	if s.founded {
		return Found, nil
	}
	if s.Cluster != "" {
		return s.decideReturn()
	}
	if len(s.Members()) > 0 {
		return Join, nil
	}
	if err := cmp.Or(s.unanswered(), s.enough()); err != nil {
		return Wait, err
	}
	founder := s.choose()
	if s.Number == "" && s.choice == "" {
		return Wait, ErrNoFounder
	}
	if founder != s.Address {
		return Wait, fmt.Errorf("%s is bootstrapping the cluster", founder)
	}
	for _, address := range slices.Sorted(maps.Keys(s.nodes)) {
		r := s.nodes[address]
		if r.Choice == s.choice || s.fault == lowestFounds {
			continue
		}
		return Wait, fmt.Errorf("%s has not yet agreed to let this node bootstrap the cluster. If this persists, it cannot reach this node at %s: "+
			"check --listen, --advertise and firewalls, and use the same --join on all nodes", address, s.Address)
	}
	s.founded = true
	return Found, nil
}

// decideReturn decides whether a node on a copied directory may lead alone.
func (s *Search) decideReturn() (Verdict, error) {
	for _, address := range s.Members() {
		switch r := s.nodes[address]; {
		case r.Cluster != s.Cluster:
			return Wait, fmt.Errorf("%w, which would split clients across two clusters: %s belongs to cluster %s, but this directory belongs to cluster %s. "+
				"To keep its data, list only nodes of its cluster in --join. To join the other cluster, empty the directory", ErrCopied, address, r.Cluster, s.Cluster)
		case !r.Removed && !slices.Contains(s.Expelled, r.ID):
			return Wait, fmt.Errorf("%w: %s belongs to the same cluster, but joined it later. %s", ErrCopied, address, copyAdvice)
		}
	}
	if err := s.unanswered(); err != nil && s.fault != returnsAlone {
		return Wait, fmt.Errorf("%w, and other nodes may have joined its cluster later, so all nodes in --join must respond first. If a node no longer exists, remove it from --join: %w", ErrCopied, err)
	}
	if err := s.enough(); err != nil && s.fault != returnsAlone {
		return Wait, fmt.Errorf("%w, and other nodes may have joined its cluster later. If it is the only node, start it without --join and --bootstrap-expect: %w", ErrCopied, err)
	}
	s.founded = true
	return Found, nil
}

// ErrCopied means that a node on a copied directory must not lead alone.
var ErrCopied = errors.New("this data directory is an older copy")

const copyAdvice = "To rejoin as a new node, remove this node with DELETE /__pyraft/peer/ADDRESS on another node, empty its data directory and start it with --join. " +
	"If the other nodes have no leader, keep this directory and start all members; as a last resort, run raftd recover on the node with the newest data"

// unanswered returns why this process must not found a cluster yet: a node has not answered, and it might have the data of a cluster.
func (s *Search) unanswered() error {
	if s.double {
		return fmt.Errorf("another node responds at %s: --advertise must resolve to this node only", s.Address)
	}
	for _, n := range s.Names {
		if err := s.names[n].err; err != nil {
			return err // names the address
		}
	}
	for _, address := range s.group {
		if _, known := s.nodes[address]; !known && s.fault != forgets {
			return fmt.Errorf("this node found %s before it restarted, and must reach it again. If that node no longer exists, empty the data directory", address)
		}
	}
	for _, address := range slices.Sorted(maps.Keys(s.nodes)) {
		r := s.nodes[address]
		if r.ID != "" && r.Cluster == "" && (s.Cluster == "" || s.fault == waitsForJoining) { // otherwise it may be waiting for this node
			return fmt.Errorf("%s has a data directory and is waiting for its cluster. Start that cluster first, or empty the directory if it has none", address)
		}
		if err := s.silent[address]; err != nil {
			return err
		}
		for _, other := range r.Nodes {
			if _, known := s.nodes[other]; !known && other != s.Address && s.fault != ignoresOthers {
				return fmt.Errorf("%s has found node %s, but this node has not reached it", address, other)
			}
		}
	}
	return nil
}

// choose chooses the process with the lowest address, and returns this address.
func (s *Search) choose() (founder string) {
	s.choice, founder = s.Number, s.Address
	for address, r := range s.nodes {
		if r.Number != "" && (s.choice == "" || address < founder) {
			founder, s.choice = address, r.Number
		}
	}
	if s.choice != "" { // the caller stores the group of a Report only together with a choice
		s.group = slices.Sorted(maps.Keys(s.nodes))
	}
	return founder
}

// fault is a mistake that a test plants, to show that the search over all orders finds it.
type fault int

const (
	correct         fault = iota
	countsNothing         // one name that leads to this node is enough, as in commit 5f95f707
	lowestFounds          // the lowest address founds without the agreement of the others
	ignoresOthers         // a process ignores the nodes that only others have found
	forgets               // a process forgets the nodes that it had found before it restarted
	returnsAlone          // a node on a copied directory leads alone before the others have answered
	waitsForJoining       // a node on a copied directory waits for nodes that want to join it
)
