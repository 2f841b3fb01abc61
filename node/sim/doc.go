// Package sim serves the lab and raftd. Users begin at package node or node/client.
//
// It is a deterministic simulation of a whole cluster in one goroutine. The Raft core, driver.Driver, the log, the snapshots and the
// state machine are the code that runs in production. The clock, the network, the disks and the clients are simulated.
//
//	result, err := sim.Run(17, sim.Options{}) // result.Failure is nil if no check has failed
//
// A seed draws a [Plan], which has the sizes, the delays and the faults of a run. The run has two phases. In the first, faults happen,
// and every safety property must hold. In the second, the faults end and a majority is healed; the other nodes are stopped, or receive
// no messages, or have disks that hang. Within 30 s of virtual time, the healed nodes must elect a leader, commit entries and reach
// the same state.
//
// # Parts
//
// Start at world.go, which builds the parts and has the event loop. Each part is a type in the file of its name, and the comment of
// the type says which state it may change. A part calls only parts that stand before it in this list, or a hook that world.go has set:
//
//	clock          virtual time, the phase, and the queue of events
//	recorder       the trace, the marks and the first violation; story.go and picture.go show them
//	model          a second, simpler implementation of the store
//	ledger         every applied entry, checked against the model; a replica is a real store that reports to it
//	network        the links: latency, loss and partitions
//	node           one machine with its disk and its raftd process; a diskAudit knows what that disk must contain
//	cluster        the list of nodes
//	membership     all configurations, and which disks and members the cluster can do without
//	monitor        checks a node after each of its events
//	transport      carries messages between nodes; streams carries snapshots
//	server         passes requests to a node; keepers proposes the commands that expire keys
//	operator       adds and removes members
//	workload       the clients, with the generator of their calls and the history; a watcher follows a watch
//	nemesis        injects the plan's faults, after its helpers processFaults, diskFaults and toppler
//	liveness       runs the second phase
//
// Most parts have an env, with the plan, the clock and the recorder. So any of them can schedule an event, and can report: fail ends
// the run with a violation (anomalies.go names them all), tell adds a sentence to the trace, and mark notes a rare event that
// some seed must reach ([AllMarks]).
//
// # Invariants
//
// The same plan gives the same events in the same order on every machine, and therefore the same trace hash. All time comes from the
// clock, all randomness comes from dice, and nothing depends on the order of a map. A trace or a picture changes no event.
//
// The code of a node takes no virtual time. A power failure in the middle of that code is a panic, which the event loop catches.
//
// A node has a slot, which is its position in the cluster and never changes; an id, which changes with its disk; and a life, which
// counts its starts. In the code, m is a node, x is the call of a client, and f is a fault.
package sim
