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
//	CheckPorcupine     replaces porcupine's checker, for its own types
//	CheckLogOrder      checks the log positions that the servers report
//	Draw               draws the operations on a key
//	ReadAny            reads histories of other tools too; the package judge finds the right checker for them
//
// An operation with an unknown outcome may have happened, or may still happen. The checker treats it as open until the end of the
// history, and its client continues under a new process id. A read with an unknown outcome is ignored.
//
// The package's own checker decides each key. Porcupine gives a second opinion, within a budget of steps.
// If the two disagree, the verdict is UNKNOWN.
//
// If each value is written once, the own checker needs no search: one sweep through time orders the writes
// (Gibbons and Korach, 1997), also with cas, deletes and unknown outcomes. If replies carry versions, these give the order.
// All other keys, and all other models, get one search by just-in-time linearization (Lowe, 2017).
// A key passes only after the model has replayed the order.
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
// The search can take exponential time in the number of writes that are open at once, and a write of unknown outcome stays open. It knows
// enough about registers, texts, versions and etcd to avoid that on the usual histories. A very busy key can still be UNKNOWN with:
//
//   - dozens of repeated values, many cas and many unknown outcomes;
//   - an etcd report in which dozens of deletes and transactions on several keys have timed out together;
//   - banks, and the models of CheckModel and CheckPorcupine;
//   - writes that report no version, in the check "replies"; --map version=ignore checks the values alone;
//   - a counter whose additions have different amounts; --model counter checks the bounds alone.
//
// Other counters, queues, locks and transactions have only checkers of raftlab.
package linearizability
