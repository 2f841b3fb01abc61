package reference

import (
	"slices"
	"strings"

	"raftlab/chaos/internal/chain"
	"raftlab/chaos/internal/scenarios"
)

const scenariosIntroduction = `# The scenarios of Raft

    raftlab list figure-8                                # explains one
    raftlab run figure-8 --system . --backend virtual    # runs it
    raftlab hunt . --backend virtual --until list        # runs all that fit

The [hunt of a cluster](../guides/clusters.md) begins with these scenarios. A scenario counts only with evidence that its situation arose,
such as the leaders and their terms. Otherwise it is *not reached*, and the result says why. A single run is then UNKNOWN.

A scenario with a plan, or of liveness, needs three or more nodes, and a [status](client.md) with the role and the term.
If it has several plans, only the first must be reached, because not each store can follow the others.
The sources are the extended Raft paper and Ongaro's thesis, both on <https://raft.github.io>.
`

const chainsIntroduction = `
Each Raft must serve in the first six scenarios of liveness. The lab keeps their faults in force while the store stalls.
The evidence of dead-connection is that of its faults: the lab does not see whether the store had an idle connection.

The command raftlab list scenarios describes the rest of the list: longer schedules for single runs, whose faults a hunt draws at random.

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

## Write your own plan

    at 1s chain all plan=write+pile,elected,commit+back,write rounds=3 for 100ms

In a [schedule](schedules.md), the fault chain lets one leader follow the other. Each has a bare majority, which shares one node with the
majority before it; in a cluster of four, two. No other node can hide what this **shared node** forgets. All nodes catch up after each round.
The fault lasts until its last round has ended.

The lab reads no message, and does not choose the leader.
In virtual time, it delays what nodes send over TCP, in the order of each connection, and over UDP.
If the nodes use both, it takes the datagrams for gossip: a cut holds them, but none counts as a late message or a vote.
A power cut of a node resets its connections to the nodes that are cut off. Elsewhere the lab uses network partitions.
It also directs the clients: they read the latest writes at each leader that serves, and at the deposed one.

The waits follow the measured time of an election. If a connected majority stalls, the chain keeps it alone until it recovers, or until
the [rule of progress](../background/liveness.md) can decide. Learners belong to no majority.
After a round, a removed node is added again. With removed=replaced, a spare node takes its place, or the cluster stays smaller if none is left.
A hunt sets this if the store does not promise leave.

A plan has one item for each leader, and may have [steps](rounds.md#steps) too. The first leader is the node that leads already. Its item begins with one of these words:
`

func scenariosPage() string {
	all := scenarios.All()
	slices.SortStableFunc(all, func(a, b scenarios.Scenario) int { return strings.Compare(a.Subject, b.Subject) })

	var page strings.Builder
	page.WriteString(notice + scenariosIntroduction + head("subject", "scenario", "what happens", "source", "in containers", "plan"))
	for _, s := range all {
		var plans []string
		for _, plan := range s.Plans() {
			plans = append(plans, code(plan))
		}
		page.WriteString(row(s.Subject, code(s.Name), s.Does, s.Source, inContainers(s.OnlyVirtual()), strings.Join(plans, ", then ")))
	}

	page.WriteString(chainsIntroduction + wordTable(chain.Lengths))
	page.WriteString("\nThese words may follow, each after a plus sign:\n" + wordTable(chain.Additions))
	return page.String()
}

func wordTable(words []chain.Meaning) string {
	table := head("word", "meaning", "in containers")
	for _, m := range words {
		table += row(code(string(m.Word)), m.Text, inContainers(m.Needs&chain.Messages != 0))
	}
	return table
}

func inContainers(onlyVirtual bool) string {
	if onlyVirtual {
		return "no"
	}
	return "yes"
}
