// Package program serves the lab. Users begin at package chaos/chaostest.
//
// It tests a system with a client that is written in any language.
//
// The client is an executable. The client reads one operation per line as JSON from standard input, and writes one answer
// per line as JSON to standard output. harness/docs/reference/client.md documents the protocol.
//
// # One process for all clients
//
// A program offers to serve all clients in one process by adding a field to its answers:
//
//	{"id":1,"outcome":"ok","all_clients":true}
//
// Each further operation then has a number in "session", which the answer must repeat. The first operation has no such number, and belongs
// to the session 0.
//
// Each session is one client. It needs its own connections and variables, and must not wait for another session. Otherwise, one operation
// that hangs at a faulty node makes those of other clients time out. To restart a client, the lab sends this line:
//
//	{"session":3,"id":-1,"function":"end-session"}
//
// The program closes the connections of this session, and answers at once, even if an operation still hangs.
//
// If the program exits, writes a line without a session, or leaves end-session unanswered for 5 s, each client gets its own process for the
// rest of the run. The lab still starts separate processes for the status and for commands.
package program
