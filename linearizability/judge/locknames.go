package judge

import (
	"strings"

	"raftlab/linearizability"
	"raftlab/linearizability/internal/jepsen"
)

// byLockName returns the operations on a mutex with one key for each value of the calls. It returns nil unless the history has a single
// mutex, each call has a value, and these values differ.
func byLockName(h jepsen.History, ops []linearizability.Operation) []linearizability.Operation {
	if len(ops) != h.Len()+1 || ops[len(ops)-1].Process >= 0 { // FromJepsen ends with one operation for each mutex, which frees it
		return nil
	}
	var named, freed []linearizability.Operation
	var values jepsen.Values
	seen := map[string]bool{}
	for _, c := range h.EachCall() {
		op, value := ops[len(named)], values.Of(c.Event)
		if value == nil {
			return nil
		}
		op.Key = strings.Clone(jepsen.Text(value))
		if named = append(named, op); !seen[op.Key] {
			seen[op.Key] = true
			free := ops[len(ops)-1]
			free.ID, free.Process, free.Key = free.ID+int64(len(freed)), free.Process-len(freed), op.Key
			freed = append(freed, free)
		}
	}
	if len(freed) < 2 {
		return nil
	}
	return append(named, freed...)
}
