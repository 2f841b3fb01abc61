// Package sim serves the lab and raftd. Users begin at package node or node/client.
//
// It runs a whole cluster in one goroutine. The Raft core, driver.Driver, the log, the snapshots and the state machine
// are the same code that runs in production. The clock, the network, the disks and the clients are simulated. The same seed
// gives the same events in the same order on every machine, and therefore the same trace hash.
//
// A run of the simulator has two phases. In the first phase, faults happen, and every safety property must hold. In the
// second phase, the faults end. A majority is healed; the other nodes are stopped, or receive no messages, or have
// disks that hang. Within 30 s of virtual time, the healed nodes must elect a leader, commit entries and reach the same
// state.
//
//	plan.go, swarm.go     what happens in a run, and how a seed chooses it
//	world.go              the event loop
//	node.go, lifecycle.go one node, and how it starts and crashes
//	disk.go, network.go   the disks and the network; snapshots.go transfers snapshots
//	client.go             clients that read and write keys
//	operator.go           the operator, which adds and removes members
//	fault*.go             all fault types, and what each fault does
//	check*.go             the checks; AllMarks in plan.go lists rare events that must occur in some run
//	shrink.go             finds a smaller plan that fails for the same reason
//	picture.go            draws a diagram of the end of a run
package sim
