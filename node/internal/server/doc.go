// Package server is the HTTP API of a node. The status code shows whether a write took effect: 200 means yes, 503 and every 4xx
// mean no, and 500 and 504 mean unknown. The page node/API.md explains the concepts. The file openapi.json describes every
// route, parameter, header and error; tests compare it with this package.
//
// The routes below /__pyraft/ and the replies to writes are compatible with PyRaft, another key-value store.
//
// A Server is an http.Handler, safe for concurrent use. It proposes writes to the Node and reads values from the kv.Store. Each
// group of users has its own handler, in these files:
//
//	keys*.go                          clients: GET, PUT and DELETE of a key, lists, renewals, and watches
//	upkeep.go                         the ticks that let keys expire, and the end of watches without a leader
//	admin*.go                         operators: members, leadership, snapshots, backups, events
//	health.go, status.go, metrics.go  probes and monitoring
//	page*.go                          the web page
//
// server.go and routes.go connect the handlers. The handlers share these files:
//
//	guard.go                recognising callers
//	rights.go, grant.go     what each caller may do
//	tokens.go, tls.go       tokens and certificates
//	cluster_name.go         the cluster in replies and requests
//	connections.go          the limit on connections
//	caller.go, gone.go      noticing that a client has gone
//	timeouts.go             the timeouts of requests and of reads
//	parameters.go           query parameters
//	exchange.go, errors.go  replies, and the status code for each error of the Node
//	nodes.go                addresses of other nodes, and requests to them
//
// A PUT runs through Server.ServeHTTP, keyHandler.putKey, keyHandler.proposeWrite and Node.Propose. putKey converts the request
// to a kv.Command. On a follower, Node.Propose forwards the command to the leader.
//
// # Access
//
// Without a token, a Server answers only on loopback, unless Config.Open is set.
//
// With Config.Tokens, every route except openPaths requires a token. Those of applications and readers open only the routes
// for keys and /metrics; a Grant opens only the keys with its prefixes. rights.permit decides each case. Without TLS a token is sent unencrypted.
//
// With a CA in Config.TLS, streams between nodes require a certificate that this CA signed, but no token. Clients need no
// certificate. The CA must sign only the certificates of nodes, because every program with a certificate of this CA can act as a
// node.
//
// # Details that API.md leaves out
//
//   - A node holds requests while the leader changes; see hold.go. A node that has lost its leader in another way than by a handover or a
//     removal replies 503 at once after an election timeout. If a former leader does not answer a forwarded write, the reply is 504 after
//     four election timeouts, and at least 2 s.
//   - A GET adds charset=utf-8 to text/plain if the value is UTF-8 beyond ASCII.
//   - A list with the parameter "at" learns from the history of the watches whether one of its keys may have changed.
//   - While memory is short, a node closes the connections of clients that are slower than 128 KiB/s.
//   - While a key has a TTL, the leader writes two to ten small log entries each second. The time of the keys stands still after 0.6 s
//     without a commit.
//   - A watch ends with no_leader after one second without a leader, and with behind if the node has applied nothing for 5 s, although it
//     should. A watcher loses its connection if it reads nothing for 30 s, or if the node must free the data that it is reading. The Go
//     client gives up after ten unfinished states in a row.
//   - A node probes the path of a request twice a second. A node whose own disk needs more than 5 s is unready, even if the others commit
//     its requests.
//   - Across the names of the rights file, only the same request with the same idempotency key counts as a retry.
//   - A stale backup comes from memory. If the cluster changes more than the history of the watches (1 to 8 MiB) during the download, the
//     node breaks the backup off, to stay within its memory.
//
// # Connections
//
// On Linux, a node drops a waiting write if its timeout is over, or if the client or proxy has closed the connection. It cannot notice a
// client that has vanished. Above three quarters of the limit on connections, a new connection replaces an idle one, or closes after its
// first reply.
package server
