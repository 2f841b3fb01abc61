// Package rounds generates the short plans with which a hunt goes beyond its list. A round brings one node into a state, lets something
// happen under a fault, and then makes that node matter:
//
//	learner:b,serve:all,cut:b,add:b,serve:all,cut:leader,need:b
//
// Here a learner is cut off, is promoted without knowing it, and must then vote.
//
// A round has one value of each dimension, and each value has a few steps (values.go). Most bugs need two values at once, so a [Generator]
// covers them, as combinatorial testing does: first each value in a few short rounds, then each feasible pair, and then triples. A value counts only if the
// record shows that the conditions of its steps came true.
//
// A [Sweep] draws the rounds that aim at the disk. It learns the calls that the store makes in each phase (calls.go), and tries a kill,
// a power cut, an error and a hang at each before it repeats one (aim.go), as SQLite's tests and ALICE (Pillai et al., OSDI 2014) do.
// The rest of the plan shows the damage (phases.go):
//
//	cut:follower,fail:b@call-2,lose:all,calm:b,power:b,lose:all,calm:b
//
// Here an fsync of a follower fails. The follower must serve with one node, loses power, and must then serve with the other node.
//
// Package chain executes the plans, and the usual checks judge them. No value names a system or a bug.
//
// # The phases of the sweep
//
// The first run watches the calls of one node in each phase. There, the node
//
//   - appends a few writes, as the leader or as the only follower that the leader reaches;
//   - rotates its log: it stores more writes, until it makes a call that single writes do not make;
//   - takes part in an election;
//   - returns from a partition and catches up, or returns as a deposed leader and truncates its log;
//   - takes a snapshot, or installs that of the leader, also over conflicting entries;
//   - stores the removal or the demotion of another node;
//   - starts after a kill in an append, or after the fault of another phase.
//
// A call is identified by its name, the name of its file without numbers and random parts, and the call before it. A kill and a power cut
// come after the call. An error is EIO or ENOSPC, once, and a failed fsync drops a part of the dirty pages, as on Linux. Only an fsync
// hangs. The sweep obeys not-promised and --faults: without durability, a kill takes the place of each power cut.
package rounds
