package modelcheck

import (
	"errors"
	"fmt"
	"strings"

	"raftlab/raft"
)

// Bounds limits the states that a search explores. A complete search visits every state within the bounds.
type Bounds struct {
	Members    int // voters at the start
	Spares     int // nodes with an empty disk that a change may add
	Terms      int // number of new terms that elections may begin
	Commands   int
	Crashes    int
	Heartbeats int
	StepDowns  int // number of times that a leader steps down, because no majority answers it
	Reads      int
	Changes    int // number of changes of the members
	Transfers  int
	Restores   int // number of times that a node restarts on an older copy of its disk

	// SlowDisk is the maximum number of unfinished saves of each node. If SlowDisk is zero, each save finishes
	// immediately, unless the node crashes during the save.
	SlowDisk int
	// If PreVote is true, the search includes pre-vote messages. Otherwise, a node may start an election at any time, even
	// if the other nodes would refuse the pre-vote.
	PreVote bool

	AppendBytes int // bytes of entries in one append; zero means the default
	Depth       int // maximum number of actions in a schedule; zero means no limit
	States      int // the search ends after this number of states; zero means no limit

	faultyDisk func(raft.PersistentState) raft.PersistentState // for tests: damages the persistent state that a starting node reads
	trustCopy  bool                                            // for tests: a node on an older copy starts as a normal voter
	keepTerm   bool                                            // for tests: a node on an older copy starts in the term of the copy
}

const (
	membersMax = 6
	readsMax   = 2
)

type bound struct {
	name           string // name of the command-line flag
	value          *int
	least, largest int
}

func (b *Bounds) all() []bound {
	return []bound{
		{"members", &b.Members, 1, 5}, {"spares", &b.Spares, 0, max(membersMax-b.Members, 0)}, {"terms", &b.Terms, 1, 100},
		{"commands", &b.Commands, 0, 100}, {"crashes", &b.Crashes, 0, 100}, {"heartbeats", &b.Heartbeats, 0, 100},
		{"step-downs", &b.StepDowns, 0, 100}, {"reads", &b.Reads, 0, readsMax}, {"changes", &b.Changes, 0, 100},
		{"transfers", &b.Transfers, 0, 100}, {"restores", &b.Restores, 0, 2}, {"slow-disk", &b.SlowDisk, 0, 100}, {"append-bytes", &b.AppendBytes, 0, 1 << 30},
		{"depth", &b.Depth, 0, 1 << 15}, {"states", &b.States, 0, 1 << 31},
	}
}

// Validate returns an error that names every invalid bound.
func (b Bounds) Validate() error {
	var errs []error
	for _, x := range b.all() {
		if *x.value < x.least || *x.value > x.largest {
			errs = append(errs, fmt.Errorf("modelcheck: %s %d must be between %d and %d", x.name, *x.value, x.least, x.largest))
		}
	}
	return errors.Join(errs...)
}

// allows reports whether a node may enter the term. The cluster begins in term 1. A node on an older copy raises the term by a multiple of
// raft.ForgottenTermsMax, and as many elections may follow.
func (b Bounds) allows(term raft.Term) bool {
	return term%raft.ForgottenTermsMax <= raft.Term(b.Terms+1)
}

// String returns the bounds as command-line flags of TestTheBound.
func (b Bounds) String() string {
	var flags []string
	for _, x := range b.all() {
		if *x.value != 0 {
			flags = append(flags, fmt.Sprintf("-%s %d", x.name, *x.value))
		}
	}
	if b.PreVote {
		flags = append(flags, "-pre-vote")
	}
	return strings.Join(flags, " ")
}
