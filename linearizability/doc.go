// Package linearizability records the operations of clients and checks whether the history is linearizable. It is for users: begin with
// [NewRecorder] to record a history, and with [Check] to check it. To judge a file of any tool, begin with package judge.
//
// PASS means that every key has an order of its operations that explains all results. FAIL means that no order explains the
// results on a key, and the report says why. UNKNOWN means that a limit was reached, the checker panicked, or the history
// contains too little to find a violation.
//
//	Recorder, Read     write and read a history as JSON lines
//	Check              checks registers, one per key
//	CheckModel         checks any object that has a porcupine model
//	CheckLogOrder      checks the log positions that the servers report
//	Draw               draws the operations on a key
//	ReadAny            reads histories of other tools too; the package judge finds the right checker for them
//
// An operation with an unknown outcome may have happened, or may still happen. The checker treats it as open until the end of the
// history, and its client continues under a new process id. A read with an unknown outcome is ignored.
//
// Porcupine checks each key, within a budget of steps. The package's own checker gives a second opinion, and decides the keys past this
// budget. If the two disagree, the verdict is UNKNOWN.
//
// If each value is written once, the own checker needs no search: one sweep through time orders the writes
// (Gibbons and Korach, 1997), also with cas, deletes and unknown outcomes. If replies carry versions, these give the order.
// If values repeat, it searches by just-in-time linearization (Lowe, 2017), in turns with porcupine.
// A key passes only after the model has replayed the order. Porcupine decides all other keys alone.
//
// The searches of all keys run in rounds with growing budgets of steps, and a round with a FAIL is the last one.
//
// To explain a FAIL, a direct search looks for two or three operations that contradict each other. It requires unique values;
// explain.go lists the violations. README.md has the formats, the speed and the limits.
//
// # Limits of the search
//
// A step is no time, so the result is the same on each machine and for any number of cores, unless a timeout ends the check. After a round
// with a FAIL, the keys without a verdict stay UNKNOWN.
//
// The search for repeated values has a budget, which grows with the memory. A key with dozens of values, many cas and many unknown outcomes
// can take seconds, or be UNKNOWN.
//
// These need the general search of porcupine, in which a very long or busy key can be UNKNOWN:
//
//   - banks, strings, and CheckModel;
//   - versions with deletes, and unique values whose refused cas leave more than 128 orders open at one time;
//   - the check "replies", unless the versions give the order; --map version=ignore checks the values alone;
//   - a counter whose additions have different amounts; --model counter checks the bounds alone.
//
// Other counters, queues, locks and transactions have only checkers of raftlab.
package linearizability
