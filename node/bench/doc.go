// Raftbench compares the speed of raftd with etcd, over HTTP and gRPC, and with an HTTP handler that stores nothing. All
// systems run on the same machine. See README.md.
//
// The load generator, etcd and the HTTP handler are subcommands of its binary. Raftbench needs Linux, because it reads /proc.
//
// # Method
//
//   - raftd: three processes with default flags; PUT /{key} and linearizable GET /{key}.
//   - etcd-http: three processes that run etcd's server package with its defaults (etcd.go); POST /v3/kv/put and /v3/kv/range,
//     linearizable.
//   - etcd-grpc: the same processes, with clientv3. n concurrent requests share √n gRPC connections, as in etcd's own benchmark.
//
// There are 10,000 keys of 12 bytes; values are JSON strings of 256 bytes. All keys exist before the first measurement. All requests go to
// the leader. Each connection sends one request at a time. The load generator (load.go) is a separate process on the same cores. It counts
// a request only if the reply is correct.
package main
