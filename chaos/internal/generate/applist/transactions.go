package applist

import (
	"raftlab/chaos/internal/wire/protocol"
	"raftlab/chaos/internal/wire/steps"
)

// This file finds the writes inside a transaction by their verbs, because they are not durable.

// leavesHalfDone reports whether a step confirms a write of a transaction, and another one follows before its end.
func leavesHalfDone(step steps.Listed, later []steps.Listed) bool {
	if !isFull(step) || !step.InTransaction || !changesRows(step) {
		return false
	}

	for _, call := range later {
		switch {
		case call.Sender != step.Receiver || call.Receiver != step.Sender || !call.InTransaction:
		case changesRows(call):
			return true
		case call.Durable || call.First().Action == protocol.Ends:
			return false
		}
	}
	return false
}

func changesRows(step steps.Listed) bool { return step.Does(protocol.Action.ChangesRows) }
