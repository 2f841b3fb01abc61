package swarm

import (
	"slices"
	"strings"

	"raftlab/chaos/internal/steps"
)

// This file finds the writes inside a transaction by their names, because they are not durable.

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
		case call.Durable || call.Message == "COMMIT" || call.Message == "ROLLBACK":
			return false
		}
	}
	return false
}

// changingVerbs are those of SQL and MongoDB.
var changingVerbs = strings.Fields("INSERT UPDATE DELETE REPLACE MERGE FINDANDMODIFY")

func changesRows(step steps.Listed) bool {
	return slices.ContainsFunc(commandsOf(step), func(command string) bool {
		verb, _, _ := strings.Cut(command, " ")
		return slices.Contains(changingVerbs, strings.ToUpper(verb))
	})
}
