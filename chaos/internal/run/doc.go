// Package run takes one system through a schedule of faults, and hands the record to the judge.
//
//	result, err := run.Test{System: system, Schedule: faults}.Run(ctx)
//
// Start with Test.execute in execute.go, which is the whole run from top to bottom: start the system, warm up, inject and heal the faults,
// read the healed system, tear it down. Before it, options.go fills in the defaults and refuses a test that can't work. After it, judge.go
// gets the verdict and writes the report.
//
// # Terms
//
//   - A bound is a time limit that a check enforces. The lab's patience is how long it waits itself, and is never shorter.
//   - A function is a type of client operation, such as get or cas.
//   - A last look is one step of the work on the healed cluster, such as the final reads. It is cut short once a FAIL is certain.
//   - A copy is a private instance of the user's compose project. A control is a copy without faults, which shows whether a weak sign, such
//     as an error in a log, appears anyway (control.go).
//   - A cluster is exact (control.Exact) if it runs in virtual time.
//
// # The parts
//
// A run has no shared state. Each part below owns one piece, and only its methods change that piece. assemble.go creates the parts, and
// gives each those that it uses. Each has a package, which imports only those above it in this list.
//
//   - console: the lines for the user.
//   - problems: what went wrong with the lab's own work.
//   - active: the list of faults, in force and past.
//   - pace: how fast the system is, and the time limits that follow.
//   - live: the observer, with the cluster, the history and its clock, the statuses and the members.
//   - processes: the keeper, with the starts and exits of the nodes.
//   - clients: the driver, with the load.
//   - decision: the watcher, which ends a run whose FAIL is certain.
//   - warmup, audit and final: the tests before the first fault, after the last heal, and after the clients have stopped.
//   - inject: the injector, with the schedule's progress and the journal.
//
// The phases that differ between a cluster and an application belong to the subject. For a cluster they are in cluster.go and takeover.go,
// and for an application in application.go and application_faults.go.
//
// # Invariants
//
// A run measures, and never gives a verdict: its waits only make sure that the record has enough for the checks to decide. Only this
// package writes the record, from the goroutine of Test.execute. The Test doesn't change after the start, except that its schedule is fitted
// to the cluster, and a hunt may extend that of an application.
//
// Whatever fails or is interrupted, the faults are healed, the cluster is closed, and the record is complete.
//
// In virtual time, a seed repeats a run. Goroutines that wake at the same moment must therefore not use the same node: see bubble.Apart.
package run
