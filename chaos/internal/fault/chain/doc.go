// Package chain steers a Raft cluster into the situations in which its bugs show. A [Chain] executes a [Plan] in one or more rounds. After
// each round, it heals all faults, and requires all nodes to make progress. This plan is Figure 8 of the Raft paper:
//
//	write+pile,elected,commit+back,write
//
// The first leader is isolated, and still takes writes. The second is isolated before its first message. The first returns, and is the
// leader until it commits something. The fourth must have what was committed.
//
// A plan has three kinds of items, whose words are all in words.go:
//
//   - A reign, as above, is the life of one leader with a bare majority. That majority shares as few nodes as possible with the one before
//     it. All of Raft's safety rests on these shared nodes, and no other node can hide what they forget or wrongly accept.
//   - A [Step], or action, does one thing to one node, as in cut:b,compact:leader,need:b. The leader at the start of the round is a, and
//     its followers are b to e. A cut isolates a node. A fault can wait for a moment, such as a disk call: kill:b@vote-2.
//   - A storm is a sequence of steps with times, as in mute:b+at=300ms+for=1s,transfer:b+at=320ms. They wait for nothing, so they overlap.
//     Hunts draw them as random faults.
//
// # Terms
//
//   - A bare majority is a quorum with no node to spare, so every one of its nodes must take part in each commit.
//   - A reign begins with its length, which says when its leader is isolated. The words after it are its additions.
//   - An errand asks one client for one operation at one node.
//   - An exchange delivers the messages that wait at the gate within a majority. Two exchanges are one round trip.
//   - A [Span] is a period in which the chain leaves the cluster alone and requires progress.
//   - A node's standing says whether it is a voter, a learner or no member. It is in doubt while the outcome of a membership change is
//     unknown, and settled once a later commit has decided that.
//   - A store is cautious if a new leader refuses membership changes for a while.
//
// # Invariants
//
// The chain reads no messages and chooses no leader. It asks the nodes for their role and term, and decides who can hear whom. In real time,
// a partition drops packets. In virtual time, a gate holds the messages back instead, so that the chain can deliver them singly, or late.
//
// It decides only when and where. Package fault gets an [Order] for each fault, and injects, heals and verifies it.
//
// It gives no verdict. Its [Record] tells the checks who was the leader, who was connected, and whether the plan's situation arose. If that
// did not, the round is inconclusive, which the code calls a miss. Progress is required only of a healthy majority, and a stall ends the round.
//
// A seed reproduces a run in virtual time, so the order of requests, sleeps and random draws is part of the behavior. All of it happens in
// one goroutine, except where a comment says otherwise.
//
// # Where to start
//
// Read [Chain.Run], and then assemble in config.go, which builds these parts. Each has a file, and uses only parts that are built before it:
//
//	journal        the Record so far, the position in the plan, and the reasons to stop
//	view           the nodes, the last known leader, and the node behind each letter
//	clients        the clients of the run, and their writes
//	gate           the messages that are held back; lateMessages picks some of them to arrive late
//	faults         the faults in force
//	network        the cuts, and the links that are open
//	members        who votes, and the membership changes whose outcome is in doubt
//	observer       the last status of each node
//
// Procedures combine these, and have little or no state: pace (time limits), processes (who is running), injector (words that begin or end
// faults), progress (waits for service), commands, settler and resizer (membership changes), and snapshots. On top, steps, reigns and storm
// execute the three kinds of items, each in the files that begin with its name.
//
// A part's struct lists its own state first, and then the parts that it uses. A part may write to its own fields, the journal and the view.
// It may read the other parts, but changes them only through their methods.
//
// # A line or a step
//
// Most faults give the same verdict as a line of a schedule, and as a step that is followed by serve:all. A test requires that each
// exception is named here:
//
//   - `one-way:leader+direction=in`, and each other cut, deaf or mute in virtual time. The line drops packets, including the
//     acknowledgements of TCP, so a leader that cannot receive soon cannot send either. The step holds messages back, so the leader's
//     heartbeats go on, and a missing CheckQuorum shows.
//   - `bridge:follower`, `ring:all`, and faults that make nodes or links very slow. A plan requires progress only after their heal.
//   - `client-cut:leader` and `reset:leader`. If the fault keeps the nodes from serving, the round is inconclusive, and the run is UNKNOWN.
//   - `truncate:leader` and `old-copy:leader`. A plan sends few writes, so the fault may find too little data. The run is then UNKNOWN.
//   - `add:b` and `remove:b` send a single command. They are not the fault types with the same names.
//
// If the only fault in force is a line that leaves the leader its majority, and the nodes still begin more than --terms-max new terms, the
// run fails even without a stall. During a step, such elections fail the run only together with a stall.
package chain
