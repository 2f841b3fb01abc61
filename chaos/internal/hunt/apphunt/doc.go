// Package apphunt searches for bugs in an application, which is a compose project, by working through a list of faults. Package ledger
// decides what to run and what the results mean. This package executes the runs, in containers or in virtual time (deterministic
// simulation), and writes the summary.
//
// An entry of the list is one fault at one service, connection or request step (one message that a request causes). A run is a fresh
// deployment of the application; the console calls it a copy. It injects one batch of entries after another, waits for recovery after each,
// and ends with a final wait, because a crash loop or a backlog can show late. Only entries of the same run group share a run. A run in
// progress sends the hunt an application.Report, and gets an application.Order in reply.
//
// For example, suppose that api never reconnects after db is killed:
//
//  1. A first run without faults records the services, connections and request steps, and their normal behavior: the baseline. Package
//     applist makes the list from these (hunt.go). Its first pass, without which no hunt passes, kills each service and resets each connection.
//  2. The hunt starts as many runs as fit the machine (scheduler.go). One recovers from "kill at cache", reports that, and is given
//     "kill at db". Now api stays down, which ends the run.
//  3. The run's record becomes a failure whose suspect is "kill at db" (run_result.go), and the ledger asks for a rerun of that entry alone.
//  4. The rerun fails too, while the control run, which has no faults, has worked for just as long (control.go). That confirms the finding
//     (findings.go).
//
// A new log line, a restart, a missing message, and lost or duplicated work count as failures only if the control run lacks them at the
// same age. A write that varies in the control run is not expected of any request.
//
// A failed check that depends on a service which is down or answers wrongly is a consequence, and gets no result of its own. An invariant
// always has its own finding. So has lost or duplicated work, unless the service that does this work has failed, or needs one that has.
//
// If a project fails in virtual time without any fault, the hunt replays this failure in containers. If the project works there, the
// verdict is ENVIRONMENT. The hunt replays no other finding in containers; `raftlab replay RUN --ordinary` does that.
package apphunt
