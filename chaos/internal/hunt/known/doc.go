// Package known reads and writes known.yml: the findings that a team has accepted for now.
//
//	findings:
//	  - check: mailer works again
//	    reason: it never connects again
//	    until: 2027-03-31
//	    entries:
//	      - kill at db
//	      - "* at mailer → db*"
//	  - check: all orders ship
//	    requests: hit
//	    entries: ["*"]
//
// harness/docs/guides/ci.md describes the fields for users.
//
// # The faults of a finding in a cluster
//
// A finding accepts a symptom only in a run that has had each of its faults. A hunt writes the special faults of the failed runs there,
// such as power cuts, disk errors, wrong clocks and membership changes. A fault leaves that list only when a run has failed without it.
//
// A failure is also new if it needs a special fault that the finding does not list, such as a stale read that occurs only with a wrong
// clock. A hunt tests this only in virtual time, where it repeats the run without that fault. A finding with a message of the store, or
// with a function, may have no faults, and then accepts its failure under any.
//
// A known stall also hides a second stall that begins before the first has been over for 5 s, and any later stall of the same kind in
// that run.
//
// # The evidence of a finding in a cluster
//
// A hunt also writes whether each failed run has had a fault, and the causes that these runs have proven. The same symptom is new if it
// comes before any fault although the finding needs one, or if its run proves another cause: see [Evidence]. These two fields mean the same
// in each version, so a file without them accepts what it always has.
//
// # The errors of a finding in a cluster
//
// A stall, a class of wrong answers or an exit code fits many bugs: see failure.Name.IsClass. Such a finding accepts a symptom only if it lists
// each error that the nodes have logged until then. An error is the words of its line that are the same in each run: see
// logs.ErrorsOf. Errors of the network and of a failed disk do not count.
//
// # Versions
//
// A hunt that has read an old file writes its own in the old version too, because a later one would change what the findings accept.
//
//   - Versions 3 and 4: a finding for a stale read also accepts a missed write, although that may be a lost one.
//   - Version 2: a finding without faults accepts its failure, whichever special faults that needs. For the exit of a node, a listed fault
//     may also have been injected after the exit.
//   - No version: in addition, each plan counts as a partition, so "faults: [partition]" accepts the failure under any plan.
//
// The older values of the field check work in each version, such as "converged" or "linearizable: stale-read-at-follower". A message of
// the store without a function accepts that message in any function. A message of the language accepts only a report without a stack then.
// A stall with an error, such as "availability: no-commit: log not found", accepts each stall with this error.
//
// # Applications
//
// Each named load is a check, such as "the load of api succeeds for buy". The name "the load of api succeeds" accepts all loads of this
// service. A failure that needs no fault cannot be accepted.
//
// "requests: hit" works for invariants, for "accepted work is done" and for "work is done once". On any other check, a finding with this
// field accepts nothing.
package known
