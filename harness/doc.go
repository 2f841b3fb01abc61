// Package harness has what the adapter of a replicated system implements, so that the lab can run the system and record what its
// clients saw.
//
//	System    says how to start a node, when it is ready, and how clients reach it
//	Backend   starts the nodes as a Cluster, which injects faults (packages process, docker, compose, kubernetes, virtual)
//	RunDir    keeps the files of a run
//
// Begin with [System] and [Client], which are all that an adapter must implement. The other interfaces are optional. With an
// [Inspector], the lab knows the leader and compares the nodes. With a [Pacer], it need not measure how long an election takes.
// A store that speaks HTTP may need no adapter: see package systems/httpkv.
//
// The adapters for stores are in the folder systems, and what clients do is in package workload. docs/guides/go-tests.md shows how to test your own
// system in Go, and docs/reference/client.md in any other language.
//
// Package linearizability checks the recorded history. Package chaos chooses the faults and gives the verdict.
package harness
