// Package driver carries out the decisions of package raft, which decides what to store, send and apply, but does no I/O.
//
// This package has no goroutines, locks or clocks. Its owner calls it from one goroutine, and tells it when time has passed. It has two
// owners: package node runs it with real time and real disks, and the simulator in node/sim runs the same code in virtual time. A
// program that embeds a node needs only package node.
//
// # Three parts
//
// Each part can have a goroutine of its own, so that a slow disk or a slow state machine delays no heartbeat:
//
//   - A Driver owns the raft.Raft. It takes its inputs from an Inbox.
//   - A Writer owns the log. It takes its work from a Queue, and one fsync makes all of it durable.
//   - An Applier owns the state machine. It executes each Work, and answers the callers.
//
// # The path of a proposal
//
//  1. Driver.Propose gets the command. Commands that arrive while the disk is busy share one log append.
//  2. Driver.processReady queues the entry for the disk, and sends it to the followers in parallel.
//  3. Each follower writes and syncs the entry. Driver.saved then sends the reply to the leader.
//  4. Raft commits the entry when a majority has stored it. Driver.apply passes the entry and the proposer's callback to the Applier.
//  5. The Applier executes the command, and answers the proposer with the result.
//
// # Where to start reading
//
// Start with processReady in driver.go. The subjects of the files:
//
//	inbox.go, propose.go, driver.go, writer.go, applier.go    the path of a proposal, in this order
//	snapshot.go                                               when a snapshot is taken, and which log entries are deleted then
//	snapshot_transfer.go                                      snapshots for other members
//	members.go                                                learners, new addresses, transfers of leadership
//	format_level.go                                           clusters with nodes of different releases
//	state_compare.go                                          finding nodes with different data
//	oldcopy.go                                                a node on an older copy of its data directory
//	interfaces.go, errors.go, status.go                       what the owner supplies, and what it gets back
package driver
