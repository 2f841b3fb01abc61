// Package swarm draws the runs of a hunt. A run reaches one state again and again, such as a node that catches up, and strikes in it:
// see states.go and episode.go. Each run uses only a few types of faults, under a load of its own.
// Such runs find more than runs that mix everything, because most faults undo the states that other faults need
// (Groce et al., "Swarm testing", ISSTA 2012). No rule of this package names a system or a bug.
//
//	space := swarm.New(subject)
//	run := space.Draw(seed)
//
// An application has no such states. Its runs come from a List.
package swarm

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/schedule"
	"raftlab/harness"
)

// Subject is what a search knows about the system under test.
type Subject struct {
	// Clusters lists the names of the nodes of each cluster that a run can have. The first one is the usual one.
	Clusters [][]string
	// Resizes is true if a schedule can set the number of nodes.
	Resizes bool
	// Nameless is true if the names in Clusters are not those of the real nodes, which are not known before a run.
	Nameless bool
	Services []string // that are not nodes
	Leader   bool     // the system reports its leader
	Commands []string // see harness.Commands
	// Possible returns an error if the backend or the system does not support a fault.
	Possible func(fault.Fault) error
	// Only restricts the search to these types of faults, or to single faults such as "crash leader". Empty means all types.
	Only        []string
	NotPromised Exceptions
	// Workloads lists the workloads that runs may name. The first one is the usual one. If it is empty, runs name none.
	Workloads []string
	// Alternatives has groups of values for Schedule.Settings. A run has at most one of each group.
	Alternatives [][]string
	// Load has the values that the user has fixed for all runs. The others are zero, and are drawn.
	Load          schedule.Load
	ExactAtLeader bool // Load.AtLeader counts even if it is zero
	SmallValues   bool // runs must not pad their values
	SlowClients   bool // runs must have at most FewClients clients
	OnlyKills     bool // runs must not send SIGTERM
	// Application is what a run without faults has shown of an application. It is nil for a cluster.
	Application *application.Record
	// Unseen is true if no run was executed yet, so that Application has only what the compose file says.
	Unseen bool
	// Virtual is true if time is virtual. An operation then costs the time of the search, and waiting does not.
	Virtual bool
}

// FewClients is the number of clients of a run without a load of its own.
var FewClients = schedule.DefaultLoad.Clients

// Names returns the names that the lab gives to n nodes.
func Names(n int) (nodes []string) {
	for i := range n {
		nodes = append(nodes, fmt.Sprintf("n%d", i+1))
	}
	return nodes
}

// Gap is a part of the search that is not possible.
type Gap struct {
	What string `json:"what"`
	Why  string `json:"why"` // and what it would take
}

// Space is the set of runs that fit a Subject.
type Space struct {
	Subject
	Gaps []Gap
	// Length is the planned time of the faults of a run. A run can take longer, because the lab waits for elections and restarts.
	Length time.Duration
	// Brief leaves four of five runs only a third of Length. Most bugs need the right state, strike and workload more than many tries.
	Brief bool
	// Bound is the longest time for which clients may wait before a run fails.
	Bound time.Duration
	// Restart is the time that the backend needs to end a node and to start it again. A run has fewer restarts if they are slow.
	Restart time.Duration
	// Extension is how much longer the lab keeps a cut or a pause in force, because the system elects slowly.
	Extension time.Duration
	// Done reports whether a pair needs no further run. Draw prefers the other pairs. It may be nil.
	Done func(Pair) bool

	// List has the runs of an application, and is nil for a cluster. The methods of Space are about the runs of a cluster.
	List *List

	clusters []cluster
}

// cluster contains the faults that are possible with one number of nodes.
type cluster struct {
	nodes   []string
	forms   map[fault.Kind][]fault.Fault // a fault that stands here twice is drawn twice as often
	deck    []card                       // the states that these faults can reach
	strikes []fault.Kind                 // sorted; each type stands here as often as its share says
}

// usualLength is long enough for about ten faults, which outweigh the time for starting a cluster.
const usualLength = 18 * time.Second

// ErrNothing means that no fault is possible.
var ErrNothing = errors.New("no fault is possible")

// New returns the runs that fit the subject. An error wraps ErrNothing, or else says what is wrong in Only.
func New(subject Subject) (*Space, error) {
	s := &Space{Subject: subject, Length: usualLength}
	wanted, err := s.wanted()
	if err != nil {
		return nil, err
	}
	if s.Application != nil {
		return s.fitApplication()
	}
	left := map[string][]string{} // by reason
	for i, nodes := range s.Clusters {
		c := cluster{nodes: nodes, forms: map[fault.Kind][]fault.Fault{}}
		for _, kind := range fault.Kinds() {
			var refused []fault.Fault
			var reasons []refusal
			for _, f := range wanted[kind] {
				if why := s.refuses(f, nodes); why == "" {
					c.forms[kind] = append(c.forms[kind], f)
				} else {
					refused, reasons = append(refused, f), append(reasons, refusal{why, s.NotPromised.excludes(f, len(nodes)) != ""})
				}
			}
			if i == 0 {
				noteGaps(left, c.forms[kind], refused, reasons)
			}
		}
		c.deal()
		if len(c.deck) > 0 {
			s.clusters = append(s.clusters, c)
		}
	}
	for _, kind := range fault.Kinds() { // if nothing in Only is possible, the error need not list all other types
		if why := s.unwanted(kind); len(wanted[kind]) == 0 && why != "" && (len(s.clusters) > 0 || len(s.Only) == 0) {
			left[why] = append(left[why], string(kind))
		}
	}
	for _, why := range slices.Sorted(maps.Keys(left)) {
		s.Gaps = append(s.Gaps, Gap{humanize.List(left[why]), why})
	}
	if !s.Leader {
		s.Gaps = append(s.Gaps, Gap{"faults aimed at the leader, or just after an election",
			"the system does not report its leader; add the function `status` to the client program, or in Go the method Inspect to the system"})
	}
	if len(s.clusters) == 0 {
		return nil, s.nothing()
	}
	return s, nil
}

func (s *Space) nothing() error {
	var reasons []string
	for _, gap := range s.Gaps {
		reasons = append(reasons, gap.What+": "+gap.Why)
	}
	return fmt.Errorf("%w: %s", ErrNothing, strings.Join(reasons, "; "))
}

// refusal says why a fault is not drawn.
type refusal struct {
	why        string
	unpromised bool
}

// noteGaps adds the refused faults of one type to `left`. If other faults of the type are possible, it names the parameters that are not.
func noteGaps(left map[string][]string, possible, refused []fault.Fault, reasons []refusal) {
	for i, f := range refused {
		name := string(f.Kind)
		if len(possible) > 0 {
			for _, param := range slices.Sorted(maps.Keys(f.Params)) {
				if !slices.ContainsFunc(possible, func(p fault.Fault) bool { return p.Params[param] != "" }) {
					name += " " + param + "=…"
				}
			}
			if name == string(f.Kind) && reasons[i].unpromised {
				name += " " + string(f.Target)
			} else if name == string(f.Kind) {
				continue // only a target does not fit
			}
		} else if i > 0 {
			return
		}
		left[reasons[i].why] = fault.Union(left[reasons[i].why], []string{name})
	}
}

// refuses returns why a run with these nodes cannot have the fault, or an empty string.
func (s *Space) refuses(f fault.Fault, nodes []string) string {
	if word := s.NotPromised.excludes(f, len(nodes)); word != "" {
		return "the settings say that the system does not promise " + word
	}
	if err := s.Possible(f); err != nil {
		return strings.TrimSuffix(strings.TrimPrefix(humanize.Error(err), harness.ErrUnsupported.Error()+": "), ": "+harness.ErrUnsupported.Error())
	}
	if (schedule.Schedule{Events: []schedule.Event{{Fault: f}}}).Fits(nodes, s.Services...) != nil {
		return "the cluster has only " + humanize.Count(len(nodes), "node")
	}
	return ""
}

// unwanted returns why the search has no fault of a type, although it has not asked the backend.
func (s *Space) unwanted(kind fault.Kind) string {
	switch t := types[kind]; {
	case len(s.Only) > 0 && kind != fault.Idle:
		return "not in --faults"
	case kind == fault.Idle:
	case t.optional != "":
		return t.optional
	case len(t.forms) == 0 && len(kind.Type().Draws) == 0:
		return "needs parameters that only you know; give the whole fault in --faults"
	}
	return ""
}

// speltOut reports whether Only names whole faults of the type, and not the type. Runs must not change their targets or parameters.
func (s Subject) speltOut(kind fault.Kind) bool {
	return len(s.Only) > 0 && !slices.Contains(s.Only, string(kind))
}

// Kinds returns the types of faults that the runs can have, sorted.
func (s *Space) Kinds() (kinds []fault.Kind) {
	for _, c := range s.clusters {
		kinds = fault.Union(kinds, slices.Collect(maps.Keys(c.forms)))
	}
	slices.Sort(kinds)
	return kinds
}

// Round returns after how many consecutive seeds each state and each type has been in a run.
func (s *Space) Round() int {
	c := s.clusters[0]
	return max(len(c.deck), len(c.round()), len(c.strikes))
}
