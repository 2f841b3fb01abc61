// Package server is the HTTP API of a node. The status code shows whether a write took effect: 200 means yes, 503 and every 4xx
// mean no, and 500 and 504 mean unknown. The page node/API.md describes every route, parameter, header and error; a test
// compares the page with this package.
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
package server
