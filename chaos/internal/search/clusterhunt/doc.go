// Package clusterhunt is the hunt of a cluster. Several workers take turns at two kinds of work (search.go): they execute new runs,
// and they examine the runs that have failed. The first new runs are the named scenarios, whose results a ledger keeps (list.go). Then
// these take turns (queue.go) with generated rounds (rounds.go) and random runs (drawing.go).
// A symptom that the team has accepted is only counted (known.go).
//
// No failed run is lost, whether it comes from the search, a repetition, a shrink or a try with ordinary builds, or was interrupted. Each
// goes through searcher.file, which asks three separate questions:
//
//   - What has failed? Package failure names the symptoms.
//   - Which finding is it? Package findings has the rule: one identity is one finding, with its variants below it (filing.go).
//   - Does it count against the system? A wrong answer does at once, and a long wait only if it repeats (confirm.go).
//
// A new finding is examined in stages (examine.go). First come the cheap tries, which no finding is refused: a
// repetition, a cut at the violation, and a run without faults. Then comes the long search for a smaller run, as far as the time allows
// (package shrinking, shrink.go, cost.go). A title names only the faults and settings that these runs have shown to be needed.
package clusterhunt
