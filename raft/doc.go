// Package raft implements the Raft consensus algorithm (Ongaro and Ousterhout 2014, Ongaro's thesis 2014) as a pure
// state machine. The package has no clock, thread, lock, disk, socket or hidden randomness, and needs only the standard
// library. The same sequence of inputs gives the same outputs on every machine. If the caller fulfils the duties listed
// at type Ready, no two nodes apply different entries at the same index.
//
// Begin with [New] and [Ready]. Package node has the disks, clocks and sockets for a whole server.
// README.md is a guided tour of the files, in the order of the Raft paper. Each script in testdata demonstrates one rule of the
// protocol.
package raft
