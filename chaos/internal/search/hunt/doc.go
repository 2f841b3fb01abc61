// Package hunt searches for violations, and ends in time with a Summary of what it has found and what it has tried.
//
// A hunt begins with a run without faults, which shows what fits the system.
//
// The hunt of an application then goes through a list. Package ledger has its rules. This package starts the copies (listing.go, copies.go)
// and the control (control.go), reads their records (tries.go), and makes the verdict from the statuses of the entries (extent.go).
//
// The rest of this text is about a cluster. Several workers take turns at two kinds of work: they execute random runs (drawing.go), and
// they examine the runs that have failed (hunt.go).
//
// No failed run is lost, whether it comes from the search, a repetition, a shrink or a try with ordinary builds, or was interrupted. Each
// goes through state.file, which asks three separate questions:
//
//   - What has failed? Package failure names the symptoms.
//   - Which finding is it? Package findings has the rule: one symptom is one finding, with its variants below it (filing.go).
//   - Does it count against the system? A wrong answer does at once, and a long wait only if it repeats (confirm.go).
//
// A new finding is examined in stages (examine.go). First come the cheap tries, which no finding is refused: a
// repetition, a cut at the violation, and a run without faults. Then comes the long search for a smaller run, as far as the time allows
// (shrink.go, cost.go). A title names only the faults and settings that these runs have shown to be needed (story.go).
//
// The verdict is made from the findings and from the counts of the runs (conclude.go). One lock, state.mu, guards what the workers share.
package hunt
