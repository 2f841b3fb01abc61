package reference

import (
	"slices"
	"strings"

	"raftlab/chaos/internal/scenarios"
)

const scenariosIntroduction = `# The scenarios of Raft

    raftlab list figure-8                                # explains one, and its plan
    raftlab run . figure-8 --backend virtual             # runs it
    raftlab hunt . --backend virtual --until list        # runs all that fit

The [hunt of a cluster](../guides/clusters.md) begins with these scenarios. A scenario counts only with evidence that its situation arose,
such as the leaders and their terms. Otherwise it is *not reached*, and the result says why. A single run is then UNKNOWN.

A scenario with a [plan](schedules.md#plans), or of liveness, needs three or more nodes, and a [status](client.md) with the role and the term.
If it has several plans, only the first must be reached, because not each store can follow the others.
A scenario with † needs virtual time. The sources are the extended Raft paper and Ongaro's thesis, both on <https://raft.github.io>.
`

const scenariosLimits = `
Each Raft must serve in the first six scenarios of liveness. The lab keeps their faults in force while the store stalls.
The evidence of dead-connection is that of its faults: the lab does not see whether the store had an idle connection.

The command raftlab list scenarios describes longer schedules for single runs.

## If a scenario is not reached

A hunt is UNKNOWN if it has not reached most of the scenarios that it tried.

| scenario | what helps |
|---|---|
| snapshots, compaction-crash | Take a snapshot at least every 600 entries, or offer a command named snapshot. Keep at most 20 entries behind it, and report its index in the status |
| torn-tail | The store must call fsync for its log |
| figure-8-batches | The store and its client must take values of 8 KiB |
| voter-restart | Pre-vote can keep a second candidate out of a term. Report the vote in the status: the lab then checks it at each restart |
| split-vote, figure-8, reelected-leader | They depend on who wins an election. Try another seed |

A scenario that is reached can still miss its bug. In figure-8, the old leader gets at most 13 writes, which have 8 KiB each in figure-8-batches.
If it sends all of them in one message with an entry of its new term, a wrong commit does no harm. Test with a smaller batch.
A late request is overtaken only in a store with several connections to a peer, and a late reply does nothing if its receiver has given up the call.
The lab infers that a snapshot was installed from a large message and from the index in the status, so a batch of entries can deceive it.
`

func scenariosPage() string {
	all := scenarios.All()
	slices.SortStableFunc(all, func(a, b scenarios.Scenario) int { return strings.Compare(a.Subject, b.Subject) })

	var page strings.Builder
	page.WriteString(notice + scenariosIntroduction)
	for i, s := range all {
		if i == 0 || s.Subject != all[i-1].Subject {
			page.WriteString(head(s.Subject, "what happens", "source"))
		}
		page.WriteString(row(marked(s.Name, s.OnlyVirtual()), s.Does, s.Source))
	}
	return page.String() + scenariosLimits
}
