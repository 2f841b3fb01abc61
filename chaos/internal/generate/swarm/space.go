package swarm

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/applist"
	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/schedule"
	"raftlab/internal/backend/containers"
	"raftlab/internal/sets"
)

// Subject is what a search knows about the system under test.
type Subject struct {
	// Clusters lists the names of the nodes of each cluster that a run can have. The first one is the usual one.
	Clusters [][]string
	// Resizes is true if a schedule can set the number of nodes.
	Resizes bool
	// Spares limits the new nodes of one run. Zero means that only Possible decides.
	Spares int
	// Nameless is true if the names in Clusters are not those of the real nodes, which are not known before a run.
	Nameless   bool
	Services   []string // that are not nodes
	Leader     bool     // the system reports its leader
	NoFailover bool     // see harness.Pace
	Peeks      bool     // only the reads of their own copies after the last fault compare the replicas
	Commands   []string // see harness.Commands
	// Possible returns an error if the backend or the system does not support a fault.
	Possible func(fault.Fault) error
	// Only restricts the search to these types of faults, or to single faults such as "crash leader". Empty means all types.
	Only        []string
	NotPromised scope.Exceptions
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
	SmallBacklog  bool // runs must not have values of BacklogValueSize
	// JournalsNames is true if a power cut keeps names as ext4 does, unless its schedule asks for the disk of POSIX.
	JournalsNames      bool
	PromisesPosixDisks bool // a failure that needs the disk of POSIX is a finding
	// Application is nil for a cluster. It and the next two fields are those of applist.Subject.
	Application *application.Record
	Unseen      bool
	Scalings    map[string]containers.Scaling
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

// Space is the set of runs that fit a Subject.
type Space struct {
	Subject
	Gaps []scope.Gap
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
	// Failover is the time that the cluster typically needs to replace its leader, or zero if no run has measured it.
	Failover time.Duration
	// Age grows from 0 to 3 as a hunt gets long. Storms then last longer, and a cluster lives through more of them.
	Age int
	// Costly means that a run of storms has exceeded its share of the hunt.
	Costly bool
	// Swept means that the sweep of the disk calls has had its large share.
	Swept bool
	// NoElections means that chains have waited in vain for a new leader, as each round and each storm would.
	NoElections bool
	// ShowsSnapshots means that a status has reported a snapshot.
	ShowsSnapshots bool
	// NeedsJournal means that a run has failed only on the disk of POSIX, so that further ones would tell nothing new.
	NeedsJournal bool
	// Unproven has the types of faults at which random runs aim first.
	Unproven []fault.Kind

	// List has the runs of an application, and is nil for a cluster. The methods of Space are about the runs of a cluster.
	List *applist.List

	clusters []cluster
}

// usualLength is long enough for about ten faults, which outweigh the time for starting a cluster.
const usualLength = 18 * time.Second

// ErrNotPromised begins an error about Subject.NotPromised.
var ErrNotPromised = errors.New("--not-promised")

// New returns the runs that fit the subject. An error wraps scope.ErrNothing or ErrNotPromised, or else says what is wrong in Only.
func New(subject Subject) (*Space, error) {
	s := &Space{Subject: subject, Length: usualLength}
	if s.Application != nil {
		return s.withList()
	}

	s.NotPromised = s.NotPromised.OfCluster()
	if names := sets.Intersect(s.NotPromised, applist.OwnNames()); len(names) > 0 {
		return nil, fmt.Errorf("%w: %s applies only to applications; for a cluster, name a fault type", ErrNotPromised, names[0])
	}
	only, err := applist.ForCluster(s.Only)
	if err != nil {
		return nil, err
	}
	s.Only = only
	wanted, err := s.wanted()
	if err != nil {
		return nil, err
	}

	for _, nodes := range s.Clusters {
		c := newCluster(nodes, s.possibleTemplates(wanted, nodes))
		if len(c.states) > 0 {
			s.clusters = append(s.clusters, c)
		}
	}

	s.Gaps = s.clusterGaps(wanted)
	if len(s.clusters) == 0 {
		return nil, scope.Nothing(s.Gaps)
	}
	s.Gaps = append(s.Gaps, s.extremeGaps()...)
	return s, nil
}

// withList is New for an application.
func (s *Space) withList() (*Space, error) {
	list, err := applist.New(applist.Subject{
		Application: s.Application, Unseen: s.Unseen, Scalings: s.Scalings, Possible: s.Possible,
		Only: s.Only, NotPromised: s.NotPromised, Load: s.Load, Virtual: s.Virtual,
	})
	if err != nil {
		return nil, err
	}

	s.List = list
	s.Gaps = list.Gaps()
	return s, nil
}

// possibleTemplates returns those of the wanted templates that a run with these nodes can have.
func (s *Space) possibleTemplates(wanted map[fault.Kind][]fault.Fault, nodes []string) map[fault.Kind][]fault.Fault {
	possible := map[fault.Kind][]fault.Fault{}
	for _, kind := range fault.Kinds() {
		for _, f := range wanted[kind] {
			if s.refuses(f, nodes) == "" {
				possible[kind] = append(possible[kind], f)
			}
		}
	}
	return possible
}

// speltOut reports whether Only names whole faults of the type, and not the type. Runs must not change their targets or parameters.
func (s Subject) speltOut(kind fault.Kind) bool {
	return len(s.Only) > 0 && !slices.Contains(s.Only, string(kind))
}

// Kinds returns the types of faults that the runs can have, sorted.
func (s *Space) Kinds() (kinds []fault.Kind) {
	for _, c := range s.clusters {
		kinds = sets.Union(kinds, slices.Collect(maps.Keys(c.templates)))
	}
	slices.Sort(kinds)
	return kinds
}

// Round returns after how many consecutive seeds each state and each type has been in a timed run.
func (s *Space) Round() int {
	c := s.clusters[0]
	return max(len(c.states), len(c.strikes))
}
