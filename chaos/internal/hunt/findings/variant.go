package findings

import (
	"cmp"
	"slices"

	"raftlab/chaos/internal/hunt/failure"
	"raftlab/internal/sets"
)

// Variant is a failed run as the caller keeps it. Its traits may change between two calls of a Set.
type Variant interface {
	comparable
	Traits() Traits
}

// Traits are all that the grouping knows about a variant.
type Traits struct {
	Conditions
	Status Status

	Excused bool // it has a long wait for which the system may not be to blame
	Inexact bool // it comes from real time, although the hunt is in virtual time, whose runs repeat exactly
	Shrunk  bool // shrinking has shown that it needs its faults
	Harsh   bool // it has a fault that only some systems promise to survive
	Storm   bool // its run has one
	Crowded bool // its storms are not shrunk, so they have most of their faults by chance

	Round    []string // the faults and commands of its failed round
	Symptoms []string // of its run
	Causes   []string // the names of its likely causes, the likeliest first
}

// Status says how sure a hunt is that the system is to blame. A larger one is surer.
type Status int

const (
	Dismissed  Status = iota // a long wait on an overloaded machine that has not come again
	Open                     // any other long wait that has not come again so far
	Persistent               // a long wait that has come again, but with an excuse
	Repeated                 // a long wait that has come again
	Proven                   // by the record of its run
)

// Conditions are what a run had when it failed.
type Conditions struct {
	Faults   []string // their types
	Settings []string
	Workload string // empty for the usual one
}

// OfMajority follows the type of a fault that has stopped a majority of the nodes.
const OfMajority = " of a majority"

// Within reports whether a run with the other conditions has all of these.
func (c Conditions) Within(other Conditions) bool {
	lacksFault := func(name string) bool {
		return !slices.Contains(other.Faults, name) && !slices.Contains(other.Faults, name+OfMajority)
	}
	lacksSetting := func(setting string) bool { return !slices.Contains(other.Settings, setting) }

	// Faults that break the usual workload probably break the others too. A bug in another workload may need one of its functions.
	fitsWorkload := c.Workload == "" || c.Workload == other.Workload

	return fitsWorkload && !slices.ContainsFunc(c.Faults, lacksFault) && !slices.ContainsFunc(c.Settings, lacksSetting)
}

// standsFor reports whether the other variant of the same finding tells nothing new.
func (t Traits) standsFor(other Traits) bool {
	lessExact := t.Inexact && !other.Inexact
	harsher := t.Harsh && !other.Harsh

	return t.decides(other) && t.Within(other.Conditions) && t.explainsStorm(other) && t.hasRoleOf(other) && !lessExact && !harsher
}

// hasRoleOf is false if the other variant has its wrong answer at a node in another role, and no likely cause in common.
func (t Traits) hasRoleOf(other Traits) bool {
	isOtherRole := func(name string) bool {
		return failure.Parse(name).Widened().String() != name && !slices.Contains(t.Symptoms, name)
	}
	return !slices.ContainsFunc(other.Symptoms, isOtherRole) || t.hasCauseOf(other) || len(t.Faults) == 0
}

// explainsStorm is true unless one of two variants has a storm, and may have another bug than the other. A crowded storm has the faults
// of nearly any bug, so these tell nothing until it is shrunk.
func (t Traits) explainsStorm(other Traits) bool {
	switch {
	case len(t.Faults) == 0, !t.Storm && !other.Storm:
		return true
	case other.Crowded:
		return t.hasCauseOf(other)
	}
	return !t.Crowded && len(sets.Intersect(t.Round, other.Round)) == len(t.Round)
}

func (t Traits) hasCauseOf(other Traits) bool {
	return len(other.Causes) > 0 && slices.Contains(t.Causes, other.Causes[0])
}

// hasSameBug reports whether a variant stands for one with another symptom. A cause that is only one of several candidates proves nothing.
func (t Traits) hasSameBug(other Traits) bool {
	hasSameCause := len(t.Causes) == 1 && slices.Equal(t.Causes, other.Causes)
	return hasSameCause && t.Status >= Repeated && t.standsFor(other)
}

// hasSameDamage reports whether a variant with a lost write stands for one in which only the replicas differ. It is chance whether a client
// reads the damaged key.
func (t Traits) hasSameDamage(other Traits) bool {
	differsToo := len(sets.Intersect(t.Symptoms, replicaChecks)) > 0
	return differsToo && t.hasCauseOf(other) && t.standsFor(other)
}

// decides reports whether the other variant cannot change the verdict any more. Until then, each long wait needs repetitions of its own.
func (t Traits) decides(other Traits) bool {
	switch t.Status {
	case Proven, Repeated:
		return other.Status <= t.Status
	case Persistent:
		return other.Status <= Persistent && other.Excused
	case Dismissed:
		return other.Status == Dismissed
	}
	return false
}

// compare is negative if a is the better example.
func compare(a, b Traits) int {
	prefer := func(inA, inB bool) int {
		switch {
		case inA == inB:
			return 0
		case inA:
			return -1
		}
		return 1
	}

	return cmp.Or(
		cmp.Compare(b.Status, a.Status),
		prefer(!a.Inexact, !b.Inexact),
		prefer(!a.Harsh, !b.Harsh),
		prefer(!a.Crowded, !b.Crowded),
		prefer(a.Shrunk, b.Shrunk),
		prefer(a.Shrunk && len(a.Faults) < len(b.Faults), b.Shrunk && len(b.Faults) < len(a.Faults)),
	)
}
