package records

import (
	"raftlab/internal/history/models"
	"raftlab/linearizability"
)

// LogOrder checks the log positions in a history, unless its model allows the stale reads that these would show.
func LogOrder(model string, ops []linearizability.Operation, logs []linearizability.Log) linearizability.LogOrderReport {
	if model != models.EventualRegisters {
		return linearizability.CheckLogOrder(ops, logs)
	}
	const why = "not checked: the model allows stale reads"
	return linearizability.LogOrderReport{Verdict: linearizability.Undecided, RepliesOnly: linearizability.Undecided, Nothing: true,
		Message: why, RepliesOnlyMessage: why}
}
