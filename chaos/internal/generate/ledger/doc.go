// Package ledger keeps the books of the list of a hunt: which entries there are, which comes next, and what each has shown. It has
// no lock, no clock and no files.
//
//	plan := l.Begin(queue) // for a fresh copy; or l.Probe
//	l.Extend(plan, queue)  // whenever that copy asks for more
//	l.Add(try)             // when it has ended
//	l.Status(name)
//
// These are the rules:
//
//  1. An entry is one fault at one target. It gets its name when it is made, and keeps it (entry.go).
//  2. A copy tries one round after the other, and ends at its first failure, unless only the requests that a fault has hit are wrong. A
//     round is one entry, or some faults at steps that share the wait for the recovery (queue.go).
//  3. A failure is tried again in fresh copies, with fewer and fewer entries. An entry that fails alone is a finding, unless the project
//     fails the same check without faults. Wrong data needs no repetition, but a slow recovery does. Once a check has its finding,
//     further entries join it without a repetition (cases.go).
//  4. A finding is one check, with all entries under which it fails. A known finding accepts only the pairs of check and entry that it lists,
//     and may be limited to the requests that a fault has hit.
//  5. Status is the only place that says what an entry has shown (ledger.go).
//
// The entries of a cluster are scenarios, each with a run of its own. Its hunt shrinks failures by itself, and tells the result to Blame.
package ledger
