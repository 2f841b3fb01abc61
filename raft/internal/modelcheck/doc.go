// Package modelcheck explores every schedule of the real raft.Raft within bounds: all orders of deliveries, losses,
// duplicates, timeouts, crashes and changes of the members. In each state, the search checks the properties in Figure 3
// of the Raft paper, the invariants of package raft, and linearizability. After a violation, the search prints a
// shortest path to it, as a script for raft/testdata. README.md shows how to run it, and what it leaves out.
//
// A sent message may arrive at any later time, any number of times, or never. A crash during a disk write can leave any prefix of the write
// on disk. With -restores, a node restarts on a copy of its disk from the start of the cluster; messages from before the restart arrive
// until the receiver gets a message of the restarted node. The search has no clock, because Raft's safety does not depend on time.
//
// Beside Figure 3 (package rafttest) and the invariants, at which package raft panics, these must hold in every state:
//   - Each state machine gets every committed entry once and in order.
//   - A read index is not below any index that was committed when the read began.
//   - Each node can restart from its disk.
//
// The search recognizes a state by its 64-bit hash. Among ten million states, the probability that two different states have the same hash
// is about 3 in a million.
//
// These reductions keep the number of states small, and lose no schedule:
//   - Raft is deterministic, so the effect of each event on each state of a node is computed only once.
//   - Time is not part of the state: Raft.Normalize lets every election timeout expire at any moment. A real follower
//     refuses to vote if it has recently heard from a leader, so the search also checks some schedules that cannot occur.
//   - A state has the set of all messages sent so far, and each can arrive again. Messages that can no longer change
//     their receiver, such as a reply for an old term, are removed.
//   - A delivery that changes no node happens at once. It only adds messages, which the network may still lose.
//   - A crashed node restarts at once, because a node that stays down is like one that sends and receives nothing.
//   - States that differ only by a renaming of the initial voters are explored once.
//
// TestSearchWithReductionsReachesTheSameStates explores small bounds with and without removed messages, immediate
// deliveries and symmetry. These three make the number of states 3 to 50 times smaller.
//
//	bounds.go      the limits of a search
//	action.go      the actions, and the candidates for the next action
//	member.go      one node with its disk, and the effect of an action on it
//	cluster.go     all members, the messages in flight, and the leaders and commits so far
//	intern.go      tables that store each distinct node, message and history once
//	search.go      the search: breadth first, depth first, or random walks
//	script.go      the path to a violation, as a test script
package modelcheck
