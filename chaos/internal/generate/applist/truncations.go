package applist

import (
	"slices"

	"raftlab/chaos/internal/wire/protocol"
	"raftlab/chaos/internal/wire/steps"
)

// This file chooses the replies that a hunt cuts off. A client may take the first rows for all, or put the broken connection into its pool.

// cutsInRow meet the head, the rows and the end of a short reply.
const cutsInRow = 5

// classOfTruncation gives a link one for each request, at a read that returns data of a table or a key.
func classOfTruncation(p placed, ofLink class) (_ class, isOwn bool) {
	ofLink.Request = p.Request
	return ofLink, p.role == read && isFull(p.Listed) && slices.ContainsFunc(p.Commands, fetches)
}

func fetches(c protocol.Command) bool { return c.Action == protocol.Fetches && c.Subject != "" }

func truncationAt(step steps.Step) steps.Strike {
	strike := steps.NewStrike(step, steps.Truncate)
	strike.Times = cutsInRow
	return strike
}
