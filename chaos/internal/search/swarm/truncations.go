package swarm

import (
	"slices"
	"strings"

	"raftlab/chaos/internal/steps"
)

// This file chooses the replies that a hunt cuts off. A client may take the first rows for all, or put the broken connection into its pool.

// cutsInRow meet the head, the rows and the end of a short reply.
const cutsInRow = 5

// classOfTruncation gives a link one for each request, at a read that returns data of a table or a key.
func classOfTruncation(p placed, ofLink class) (_ class, isOwn bool) {
	ofLink.Request = p.Request
	return ofLink, p.role == read && isFull(p.Listed) && slices.ContainsFunc(commandsOf(p.Listed), fetches)
}

func fetches(command string) bool {
	verb, _, hasSubject := strings.Cut(command, " ")
	return hasSubject && (verb == "SELECT" || verb == "SMEMBERS" || strings.Contains(verb, "GET") || strings.Contains(verb, "RANGE"))
}

func truncationAt(step steps.Step) steps.Strike {
	strike := steps.NewStrike(step, steps.Truncate)
	strike.Times = cutsInRow
	return strike
}
