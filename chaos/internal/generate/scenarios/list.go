package scenarios

import (
	"slices"

	"raftlab/chaos/schedule"
)

// The sources are "In Search of an Understandable Consensus Algorithm (Extended Version)" by Ongaro and Ousterhout, and Ongaro's thesis
// "Consensus: Bridging Theory and Practice".
const (
	paper  = "Raft paper, "
	thesis = "Raft thesis, "
)

var (
	// A pile must be longer than the batch in which a leader sends its entries.
	manyClients = schedule.Load{Clients: 18}
	// This pile is longer than the writes before a snapshot on request.
	longPile = schedule.Load{Clients: 40}
	// Some stores limit a batch by its bytes, such as raftd to 64 KiB for the first one.
	largePile = schedule.Load{Clients: 18, ValueSize: 8 << 10}
	// Writes must be on their way, and later ones must not replace them before a read.
	manyWrites = schedule.Load{Clients: 18, Keys: 48, Rate: 200, Calm: 20}
	// A write must have several sectors to be torn.
	largeValues = schedule.Load{ValueSize: 600}
	// A snapshot must be larger than a request without entries.
	largeState = schedule.Load{ValueSize: 100}
)

// list begins with the simple and cheap scenarios, so that a frequent bug gets the simplest example.
var list = slices.Concat(classic, minorityFails, rarer, partialFailures, timed(), tours)

// classic aims at the most frequent violations of safety.
var classic = []Scenario{
	{Name: "power-outage", Subject: "storage", Source: thesis + "§3.8",
		Does: "all nodes lose power at once while clients write",
		load: manyWrites, lines: `
			at 400ms power-cut all names=journal for 200ms
			at 1200ms power-cut all older=kept for 200ms
			end 2s`},
	{Name: "full-restart", Subject: "storage", Source: thesis + "§3.8",
		Does: "all nodes are killed at once while clients write",
		load: manyWrites, lines: `
			at 400ms crash all for 200ms
			at 1200ms crash all for 200ms
			end 2s`},

	{Name: "deposed-leader", Subject: "reads", Source: paper + "§8",
		Does: "clients read from an isolated leader after its successor has acknowledged a write",
		plan: "write,write+read,write", rounds: 2},
	{Name: "new-leader-read", Subject: "reads", Source: thesis + "§6.4",
		Does: "clients read from a new leader before its first commit, while its follower is far behind",
		plan: "serve,serve+read,write", rounds: 2, needs: firstMessage},
	{Name: "paused-leader", Subject: "reads", Source: thesis + "§6.4.1",
		Does: "a paused leader resumes with reads pending, after its successor has acknowledged a write",
		plan: "write+pause,write+read", rounds: 2},

	{Name: "reused-index", Subject: "replication", Source: paper + "§5.3, Figure 7",
		Does: "clients wait on entries at an isolated leader while its successors reuse the same indexes",
		plan: "serve+pile,write,write,write", rounds: 3},
	{Name: "long-old-log", Subject: "elections", Source: paper + "§5.4.1",
		Does: "a former leader with a long but outdated log can reach only the voter that has the newer entries",
		plan: "write+pile,write,write", rounds: 2, load: manyClients},
	{Name: "figure-8", Subject: "replication", Source: paper + "§5.4.2, Figure 8",
		Does: "a leader returns and replicates entries from its old term; then a node with a newer entry can win the election",
		plan: "elected+pile,elected+pile,commit+back,write", rounds: 3, load: manyClients},
	{Name: "voter-restart", Subject: "elections", Source: paper + "§5.2, Figure 2",
		Does: "a node restarts after voting, and another candidate requests its vote in the same term",
		plan: "elected+kill,elected+pile+restart,write+rival", rounds: 6,
		// The voter has not restarted, but has heard from its leader.
		sequels: []string{"write+kill,probe+pile,write+rival"}},
	{Name: "late-votes", Subject: "elections", Source: paper + "§5.1, §5.2",
		Does: "votes reach their candidate after another node has become the leader of a later term",
		plan: "elected,vote,write,write", rounds: 4},
	{Name: "late-requests", Subject: "replication", Source: paper + "§5.3, Figure 2",
		Does: "an AppendEntries request arrives after newer ones, at the only follower that has them",
		plan: "write+late-request,write+late-request,write", rounds: 2},
	{Name: "late-replies", Subject: "replication", Source: thesis + "§6.4",
		Does: "replies reach a deposed leader after its successor has acknowledged a write, and clients read from it",
		plan: "write+late-reply,write+late-reply,write+read", rounds: 2},

	{Name: "power-loss", Subject: "storage", Source: thesis + "§3.8",
		Does: "the only node in both of two quorums loses power while appending entries",
		plan: "write+power,write+power,write", rounds: 2},
	{Name: "leader-power-loss", Subject: "storage", Source: thesis + "§10.2.1",
		Does: "a leader loses power while counting its own copy toward a commit, and is then the only node in both quorums",
		plan: "write+self+power,write", rounds: 2},
	{Name: "torn-tail", Subject: "storage", Source: thesis + "§3.8",
		Does: "a power cut tears a write on the node that two quorums share, which then appends more entries and restarts again",
		plan: "write+tear+stay,write+restart,write", rounds: 5, load: largeValues},
	{Name: "compaction-crash", Subject: "storage", Source: thesis + "§5.1",
		Does: "the node that two quorums share is killed after each rename in a compaction, such as between snapshot and log",
		plan: "write+rename,write", rounds: 8},

	{Name: "overlapping-changes", Subject: "membership", Source: thesis + "§4.1",
		Does: "an isolated leader is asked for a second membership change before the first is committed",
		plan: "write+remove-two,write", rounds: 2},
	{Name: "early-change", Subject: "membership", Source: "Ongaro, \"bug in single-server membership changes\", raft-dev, 2015",
		Does: "a new leader is asked for a membership change before its first commit, while the former leader has another change pending; harmful only with four nodes",
		plan: "elected+remove,write+remove-early+narrow", rounds: 3},
	{Name: "overwritten-change", Subject: "membership", Source: thesis + "§4.1",
		Does: "an uncommitted membership change is overwritten, and its node is part of the next quorums",
		plan: "write+remove,write,write,write+remove,write", rounds: 1},
	{Name: "change-restart", Subject: "membership", Source: thesis + "§4.1",
		Does: "the node that two quorums share restarts after a membership change, and then hears from the removed node",
		plan: "write+shrink+remove+restart,write", rounds: 1,
		// Only the snapshot has the change.
		sequels: []string{"snapshot+shrink+remove+restart,write"}},
}

var rarer = []Scenario{
	{Name: "voter-power-loss", Subject: "elections", Source: thesis + "§3.8",
		Does: "a node loses power after voting, and then hears from the previous term's leader",
		plan: "elected,elected+pile+power,write,write", rounds: 3, needs: firstMessage,
		// The term is durable, but the vote may not be.
		sequels: []string{"elected+kill,elected+pile+power,write+rival"}},
	{Name: "split-vote", Subject: "elections", Source: paper + "§5.2",
		Does: "two candidates in the same term receive each other's vote requests at the same time",
		plan: "elected,write+split,write", rounds: 3},
	{Name: "reelected-leader", Subject: "replication", Source: paper + "§5.1",
		Does: "replies from a leader's earlier term reach it after its re-election",
		plan: "write+stale-reply+pile,elected,commit+back,write", rounds: 2, load: manyClients,
		// The replies are for entries that the leader has lost in the meantime.
		sequels: []string{"elected+pile,elected,probe+back+stale-reply,commit,commit,elected+pile,write"}},
	{Name: "truncation-restart", Subject: "storage", Source: paper + "§5.3",
		Does: "a former leader replaces its conflicting entries, restarts, and is then needed for the next quorum",
		plan: "write+pile,write,write+restart,write", rounds: 2},
	{Name: "late-snapshot", Subject: "snapshots", Source: paper + "§7, Figure 13",
		Does: "a snapshot reaches a follower after newer entries, or in the next term",
		plan: "snapshot,write+late-snapshot,write", rounds: 1, load: largeState},
	{Name: "interrupted-snapshot", Subject: "snapshots", Source: paper + "§7, Figure 13",
		Does: "a follower is killed while installing a snapshot, and is then needed for the next quorum",
		plan: "snapshot,elected+interrupt+stay,write+restart,write", rounds: 1, load: largeState},
	{Name: "snapshot-positions", Subject: "snapshots", Source: paper + "§7, Figure 13",
		Does: "a bare majority needs a node whose log ends before the leader's snapshot, at its own snapshot, or in a conflict just after that",
		plan: "cut:b,compact:leader,far-behind:b,cut:leader,need:b", rounds: 1, load: longPile,
		sequels: []string{
			"compact:b,compacted:b,cut:a,pile:a,write:leader,need:a",
			"compact:a,compacted:a,cut:a,pile:a,write:leader,need:a",
		}},
	{Name: "snapshot-conflict", Subject: "snapshots", Source: paper + "§7, Figure 13",
		Does: "a snapshot reaches a former leader whose log is longer and conflicts with it",
		plan: "fill:b,cut:a,pile:a,compact:leader,longer:a,need:a", rounds: 1, load: longPile},
	{Name: "churn-under-faults", Subject: "membership", Source: thesis + "§4.1, §4.2.2",
		Does: "a follower is removed behind a network partition; then the leader is asked to remove a dead node, and is killed too",
		plan: "cut:b,write:leader,remove:b,serve:all,restart:leader,serve:all", rounds: 1, mixed: true,
		sequels: []string{"kill:b,write:leader,remove:b,kill:leader"}},
	{Name: "figure-8-batches", Subject: "replication", Source: paper + "§5.4.2, Figure 8",
		Does: "like figure-8, but with entries so large that the old ones may arrive without the leader's no-op",
		plan: "elected+pile,elected+pile,commit+back,write", rounds: 2, load: largePile, needs: largeEntries},

	{Name: "leader-chain", Subject: "elections", Source: paper + "§5.4",
		Does: "leaders change as fast as elections allow, each with a bare majority",
		plan: "write+pile,elected,write+kill,write,write", rounds: 1, mixed: true},
	{Name: "short-terms", Subject: "replication", Source: paper + "§5.3, Figure 7",
		Does: "each leader is isolated after a few messages, so the logs diverge across many terms",
		plan: "append,append,append+restart,append,commit,append,append+restart,write", rounds: 2},
	{Name: "isolated-node", Subject: "elections", Source: paper + "§5.2",
		Does: "the leader is isolated until the others can elect a new one; without a status, random nodes are isolated",
		load: schedule.Load{Clients: 20, Keys: 4, Rate: 100, AtLeader: 8}, lines: `
			at 400ms partition leader for 2s
			at 3s partition leader for 2s
			end 6s`},
	{Name: "lossy-restarts", Subject: "network", Source: paper + "§5.5",
		Does: "all links lose a quarter of their packets, while nodes restart in quick succession",
		lines: `
			at 100ms loss all loss=25% for 7s
			at 500ms crash one for 100ms
			at 1400ms crash one for 100ms
			at 2300ms crash one for 100ms
			at 3200ms crash one for 100ms
			at 4100ms crash one for 100ms
			at 5000ms crash one for 100ms
			at 5900ms crash one for 100ms
			end 8s`},
}
