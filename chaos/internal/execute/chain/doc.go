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
package chain
