// Package virtual runs a replicated system inside one test, in virtual time. Each node is a call of a Go function, the network is in
// memory, and a run of 25 seconds takes about one second of computing:
//
//	chaostest.Virtual(t, chaos.Test{
//		System: &httpkv.System{KeyPath: "/kv/{key}"},
//		Backend: virtual.Backend{Run: func(ctx context.Context, self *virtual.Node) error {
//			listener, err := self.Listen("tcp", self.Address)
//			if err != nil {
//				return err
//			}
//			return mystore.Run(ctx, mystore.Config{Listener: listener, Dial: self.DialContext, Peers: self.Peers, Data: self.Data})
//		}},
//	})
//
// Begin with [Backend], as above.
// The backend Programs runs an unmodified program instead, with a process for each node. The rest of this text is about functions.
//
// The function must use Node.Listen and Node.DialContext instead of the functions of package net, and return soon after its context
// ends. Everything else is ordinary code: time.Now, time.After, goroutines, locks, HTTP, gRPC.
//
// The clock is that of a testing/synctest bubble. It stands still while any goroutine computes, and jumps to the next timer when all of
// them wait. A goroutine that waits for a sync.Mutex does not count as waiting. If the owner of that mutex waits for the network, the
// clock therefore stands still forever. Package chaostest then ends the test, and prints the two stacks.
//
// Connections and Node.FS behave as on Linux, which a test compares. The peer of a killed node reads EOF. After a partition, each
// connection waits for its retransmission timer, which can take as long as the partition did. A kill falls before, in or after a call
// of Node.FS, and a power cut keeps any of the unsynced sectors. A machine without power sends and answers nothing.
// Each connection sends the probes of package net, so an idle one ends after 150 seconds without an answer.
//
// Virtual time is kinder than Linux in these ways, and a PASS names those on which its run depends:
//   - A crash never interrupts a write of a node that has files in Node.Data.
//   - Go code cannot be stopped from outside, so the fault pause stops only the network of a node, and its timers continue.
//   - With a large Backend.Buffer, a write does not block when it would on Linux.
//
// A killed node loses its network, and the context of its function ends. What its goroutines do after that has no effect, because the next
// start uses the disk as it was at the kill. Their connections and their reads of Node.FS fail. Their writes to Node.FS seem to succeed,
// and Accept waits until the listener is closed, so a node may panic after an error of these calls. All nodes and all starts share the
// global variables of the test program.
//
// Package chaostest runs the bubble on one processor. The same seed then gives the same run, if the nodes take their random numbers from
// Node.Rand or from the functions of math/rand (not v2), and if they do not depend on what the Go runtime chooses at random: the order of
// a map, one of several ready cases of a select, or the order of goroutines that wake at the same time.
package virtual
