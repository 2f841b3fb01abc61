// Package liveness defines the lab's liveness requirement, the rule of progress: while a majority of the voters is up and connected for
// longer than a time limit (the bound), it has a leader, acknowledges writes, answers reads, and each connected member advances. A
// violation is a [Stall], and its [Symptom] says what was missing. This package has the types and thresholds that the run and the checks
// share; start with liveness.go.
//
// Package pending tracks what a cluster has yet to do. Package duty says when the rule applies, package progress checks it, and package
// diagnosis explains a Stall. A plan is a scripted sequence of faults from package chain, and a storm is a burst of random faults in a
// plan.
//
// harness/docs/reference/checks.md has the bounds and the promises.
//
// # When the rule applies
//
//   - Under the lines of a schedule, it applies during the whole run. The run delays heals and new faults during a stall, except faults
//     that last less than a second or wait for an event.
//   - Under a plan, it applies while the plan waits for the store: at the actions serve, need and calm, at each election, and after each
//     round. In between, the lab itself holds back clients and messages.
//   - Under a storm, it applies only afterwards. A stall during the storm is a warning.
//
// The first fault waits until each node has the leader's term, and has a log entry or a vote. If the cluster takes longer than its bound
// to form, the fault begins anyway, with a warning.
//
// # What counts as a stall
//
// Only time in which clients tried counts. If they sent only reads, a write might have ended the stall, so the run is UNKNOWN.
//
// A follower that was away may stand still for as long again, up to 144 s, because its leader may back off between attempts to connect.
// If it is still stuck when the run ends, the check "converged" fails in place of "availability".
//
// In virtual time, messages count as time (work.go). During a stall, 2,000 messages on one link are one second, or more under a high
// load.
//
// A stall must not raise its own time limit. So only the first plain failover can raise the limit for electing a leader, and the run is
// UNKNOWN if it exceeds the default. In a plain failover, the leader is killed, paused or isolated, and a majority is undisturbed.
//
// After a disk error, some stores stop their Raft but keep the process alive. The lab restarts such a node, as an operator would, if it
// has no status, is not ready, or has a new role that is not one of Raft's. A stuck node whose status looks normal fails the run.
//
// # The audit
//
// A store can serve clients after a fault and still be damaged. The audit looks for such damage when the cluster has recovered, and
// before a closing restart could repair it. It needs a status.
//
//   - After a membership change, it asks the leader and its followers who votes.
//   - An interrupted command can leave a flag behind that blocks all later ones. So the audit lets a leader that has failed to hand over
//     do so again, and asks the nodes for snapshots. A new snapshot would hide a damaged log, so before a restart it asks only the node
//     with the oldest snapshot, and those whose last one failed.
//   - It compares each node with itself before the fault, and with its peers (normal.go, leak.go). Raft forbids no such difference, so
//     these are warnings.
//
// # Measured elections
//
// Unless the store declares its election, the lab measures it. A failover after SIGTERM or a removal counts only if it takes more than 2 s.
// In a run without a failover, one election of up to 30 s after a restart of the majority is UNKNOWN.
//
// # Functions that die
//
// The rule accepts any write and any read, at any node. So the lab also follows each function, such as cas, at each node. One that has
// worked must not fail each time while no fault is in force: at all nodes for longer than --served-within, or at one node for longer than a
// follower may be stuck. If a function fails after the last heal, the clients go on until it works or its bound has passed.
//
// Followers may refuse what only leaders have served. A function that often fails anyway, such as a contended transaction, needs so many
// failures in a row that chance cannot explain them.
//
// # What the rule does not demand
//
//   - While a fault takes a voter away, a node with "ready":false in its status counts for no majority. If no connected voter is ready, the
//     lab still demands progress.
//   - A node that does not answer status makes the run UNKNOWN, unless a client hung at that node.
//   - If a random fault hits during the change between two voters and one, a correct store can stop for good. The stall is a warning, and
//     the run is UNKNOWN unless the cluster recovers.
//
// # Who must advance
//
// Package roster says who votes. A learner counts for no majority, but must advance. So must a new node, which the lab keeps until it has
// caught up or --converge-within has passed. Nothing is required of a node that is no member.
//
// # Other warnings
//
// Raft forbids no election storm, needless election, slow write, uncompacted log or leaked file, so these are warnings.
//
// A command, such as transfer, that has failed each time is only a warning, because the client may send it wrongly. For a store that
// declares an autopilot, a leader that takes its lead back is at most a warning, and so is a stall that lasts until an absent voter
// returns.
package liveness
