package application

import (
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/internal/sets"
)

// Damage is wrong data that has not ended its run. It concerns only requests that a fault has hit: all services worked again, and further
// requests were right. Package watch has the rules.
//
// A check with damage has failed. Unless it has also failed in another way, the record shows its first damage as its violation or trouble,
// with the Scope HitRequests.
type Damage struct {
	Check  string `json:"check"`
	Output string `json:"output"` // the lines of an invariant, or the detail of a trouble

	// Trial is the number of the fault at a step to which the requests belong. If it is zero, each fault between the two times may be to blame.
	Trial int           `json:"trial,omitempty"`
	From  time.Duration `json:"from_ns"`
	At    time.Duration `json:"at_ns"`
}

// Brief returns the beginning of the output in one line.
func (d Damage) Brief() string { return Invariant{Output: d.Output}.Brief() }

// Scope says which requests are wrong. It is empty if the lab cannot tell, as for an output without their ids.
type Scope string

const (
	HitRequests     Scope = "hit"     // see Damage
	EarlierRequests Scope = "earlier" // some completed before the fault
	LaterRequests   Scope = "later"   // some began after the recovery
	// UnknownRequests stands in for HitRequests if the run was interrupted before further requests could show that no more is wrong.
	UnknownRequests Scope = "unknown"
	// HiddenRequests stands in for HitRequests if the output has reached a limit of its command, behind which any request may be wrong.
	HiddenRequests Scope = "hidden"
)

// Remark ends the reason of a failure that goes beyond the requests which a fault has hit.
func (s Scope) Remark() string {
	switch s {
	case EarlierRequests:
		return "; some of these requests completed before the fault"
	case LaterRequests:
		return "; some of these requests began after the services had recovered"
	case HiddenRequests:
		return "; the command's output reached its limit, which may hide more requests; remove the limit"
	}
	return ""
}

// ScopeOf returns that of the failure of a check.
func (r *Record) ScopeOf(check string) Scope {
	for _, i := range r.Invariants {
		if i.Name == check {
			return i.Scope
		}
	}
	for _, t := range r.Troubles() {
		if t.Check() == check {
			return t.Scope
		}
	}
	return ""
}

// OnlyDamaged returns the failed checks that have nothing but damage.
func (r *Record) OnlyDamaged() []string {
	return sets.Filter(r.FailedChecks(), func(check string) bool { return r.ScopeOf(check) == HitRequests })
}

// DamageOf returns that of one check, in the order of its times.
func (r *Record) DamageOf(check string) []Damage {
	return sets.Filter(r.Damage, func(d Damage) bool { return d.Check == check })
}

// CausesOf returns the faults that may have done a damage.
func (r *Record) CausesOf(d Damage, faults []fault.Record) []fault.Record {
	return r.withoutMisses(sets.Filter(faults, func(f fault.Record) bool {
		if d.Trial > 0 {
			return f.Number == d.Trial
		}
		return f.Done() && d.From <= f.From && f.From <= d.At
	}))
}

// WithoutDamage returns a record that has only the failures at which the run has ended.
func (r *Record) WithoutDamage() *Record {
	rest := *r
	rest.Damage = nil

	rest.Invariants = slices.Clone(r.Invariants)
	for n, i := range rest.Invariants {
		if i.Scope == HitRequests {
			rest.Invariants[n].Output = ""
			rest.Invariants[n].Scope = ""
		}
	}

	rest.Recoveries = slices.Clone(r.Recoveries)
	for n, recovery := range rest.Recoveries {
		rest.Recoveries[n].Troubles = sets.Filter(recovery.Troubles, func(t Trouble) bool { return t.Scope != HitRequests })
	}
	return &rest
}

// FindsLosses reports whether a check is about work that is not done.
func (r *Record) FindsLosses(check string) bool {
	return check == WorkIsDone || slices.ContainsFunc(r.Invariants, func(i Invariant) bool { return i.Name == check && i.Eventually })
}
