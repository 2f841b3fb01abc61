// Package clusterhunt is the hunt of a cluster. Several workers take turns at two kinds of work (search.go): they execute new runs,
// and they examine the runs that have failed. The first new runs are the named scenarios, whose results a ledger keeps (list.go). Then
// these take turns (queue.go) with generated rounds (rounds.go) and random runs (drawing.go).
// A function or a command without a success gets a run of its own (smoke.go). A symptom that the team has accepted is only counted (known.go).
//
// No failed run is lost, whether it comes from the search, a repetition, a shrink or a try with ordinary builds, or was interrupted. Each
// goes through searcher.file, which asks three separate questions:
//
//   - What has failed? Package failure names the symptoms.
//   - Which finding is it? Package findings has the rule: one identity is one finding, with its variants below it (filing.go).
//   - Does it count against the system? A wrong answer does at once, and a long wait only if it repeats (confirm.go).
//
// A new finding is examined in stages (examine.go). No finding is refused a repetition and the cheap tries: a cut at the violation, and a
// run without faults. Breadth comes next, so the hunt then runs nothing but its remaining scenarios, unless it ends with its first finding.
// After them, each finding gets one long search for a smaller run, as far as the time allows (package shrinking, shrink.go, cost.go). Its
// other variants are listed with their runs, and are not shrunk. A title names only the faults and settings that runs have shown to be
// needed.
//
// # The budget
//
// Package hunt limits the CPU time of each run. Examining gets about a seventh of the budget, or two sevenths if a finding has a storm
// (cost.go). The longest schedules come first. A short hunt examines only what can finish: in virtual time, the long search begins only
// if this share pays for ten further runs, or thirty of a storm. The rest is left to `raftlab shrink`. In virtual time, the run of a
// stall is also repeated until the middle of that stall, for the stacks of its nodes (waits.go).
//
// # The disk of POSIX
//
// A compose project normally gets a disk like ext4. Only some extremes get the strict disk, which loses the name of a new file unless its
// directory was fsynced. A run that fails there is repeated on the usual disk (disks.go). If it fails in the same way, that is an
// ordinary finding. Otherwise the hunt is UNKNOWN, and draws the strict disk no more, unless the project promises posix-disks. In containers,
// one pass on the other disk proves little, so only a project with that promise gets the strict disk. Any other system, such as raftd,
// gets it in all runs.
//
// # Earlier hunts
//
// A hunt runs the whole list again, beginning with the scenarios that have failed. It repeats the other findings of the last hunt, unless
// they are known (earlier.go). Its rounds aim at the pairs and disk calls that no hunt has reached, and its storms grow longer sooner.
// From a hunt with another backend, only the order of the scenarios carries over. A hunt with --until list runs no rounds, but passes on
// how far they have come.
//
// # Budgets
//
// --cpu does not count the first run, which builds the store. It does count the runs that repeat and shrink a finding. In virtual time, a
// hunt exceeds a budget by at most a tenth, or by five seconds if that is more. In containers it can end later, because it waits until they
// are removed.
package clusterhunt
