// Package founding decides how a node starts, so that clients never use two clusters. A node creates a cluster, joins one, returns to it,
// or replaces it after raftd restore or raftd recover.
//
// These are the states of a node:
//
//	searching    its data directory is empty: see Search
//	joining      it has no cluster yet, and runs when a leader adds it
//	returning    it is the only voter of a copied directory, and runs when all nodes in --join have answered, and none has joined later
//	replacing    it is restored or recovered, and runs after Patience, unless it meets another cluster
//	unconfirmed  it is on a copy, and until it has caught up, its vote counts only if all voters agree: see lineage.Store
//	running      it belongs to a cluster
//	excluded     a refusal has ended its service, also after a restart: see Excludes
//
// Replace decides whether a restored or recovered node may lead, and Receiver.Greet which nodes may connect. The next paragraphs are about
// Search. It decides whether a node without data founds a new cluster or joins one, and whether a node on a copied data directory may lead alone.
//
// A Search is a state machine without clock and network. raftd asks other nodes and passes their answers to it. The tests of this
// package run the same code in every order of answers, suspensions and restarts.
//
//	searching ── a node of a cluster answers ──────────────────────► Join
//	    │
//	    └─ all answer, and none belongs to a cluster ─► choosing ── all have chosen this process ──► Found
//
// Each process draws a number, and tells it to the others together with its choice: the number of the process with the lowest address
// that may found the cluster. Three rules prevent a second founder:
//   - A process founds a cluster only if all others have chosen its number. A restart changes the number, so old agreements are void.
//   - It must have reached every node that the others have found. So it also learns of a founder that only another node knows.
//   - A restarted process must reach every node that the process before it had found: one of them may still found a cluster with an agreement
//     of that process.
//
// A name in --join may lead to several nodes: a DNS name with several addresses, or a load balancer. Search therefore also counts the nodes;
// see enough.
//
// # Invariants
//
//  1. No two clusters serve clients at the same time. A leader serves if a majority follows it; two such leaders are two clusters, even
//     with one cluster id. Reads with consistency=stale need no leader, so a replacing node and an old node that is not excluded yet answer
//     them.
//  2. A node that the others have excluded, as an older copy or as part of a replaced cluster, serves no client, also after a restart.
//     raftd recover refuses its directory.
//  3. A healthy node is never excluded. A node is healthy if its cluster was not replaced, and its directory has every entry that the node
//     has stored and every start that it has announced.
//  4. A leader that serves has every write that its cluster has acknowledged.
//  5. Empty nodes that start together can always still get into one cluster.
//
// # Assumptions
//
// No node can ensure these. The search over returns has no event that breaks one. For each, a test lifts it and finds two clusters.
//
//   - Running nodes reach each other. Before a node is elected, each running node that it connects to has answered. A replacing node
//     reaches each running node that it asks. Within Patience, each old node that its data does not list connects to it, unless that node
//     is stopped.
//   - The first node of the new cluster answers. No old node is elected while this node is stopped or suspended, from its first start on.
//   - Only older clusters return. Once a replacing node has started, a node of another cluster starts only if its cluster was created
//     earlier, and its configuration has the address of the replacing node.
//   - A rollback has a witness. A volume that is rolled back keeps creation times, so its node notices nothing. This node takes no part in
//     Raft before a witness has answered: a node that has admitted a lost start, or a running leader to which it has acknowledged a lost
//     entry.
//
// # Empty nodes
//
// A node without data and without --join may have lost its volume. While its cluster has never had another member, it waits a second at
// each start, and stops if a node of another cluster connects to it as to a member. The searches do not have this rule; tests of real nodes
// do.
//
// Before a node agrees, it stores the addresses of the nodes that it has found in the file found-nodes of its data directory. If it
// restarts before it has a log, it must reach all of them again. If one of them no longer exists, the operator must empty the directory.
//
// Nodes that have no name in common cannot find each other, and start two clusters. The same is possible if --join lists several names,
// each name leads to several nodes, and --bootstrap-expect is missing: a node notices this only if different nodes answer during the first
// two seconds.
package founding
