// Package ledger is the bookkeeping of a hunt, which searches for bugs by working through a list of faults. The ledger decides what runs
// next, triages failures, and gives each entry of the list its status. It has no lock, no clock and no files.
//
// An entry is one fault at one target, such as "kill at db". A run starts a fresh deployment of the application, and injects one batch of
// entries after another, with a wait for recovery after each. A batch is usually a single entry. The run ends at its first failed check,
// unless only the requests in flight during the fault went wrong. The first pass is the set of entries without which no hunt passes.
//
// For example, suppose that api never reconnects after db is killed:
//
//	l.AddEntries(killCache, killDB, killAPI)
//	plan := l.StartRun(l.Queue(ThroughList)) // "kill at cache"; the application recovers
//	l.ExtendRun(plan, l.Queue(ThroughList))  // "kill at db" in the same run; api stays down, which ends the run
//	l.RecordRun(result)                      // the failure is Unconfirmed, and l.Status("kill at db") is Suspected
//	plan = l.StartRerun(false)               // "kill at db" alone, in a fresh deployment; api stays down again
//	l.RecordRun(result)                      // the rerun's failure is Confirmed, the first one is a Duplicate, and the status is Failed
//
// l.Findings now returns one finding: the failed check, with all entries under which it fails. Wrong data is confirmed by a single run with
// one entry, but a slow recovery must occur twice. A team can accept failures in known.yml, by check and entry; these get no reruns.
//
// In the hunt of a cluster, each entry is a scenario with a run of its own. That hunt shrinks failures by itself, and passes the result to
// [Ledger.AttributeFailures].
package ledger
