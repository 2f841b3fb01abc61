package workload

import (
	"errors"

	"raftlab/linearizability"
)

// mixedRoles is the workload mixed, whose clients play the roles of an application of raftd. The seed of a run draws these, so the command raftlab
// replaces New; see package internal/harness/mixed. The roles have further operations, which are too slow or too rare to succeed during
// each fault.
var mixedRoles = Workload{
	Name:      "mixed",
	About:     "a drawn application of raftd: shared Go clients, large values, cancelled calls, listings, watches, locks and stalled callers",
	Functions: []linearizability.Kind{linearizability.Get, linearizability.Put},
	Reads:     []linearizability.Kind{linearizability.Get},
	Checkers:  checkersOf("mixed"),
	New: func(Config) (Generator, error) {
		return nil, errors.New("it needs raftd in virtual time; use raftlab run --backend virtual")
	},
}
