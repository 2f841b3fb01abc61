package judge

import (
	"cmp"
	"strings"

	"raftlab/linearizability/transactions"
)

// promise is the isolation level that a verdict is about. A history that breaks `needs` breaks the promise, and a history that keeps
// `enough` keeps it. The two are equal for the levels that package transactions decides.
type promise struct {
	name          string
	needs, enough transactions.Level
	durable       bool
}

// between are the levels of Elle that lie between two levels of package transactions; see `models` in src/elle/consistency_model.clj.
var between = map[string][2]transactions.Isolation{
	"monotonic-atomic-view":   {transactions.ReadCommitted, transactions.ConsistentView},
	"monotonic-view":          {transactions.ReadCommitted, transactions.ConsistentView},
	"cursor-stability":        {transactions.ReadCommitted, transactions.ConsistentView},
	"read-atomic":             {transactions.ReadCommitted, transactions.ConsistentView},
	"causal-cerone":           {transactions.ReadCommitted, transactions.ConsistentView},
	"monotonic-snapshot-read": {transactions.ReadCommitted, transactions.SnapshotIsolation},
	"prefix":                  {transactions.ReadCommitted, transactions.SnapshotIsolation},
	"forward-consistent-view": {transactions.ConsistentView, transactions.SnapshotIsolation},
	"update-serializable":     {transactions.ConsistentView, transactions.Serializable},
}

// promised returns what the options demand of transactions.
func promised(o Options) (promise, error) {
	if bounds, known := between[o.Level]; known {
		return promise{o.Level, transactions.Level{Isolation: bounds[0]}, transactions.Level{Isolation: bounds[1]}, o.Durable}, nil
	}
	level, err := transactions.ParseLevel(cmp.Or(o.Level, strictest))
	name := level.String()
	if level == (transactions.Level{Isolation: transactions.ConsistentView}) && strings.HasPrefix(strings.ToLower(o.Level), "parallel") {
		name = "parallel-snapshot-isolation" // the user need not know that the two are the same
	}
	return promise{name, level, level, o.Durable}, err
}

// demanded returns the levels whose violation is a FAIL. The second one forbids that an acknowledged write takes effect after a later one,
// or never.
func (p promise) demanded() []transactions.Level {
	if p.durable {
		return []transactions.Level{p.needs, {Isolation: transactions.ReadUncommitted, Order: transactions.RealTime}}
	}
	return []transactions.Level{p.needs}
}
