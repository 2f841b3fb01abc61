package inferred

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability"
)

// ErrNoWrite means that the store has not failed over, whatever its logs say.
var ErrNoWrite = errors.New("no write succeeded")

// Failover is a change of the leader that the writes of the clients confirm.
type Failover struct {
	monitoring.Election
	Took time.Duration // from the fault until the first write under the new leader had succeeded
}

// FailoverDuring returns the first failover during a fault at the leader.
func FailoverDuring(f fault.Record, elections []monitoring.Election, ops []linearizability.Operation) (Failover, error) {
	if !f.HitLeader {
		return Failover{}, errors.New("no leader was isolated")
	}

	var successor monitoring.Election
	first := slices.IndexFunc(elections, func(e monitoring.Election) bool { return f.From < e.At && e.At < f.To && e.Node != f.Leader })
	if first >= 0 {
		successor = elections[first]
	}

	after := max(f.Began(), successor.At)
	write := slices.IndexFunc(ops, func(op linearizability.Operation) bool {
		return op.Outcome == linearizability.OK && op.Kind != linearizability.Get && after < op.Call && op.Return < f.To
	})
	switch {
	case write < 0:
		return Failover{}, fmt.Errorf("%w while %s was isolated", ErrNoWrite, f.Leader)
	case first < 0:
		return Failover{}, fmt.Errorf("writes succeeded while %s was isolated, but the lab saw no successor", f.Leader)
	}
	return Failover{Election: successor, Took: ops[write].Return - f.From}, nil
}
