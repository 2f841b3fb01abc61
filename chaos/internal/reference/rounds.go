package reference

import (
	"strings"

	"raftlab/chaos/internal/chain"
	"raftlab/chaos/internal/rounds"
)

const roundsIntroduction = `# Generated rounds

Beside its [scenarios](scenarios.md), the hunt of a cluster generates short rounds. A round brings one node into a state, lets something happen
under a fault, and then makes that node matter. It ends with a heal, the [rule of progress](../background/liveness.md), and reads.

    at 100ms chain all plan=learner:b,serve:all,cut:b,add:b,serve:leader,cut:leader,need:b for 100ms
    end 1s

Here a learner is cut off, is promoted without knowing it, and must then vote. Each round is one line of a [schedule](schedules.md).
A failed one shrinks to its fewest steps. You can edit it, and run it with raftlab run --schedule FILE --system FOLDER.

Rounds need three to five nodes, and a [status](client.md) with the role and the term. They have only the faults that the store promises to survive,
and only the commands that it offers: snapshot, transfer, add, remove, member and learner. A new node needs a spare one.

## What a hunt covers

A round has one value of each dimension. The hunt first tries the values one by one in short rounds: the leader must serve without the node,
the node without the leader, and the node must lead after a snapshot. Each command also waits at a leader without a majority, and reaches the node
inside a snapshot. The hunt goes on with each feasible pair of values, and then prefers new triples.

Beside the pairs, it tries each fault at each disk call of a vote, a truncation, and of taking and installing a snapshot. It learns these calls from
the store. If a moment has more than 16, the others are left to chance.

A pair counts only if the conditions of its steps came true in a run that was judged. Most conditions need the indexes in the status.
The hunt gives a pair up after three tries.

The summary says how many pairs were reached, and hunt.json names them. Shards divide the pairs, and the next hunt with the same --out goes on with the rest.
It repeats the short rounds in between, because the store may have changed.

Rounds begin after twelve scenarios, and get a quarter of the time until the list ends. After it, they get four fifths, or half if the system has
several workloads. Random runs get the rest; in virtual time with one workload, they wait for the end of the short rounds.
A hunt with --until list has no rounds.

X is the node of the round. Large values have 8 KiB, so that a snapshot exceeds a socket buffer. A long backlog has 67 writes in place of 13.
Only a hunt without partitions has the values disk error and disk delay.
`

const stepsIntroduction = `
## Steps

A step is WORD:NODE. If its condition does not come true, the round goes on, but is *not reached*. A stall ends the round.
WORD may also be a [type of fault](faults.md), as in disk-full:leader or delay:all+delay=80ms; add, remove and transfer are the commands below.
Each fault needs its evidence. A round is also not reached if all faults of one type met no message or disk call.
A node is *healthy* if it runs, and has no cut and no hung disk; a link does not heal it.
The lab demands progress only from nodes that are a majority of each configuration that may be in force.
`

const momentsIntroduction = `
A command or a link goes to the leader, or to the node after an @, as in remove:c@a. If a fault may block the command, the next steps do not wait for it.
If the leader chooses its successor itself, as in raftd, only transfer:follower is possible.

A fault can wait for a moment, as in kill:b@vote-2. At the disk, kill and power count each write, fsync and rename, and follow the call.
The fault fail counts writes and fsyncs, and hang only fsyncs. For the moment receive, use kill, power, pause or cut.
`

func roundsPage() string {
	var page strings.Builder
	page.WriteString(notice + roundsIntroduction + head("dimension", "value", "steps"))
	for _, d := range rounds.Dimensions {
		name := d.Name
		for _, v := range d.Values {
			steps := v.Steps
			if steps != "" {
				steps = code(steps)
			}
			page.WriteString(row(name, v.Name, steps))
			name = ""
		}
	}

	page.WriteString(stepsIntroduction + wordTable(chain.Steps) + head("node", "meaning"))
	for _, m := range chain.Targets {
		page.WriteString(row(code(string(m.Word)), m.Text))
	}
	page.WriteString(momentsIntroduction + wordTable(chain.Moments))
	return page.String()
}
