// Package chain lets one short-lived leader follow the other. Each has a bare majority, which shares as few nodes as possible with the
// majority before it: one in a cluster of three or five, and two in a cluster of four. All of Raft's safety rests on this shared node, and
// no other node can hide what it forgets or wrongly accepts.
//
// A [Plan] has one item for each leader. This is Figure 8 of the Raft paper:
//
//	write+pile,elected,commit+back,write
//
// The first leader is cut off, and still takes writes. The second is cut off before its first message. The first returns, and leads until
// it commits something. The fourth must have what was committed.
//
// The package reads no message, and chooses no leader. It asks the nodes for their role and term, and decides which of them can hear
// each other. A bare majority needs the vote of each of its nodes, so the logs determine who wins. In virtual time, a gate delays
// what nodes send, in the order of each connection. On other backends, partitions separate the majorities, and the words that need
// single messages are not possible.
//
// An item can also be a single [Step], as in cut:b,compact:leader,need:b. Package rounds generates such plans. Each item has a condition,
// and each round ends with a heal, after which all nodes must make progress.
//
// A storm is a row of steps with times, as in mute:b+at=300ms+for=1s,transfer:b+at=320ms. They wait for nothing, so they overlap.
// Package swarm draws them. The step calm then shows what they have damaged.
//
// The package only decides when and where. It gives an [Order] for each fault to package fault, which injects, heals and proves it.
//
// The package judges nothing: the usual checks do. Its [Record] says who led, who was connected, and whether the situation of the plan arose.
//
// # Cuts
//
// In real time, a cut drops packets. In virtual time, the gate holds the messages back instead, so that it can deliver them singly, or
// late. It holds both TCP and UDP. If the nodes use both, the words that delay single messages, such as late-reply, act only on those over
// TCP. A power cut of a node resets its connections to the nodes that are cut off. The record of a fault says which mechanism it has used.
//
// The step link connects a node that is cut off with one other node only, so that node is still not healthy. While the outcome of a
// membership change is unknown, a chain demands progress only if the healthy nodes are a majority of both the old and the new
// configuration.
//
// In the number of faults that the output reports, a step that kills or pauses is one fault for each node that it hits.
//
// # Rounds
//
// A round is inconclusive if a condition such as far-behind is not met, or if one of its types of faults has affected no message or disk
// call. A round of timed actions counts if one of its faults is verified. Progress is required only of a healthy majority, whose nodes are
// running, connected and without a hung disk. A stall ends the round.
//
// If a word such as pause is both an action and a type of fault, the action wins. A command with a named receiver, such as remove:c@a,
// does not wait for a reply that a fault may block.
//
// # Moments
//
// The number after the moments vote, snapshot and catch-up selects a disk call, and the step decides which calls are numbered. For kill and
// power, these are the writes, fsyncs and renames, and the fault comes just after the call. For fail, they are the writes and fsyncs, and
// for hang only the fsyncs. The number after the moment receive selects an amount of received data, for kill, power, pause or cut.
//
// At the moments call and rare, the calls that create, link, remove, truncate or allocate a file are numbered too. The moment rare begins
// with the first call that the node does not make for each ordinary write, such as the creation of a log file. Outside of a storm, the
// steps before the fault decide what the node does while the fault waits:
//
//	kill:b,fail:b@call-2               it starts, because it is down
//	cut:b,write:leader,fail:b@call-2   it is healed and catches up, because it is cut off or paused
//	cut:a,fail:b@call-2                it takes part in an election, because the leader is cut off
//	fail:b@call-2                      it stores four writes
//	fail:b@rare-2                      it stores 24 writes, or 240 if the store shows no snapshots
//	fill:b,fail:b@rare-2               it takes a snapshot
//
// A power cut at these two moments keeps some of the sectors that the node has not fsynced. In a storm, the seed chooses whether it does.
// The step fail returns an error that fits the call:
//
//	write, fallocate              EIO, or ENOSPC if the call needs a new block; a write of several pages can also be short
//	create, mkdir, link, rename   ENOSPC
//	fsync, truncate, unlink       EIO
//
// # A line or a step
//
// Most faults give the same verdict as a line of a schedule, and as a step that is followed by serve:all. A test demands that each
// exception is named here:
//
//   - `one-way:leader+direction=in`, and each other cut, deaf or mute in virtual time. The line drops packets, including the
//     acknowledgements of TCP, so a leader that cannot receive soon cannot send either. The step holds messages back, so the leader's
//     heartbeats go on, and a missing CheckQuorum shows.
//   - `bridge:follower`, `ring:all`, and faults that make nodes or links very slow. A plan demands progress only after their heal.
//   - `client-cut:leader` and `reset:leader`. If the fault keeps the nodes from serving, the round is inconclusive, and the run is UNKNOWN.
//   - `truncate:leader` and `old-copy:leader`. A plan sends few writes, so the fault may meet too little data. The run is then UNKNOWN.
//   - `add:b` and `remove:b` send a single command. They are not the types of faults with the same names.
//
// If the only fault in force is a line that leaves the leader its majority, and the nodes still begin more than --terms-max new terms, the
// run fails even without a stall. During a step, such elections fail the run only together with a stall.
//
// # Parameters
//
// Clients send only the operations that the plan needs. With the parameter clients=mixed, a third of the clients keeps sending its usual
// operations during the whole plan.
//
// After a round, the lab adds each removed node again. With the parameter removed=replaced, a spare node takes the place of the removed
// node. If no spare node is left, the cluster stays smaller.
//
// # The line needs
//
// The schedule of a finding can also count a round that comes only as far as the failed one did. Its line needs chain 1 ++- crash is about
// the first fault of the schedule. Each sign stands for one item that the plan must execute. With +, the condition of the item must come
// true, and with - it need not. The types of faults after the signs, here crash, must be verified.
//
// # Limits of storms
//
//   - The lab leaves an action out if its node is dead, or already has a fault that cannot be combined with the action. It also leaves out
//     a command that would remove or demote the last voter.
//   - Only in a storm, cut:b@c cuts just the link between these two nodes, and so do deaf and mute.
//   - In virtual time, clock-skew:b+by=-90s sets the wall clock of any program back, and other actions may pause or kill the node meanwhile.
//   - Types of faults that wait for the cluster, such as rolling and bit-flip, cannot be part of a storm.
//   - Of the moments, a storm can have only @call and @rare, as in fail:b@call-3+at=1s.
//   - In real time, the lab can need seconds to inject or heal a fault. The clock of the storm stops meanwhile.
package chain
