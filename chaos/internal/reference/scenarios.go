package reference

import (
	"slices"
	"strings"

	"raftlab/chaos/internal/generate/scenarios"
)

const scenariosIntroduction = `# The scenarios of Raft

A scenario is a named schedule that aims at one situation in which implementations of Raft usually go wrong.
The [hunt of a cluster](../guides/clusters.md) begins with all that fit your store.

    raftlab list figure-8                                # explains one, and its plan
    raftlab run . figure-8 --backend virtual             # runs it
    raftlab hunt . --backend virtual --until list        # runs all that fit

A scenario passes only with evidence that its situation arose. For deposed-leader, the evidence names the leaders, their terms, and the read:

    verified: n2 (term 1) → n3 (2) → n1 (3); a client read at the deposed n2; reached in 2 of 2 tries; 6 faults in all

Without such evidence, the scenario is [not reached](#if-a-scenario-is-not-reached), and the result says why. A single run is then UNKNOWN.

- Most scenarios are [plans](schedules.md#plans). Plans and the scenarios of liveness need three or more nodes, and a [status](client.md#the-status) with the role and the term.
- Some scenarios have several plans. Such a scenario counts as reached if its first plan is, because the other plans are impossible in some correct stores.
- A scenario with † needs virtual time.

## The list

Each table has the scenarios of one subject. A *bare majority* is a quorum without a spare node, and the *shared node* is the one that
[two successive majorities share](schedules.md#leaders). The sources are the extended Raft paper and Ongaro's thesis, both on <https://raft.github.io>.
`

const scenariosLimits = `
In the first six scenarios of liveness, each implementation of Raft must keep serving clients, and a stall is a FAIL. In the others, plain Raft may stall, which is [only a warning](checks.md#what-a-store-must-survive) unless you promise more.
While the store stalls, the lab keeps the fault in force.

The command raftlab list scenarios also has longer schedules for single runs, such as kill-leader.

## If a scenario is not reached

Whether a situation arises depends on your store, and on who wins an election. A hunt says why it did not:

    missed  overwritten-change: not reached: n1 and n3 elected no leader

A few such scenarios do not prevent a PASS. A hunt is UNKNOWN if it has not reached most of those that it tried.

| scenario | what helps |
|---|---|
| those of snapshots, compaction-crash | Take a snapshot at least every 600 entries, or offer a [command](projects.md#commands) named snapshot. Keep at most 20 older entries in the log after a snapshot, and report the snapshot's index in the status |
| torn-tail | The store must call fsync for its log |
| figure-8-batches | The store and its client must take values of 8 KiB |
| voter-restart | With PreVote, a second candidate may never enter the same term. Report the vote in the status instead: the lab then checks at each restart that the node has kept it |
| split-vote, figure-8, reelected-leader | They depend on who wins an election. Try another seed |

## What a reached scenario can miss

The lab sees your store only from outside, so a scenario that is reached can still miss its bug:

- **figure-8.** The bug shows only if old entries reach a majority before an entry of the leader's new term. The old leader gets at most 13 writes, of 8 KiB each in figure-8-batches.
  If your leader sends all of them in one message with its new entry, a wrong commit rule does no harm. Test with a smaller batch.
- **late-requests.** A request can be overtaken only if the store has several connections to a peer.
- **late-replies.** A late reply has no effect if its receiver has already given up the call.
- **The scenarios of snapshots.** The lab infers that a snapshot was installed from a large message and from the index in the status. A large batch of entries can look the same.
- **dead-connection.** The evidence shows only that its faults took effect. The lab does not see whether the store had an idle connection.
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
