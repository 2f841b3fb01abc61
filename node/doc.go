// Package node runs one member of a Raft cluster. The node replicates commands to all members, and every member executes them
// in the same order. The program supplies a StateMachine. Package storage supplies the data directory, and package transport
// connects the nodes. Begin with [Start], and with the Example, which runs three nodes.
//
// # What a node promises
//
// Propose returns a result only after a majority has stored the command durably and the leader has applied it. A
// node acknowledges a vote or an entry to other nodes only after writing it durably to its own disk. After ErrUnknown a command may
// still take effect. After any other error the command never takes effect.
//
// # Goroutines
//
// Package driver carries out the decisions of Raft without goroutines and clocks, and describes the path of a proposal. A Node runs one
// driver.Driver with real time and real disks, and has three main goroutines:
//
//   - Node.run owns the Driver, and passes it the inputs in the Inbox and the ticks of the clock.
//   - Node.write owns the log. One fsync makes all waiting writes durable.
//   - Node.apply owns the state machine. A slow command delays neither heartbeats nor elections.
//
// Other goroutines write and send snapshots, remove old log files, and watch the free disk space. The transport has its own goroutines.
//
// # Where to start reading
//
// interfaces.go has the interfaces that a program can implement, config.go has the options of a Node, and errors.go its errors. The
// subjects of the other files:
//
//	node.go, log_goroutine.go, apply_goroutine.go    the three goroutines; mailbox.go connects them
//	log_housekeeping.go                              beginning and removing log files after a batch is acknowledged
//	propose.go, forward.go                           requests at the leader, and from a follower to the leader
//	caller.go                                        requests whose caller no longer waits
//	snapshot_manager.go, snapshot_check.go           writing, sending, receiving and checking snapshots; backups
//	disk_space.go                                    disk space that a node reserves to recover from a full disk
//	oldcopy.go, predecessor.go                       refusing an older copy of a data directory, and a cluster that was replaced
//	status.go, events.go                             what a Node reports to its callers
//
// # The log and the directory of raftd
//
// Each snapshot writes all data, so raftd lets its log grow as large as the data before the next one. But the log is also in memory, where
// it may use about 3 % of the limit, and at most 1 GiB or an eighth of the disk. With more data than that, the bytes that the disk writes
// for each written byte grow in proportion to the data.
//
// A running node locks its directory, so a second process is refused even if the file "lock" was deleted. Other machines that share the
// directory over NFS notice only the lock of this file. The node therefore makes the file again within a second.
package node
