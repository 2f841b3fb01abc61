package anomaly

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/record/liveness"
	"raftlab/chaos/internal/record/logs"
)

// This file extracts what distinguishes one stall from another: the role of the stuck node, and the errors that the store logged.

// errorsMax limits the errors of one stall.
const errorsMax = 8

// NoStatus is the state of a node that does not answer.
const NoStatus = "no status"

// Identify returns the stall with its fields State, Error and Errors. A node that has ended by itself is not stuck, so its log does not count.
func Identify(run Run, s liveness.Stall, exits []logs.Exit) liveness.Stall {
	stuck := s.Connected
	if s.Symptom == liveness.StuckFollower {
		stuck = []string{s.Follower}
	}

	s.State = cmp.Or(s.CommandName(), run.stateOf(stuck, s))

	run.Logs = maps.Clone(run.Logs)
	for _, exit := range exits {
		if exit.At < s.To {
			delete(run.Logs, exit.Node)
		}
	}

	for _, e := range run.errorsAround(s, stuck) {
		if s.Error == "" && !e.survived {
			s.Error = e.words
		}
		if len(s.Errors) < errorsMax || e.words == s.Error {
			s.Errors = append(s.Errors, e.words)
		}
	}
	return s
}

// stateOf returns the role of the stuck nodes during a stall. It takes each node's most frequent role, and prefers leader to candidate,
// and candidate to follower.
func (r Run) stateOf(nodes []string, s liveness.Stall) string {
	rank := func(role string) int {
		return slices.IndexFunc([]string{NoStatus, "follower", "candidate", leaderRole}, func(word string) bool { return strings.Contains(role, word) })
	}

	var roles []string
	for _, node := range nodes {
		roles = append(roles, r.usualRole(node, s))
	}
	if len(roles) == 0 {
		return NoStatus
	}
	return slices.MaxFunc(roles, func(a, b string) int { return cmp.Or(rank(a)-rank(b), strings.Compare(a, b)) })
}

// usualRole returns the role that a node reported most often during a stall.
func (r Run) usualRole(node string, s liveness.Stall) string {
	counts := map[string]int{}
	usual := NoStatus
	for _, sample := range r.Samples[node] {
		if sample.At < s.From || sample.At > s.To {
			continue
		}

		role := NoStatus
		if sample.Status != nil {
			role = cmp.Or(logs.Shape(sample.Status.Role), NoStatus)
		}
		counts[role]++
		if counts[role] > counts[usual] {
			usual = role
		}
	}
	return usual
}

// loggedError is one kind of error line around a stall.
type loggedError struct {
	words    string
	ofStuck  bool
	survived bool // a node that had logged it went on working, or the log has no times
	count    int
	first    time.Duration
}

// errorsAround returns the errors that no fault explains, the most telling first. Those of a stuck node count from its last progress on,
// and those of the other connected nodes only during the stall.
func (r Run) errorsAround(s liveness.Stall, stuck []string) (all []loggedError) {
	positions := map[string]int{}
	survived := map[string]bool{}

	for _, node := range slices.Sorted(maps.Keys(r.Logs)) {
		isStuck := slices.Contains(stuck, node)
		since := s.From - StallEdge
		if isStuck {
			since = min(since, r.lastProgress(node, s)-StallEdge)
		}

		for _, line := range r.Logs[node] {
			words := logs.ErrorIn(node, line)
			isUntimed := line.At == 0
			if words == "" || line.At > s.To {
				continue
			}

			isEarlier := line.At < since
			survived[words] = survived[words] || isUntimed || isEarlier && r.advancesAfter(node, line.At)
			if isEarlier && !isUntimed || !isStuck && !slices.Contains(s.Connected, node) {
				continue
			}

			if _, known := positions[words]; !known {
				positions[words] = len(all)
				all = append(all, loggedError{words: words, first: line.At})
			}
			e := &all[positions[words]]
			e.count++
			e.ofStuck = e.ofStuck || isStuck
		}
	}

	for i, e := range all {
		all[i].survived = survived[e.words] && (e.count < RepeatedMin || e.first == 0)
	}
	slices.SortStableFunc(all, func(a, b loggedError) int {
		return cmp.Or(logs.FalseFirst(b.ofStuck, a.ofStuck), logs.FalseFirst(b.count >= RepeatedMin, a.count >= RepeatedMin), cmp.Compare(a.first, b.first))
	})
	return all
}

// advancesAfter reports whether the process that ran on a node at a time has applied entries later. Without an applied index in its status,
// it is enough that the process still ran.
func (r Run) advancesAfter(node string, at time.Duration) bool {
	var applied uint64
	for _, sample := range r.Samples[node] {
		switch {
		case sample.At <= at:
		case sample.Status == nil || sample.Status.Applied < applied: // it may have been restarted
			return false
		case applied > 0 && sample.Status.Applied > applied:
			return true
		default:
			applied = sample.Status.Applied
		}
	}
	return applied == 0
}

// lastProgress returns when a stuck follower last raised its applied index, or else when the cluster last acknowledged a write.
func (r Run) lastProgress(node string, s liveness.Stall) (at time.Duration) {
	middle := (s.From + s.To) / 2
	if s.Symptom != liveness.StuckFollower {
		for _, op := range r.Operations {
			if succeeded(op) && liveness.IsWrite(&op) && op.Return < middle {
				at = max(at, op.Return)
			}
		}
		return at
	}

	var applied uint64
	for _, sample := range r.Samples[node] {
		if sample.Status != nil && sample.At < middle && sample.Status.Applied != applied {
			applied = sample.Status.Applied
			at = sample.At
		}
	}
	return at
}

const (
	// RepeatedMin is how often a node must log a line during a stall for the diagnosis to quote it.
	RepeatedMin = 3
	// StallEdge is the time at each end of a stall in which a status may still, or already, show a cluster that works.
	StallEdge = time.Second
)
