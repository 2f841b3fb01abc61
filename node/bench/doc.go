// Raftbench compares raftd with etcd on one machine: the throughput of PUT and GET, and the CPU time of other operations. README.md has
// the results.
//
// The load generator, etcd and an HTTP handler that stores nothing are subcommands of its binary. Raftbench needs Linux, because it reads
// /proc.
//
// # Method
//
// Each store has three processes with its default settings; etcd's run its server package (etcd.go). Reads are linearizable.
//
//   - raftd and etcd-grpc: the store's Go client with its default settings (library.go). n connections are n goroutines that share one
//     client, which decides how many TCP connections it opens.
//   - raftd-http and etcd-http: hand-written HTTP/1.1 (client.go), with PUT and GET /{key}, or POST /v3/kv/put and /v3/kv/range.
//
// Keys have 12 bytes, and values are JSON strings of 256 bytes. All requests go to the leader, and watchers connect to all nodes.
//
// For PUT and GET, all 10,000 keys exist before the first measurement. Each connection sends one request at a time. The load generator
// (load.go) is a separate process on the same cores. It counts a request only if the reply is correct.
//
// The other rows (costs.go) divide the CPU time of all three nodes, in user space and in the kernel, by the number of operations. They use
// the Go clients, run on new clusters, and fail if a store has not done the work.
package main
