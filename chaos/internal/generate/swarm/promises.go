package swarm

import (
	"slices"
	"strings"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/applist"
	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/internal/record/promise"
)

// Availability is the promise that a majority of the nodes serves clients in time. It excludes no fault.
const Availability = promise.Availability

const majorityRestarts = promise.MajorityRestarts

var restarts = promise.IsRestart

// ParseExceptions parses words that are separated by commas. The list "none" is for replacing a default.
func ParseExceptions(list string) (e scope.Exceptions, err error) {
	if list == "" || list == "none" {
		return nil, nil
	}
	for word := range strings.SplitSeq(list, ",") {
		word = strings.TrimSpace(word)
		err = promise.Check(word, applist.OwnNames()...)
		if err != nil {
			return nil, err
		}
		e = append(e, word)
	}
	return e, nil
}

// PromiseOf returns the promise that only some systems make, and that the faults of a finding rely on, or an empty string.
func PromiseOf(faults []fault.Fault, nodes int) string {
	for _, p := range promise.All {
		needs := func(part fault.Fault) bool { return p.Covers(part, nodes) }
		if !p.Extra && !p.ByName && p.Name != promise.Restarts && p.Name != majorityRestarts && slices.ContainsFunc(faults, needs) {
			return p.Name
		}
	}
	return ""
}
