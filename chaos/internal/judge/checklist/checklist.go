// Package checklist describes the lab's built-in checks: the name and class of each, when it fails, and its headline in a report.
//
//	row := checklist.Named(checklist.Converged)
//	row.Headline // "The nodes did not converge in time after the last heal."
//
// The package runs no check. The verdict, the report and `raftlab list` all read this one table, so they can't disagree. Check names
// appear in users' known.yml, and must not change.
//
// Start with [Check]. others.go describes the checks that a workload or an application adds, and patterns.go has a headline for each
// pattern, which is a kind of violation in a history, such as a stale read.
package checklist

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/internal/harness/monitoring"
)

// The names of the checks, besides those of monitoring.Rule. They appear in users' known.yml, so they must not change.
const (
	LogOrder      = "log order"
	Majority      = "a majority holds each committed index"
	Copies        = "equal copies"
	Members       = "members"
	Commands      = "commands"
	ServerErrors  = "server errors"
	Panics        = "no panic in any log"
	Loops         = "no endless loop"
	Assertions    = "assertions"
	Healed        = "everything healed"
	LeftBehind    = "nothing left behind"
	Availability  = "availability"
	Guarantees    = "guarantees"
	Converged     = "converged"
	FinalReads    = "final reads"
	Proven        = "every fault proven"
	WholeSchedule = "whole schedule"
	Coverage      = "coverage"
	Destinations  = "declared destinations"
	Replies       = "declared replies"
	ServiceExits  = "declared exits"
	Procedures    = "operator's procedures"
	Records       = "records"
	Load          = "load"
	Run           = "run"
	Environment   = "environment"
)

// Function returns the name of the check that fails if a function of the workload stops working.
func Function(name string) string { return "the function " + name + " keeps working" }

func isOfFunction(check string) bool {
	words := strings.Fields(check)
	return len(words) > 2 && check == Function(words[2])
}

// The values of verdict.Class.
const (
	Safety   = "safety"
	Waiting  = "waiting"
	Recovery = "recovery"
	Testing  = "testing"
)

// Failure is a kind of violation, and a column in the table of package expected.
type Failure int

const (
	Wrong           Failure = iota // clients or nodes show a violation, such as a stale read or a panic
	Waits                          // a connected majority made no progress for too long
	Terms                          // too many new terms during a fault that needs no election
	Converges                      // the healed nodes do not have the same state in time
	Finals                         // a final operation does not succeed in time
	Remains                        // a node ended by itself, or something remains after the end of the run
	Lag                            // a wait for one member
	Logged                         // a report of a bug in a log
	BrokenRule                     // a status that breaks a monitoring.Rule
	LostChange                     // an answer about the members that contradicts a command
	RefusedTransfer                // a transfer that has stopped working
	Failed                         // any check that has failed in the end
	Certain                        // nothing can explain it
)

// Check is a row of the table.
type Check struct {
	Name     string
	Class    string
	Excuse   Failure         // decides which causes can explain a FAIL of the whole check
	Symptom  anomaly.Symptom // empty if package anomaly has none for it
	Headline string          // of a report, unless the diagnosis has a title
	FailsIf  string          // its row in `raftlab list checks`
}

// All returns the table.
func All() []Check { return all }

// HeadlineOfCheck returns a generic headline for a failed check, for use when its violation has no more specific one. A custom checker
// gets a headline that only quotes its name.
func HeadlineOfCheck(name string) string {
	for _, other := range Others {
		if other.Headline != "" && (slices.Contains(other.Names, name) || other.Names[0] == Function("NAME") && isOfFunction(name)) {
			return other.Headline
		}
	}
	return cmp.Or(Named(name).Headline, fmt.Sprintf("The history violates %q.", name))
}

// Named returns the row of a check. A check without a row is one of safety.
func Named(name string) Check {
	for _, c := range all {
		if c.Name == name {
			return c
		}
	}
	return Check{Name: name, Class: Safety, Excuse: Wrong}
}

var all = []Check{
	{Name: LogOrder, Class: Safety, Excuse: Wrong,
		Headline: "A reply contradicts the order of the log.",
		FailsIf:  "the log positions that the system reports contradict what clients saw"},
	{Name: string(monitoring.OneLeaderPerTerm), Class: Safety, Excuse: Wrong, Symptom: anomaly.TwoLeaders,
		Headline: "Two nodes were leaders in the same term.",
		FailsIf:  "two nodes are leaders in the same term (split brain)"},
	{Name: string(monitoring.CommitMonotonic), Class: Safety, Excuse: Wrong, Symptom: anomaly.CommitFell,
		Headline: "A node's commit index decreased.",
		FailsIf:  "a node's commit index decreases without a restart"},
	{Name: string(monitoring.TermMonotonic), Class: Safety, Excuse: Wrong, Symptom: anomaly.TermFell,
		Headline: "A node's term decreased.",
		FailsIf: "a node reports a lower term than before, twice in a row. A restart, a failed status request or the fault `leave` in " +
			"between is tolerated"},
	{Name: string(monitoring.VotePersistent), Class: Safety, Excuse: Wrong, Symptom: anomaly.TwoVotes,
		Headline: "A node forgot its vote.",
		FailsIf: "a node voted for a term's leader, but later reports no vote or a different one for that term. Needs `vote` in the " +
			"status"},
	{Name: string(monitoring.CommittedKept), Class: Safety, Excuse: Wrong, Symptom: anomaly.LostEntry,
		Headline: "Committed entries are missing from a log.",
		FailsIf: "a process truncates entries that it had committed, or a leader's log ends before an index that was committed in " +
			"an earlier term. Needs `commit` and `last_index`"},
	{Name: Majority, Class: Safety, Excuse: Wrong, Symptom: anomaly.NoMajority,
		Headline: "A leader committed an entry without a majority.",
		FailsIf: "a leader commits an index that at least half of its voters still lack a moment later. " +
			"Needs `commit` and `last_index`"},
	{Name: string(monitoring.EqualStateHash), Class: Safety, Excuse: Wrong, Symptom: anomaly.Diverged,
		Headline: "Two replicas have different data at the same index.",
		FailsIf:  "two nodes have different states at the same index"},
	{Name: Copies, Class: Safety, Excuse: Converges, Symptom: anomaly.Diverged,
		Headline: "Two replicas ended up with different data.",
		FailsIf:  "the local copies of two nodes, as read by `peek`, still differ after `--converge-within`"},
	{Name: Members, Class: Safety, Excuse: Wrong,
		Headline: "A membership change was lost, or the nodes disagree about it.",
		FailsIf: "the leader or an up-to-date follower denies an acknowledged `add` or `remove` for 10 s while writes succeed, and no " +
			"other command explains this; or an up-to-date voter disagrees with its leader about the membership"},
	{Name: ServerErrors, Class: Safety, Excuse: Wrong,
		Headline: "A node answered with an internal error.",
		FailsIf:  "a reply reports an internal error; for raftd, also any reply or Go client result that the API rules out, and a second cluster"},
	{Name: Panics, Class: Safety, Excuse: Wrong, Symptom: anomaly.Crashed,
		Headline: "A node reported a bug in its log.",
		FailsIf: "a log contains a panic, a stack trace, a failed assertion, a data race, or an uncaught exception, and " +
			"no fault explains it"},
	{Name: Assertions, Class: Safety, Excuse: Wrong,
		Headline: "A node violated one of its assertions.",
		FailsIf:  "an \"always\" or \"unreachable\" assertion of the Antithesis SDK was violated in a node; not checked on Kubernetes"},
	{Name: Healed, Class: Safety, Excuse: Remains, Symptom: anomaly.Crashed,
		Headline: "A node exited unexpectedly.",
		FailsIf: "a node exits unexpectedly, even if a restart policy brings it back; " +
			"the verdict is UNKNOWN if the lab had to kill a node, or could not heal a fault"},
	{Name: Procedures, Class: Safety, Excuse: Certain,
		Headline: "The system contradicted its operator's guide.",
		FailsIf: "a staggered bootstrap or a step of `restore`, `rotate` or `wrong-volume` doesn't have the result that raftd's guide promises, or a joining " +
			"node of raftd gives up after a leader has contacted it"},
	{Name: LeftBehind, Class: Safety, Excuse: Remains,
		Headline: "The run left containers or processes behind.",
		FailsIf:  "the run leaves containers or processes behind"},
	{Name: Availability, Class: Waiting, Excuse: Waits, Symptom: anomaly.Stalled,
		Headline: "The system did not serve its clients in time.",
		FailsIf: "a connected majority breaks the rule of progress: for longer than the time limit, it has no " +
			"leader, serves no write or no read, or refuses a command, or a follower is stuck"},
	{Name: Guarantees, Class: Waiting, Excuse: Wrong,
		Headline: "A node broke a documented guarantee of availability or expiry.",
		FailsIf: "a node of raftd fails a request that its API guarantees, a key expires late, an election has no " +
			"cause, or the run has a liveness warning; in real time, the failures must last, and single elections don't count"},
	{Name: Converged, Class: Recovery, Excuse: Converges, Symptom: anomaly.Stalled,
		Headline: "The nodes did not converge in time after the last heal.",
		FailsIf:  "the nodes do not reach the same applied index in time after all faults are healed, even if clients are served"},
	{Name: FinalReads, Class: Recovery, Excuse: Finals, Symptom: anomaly.Stalled,
		Headline: "A node served no reads after the last heal.",
		FailsIf: "a node does not answer reads in time after all faults are healed; followers may refuse if only the leader " +
			"serves"},
	{Name: Commands, Class: Recovery, Excuse: Converges,
		Headline: "A command stopped working.",
		FailsIf: "the command `transfer`, `snapshot`, `remove` or `learner` worked earlier in the run, but now fails for " +
			"`--converge-within` with no fault active; the verdict is UNKNOWN if the store acknowledges a command without executing it, or takes longer than that to accept an `add` or `remove`"},
	{Name: Proven, Class: Testing,
		FailsIf: "never; the verdict is UNKNOWN if a fault is not verified at one of its targets, or if the final reads did not succeed"},
	{Name: WholeSchedule, Class: Testing,
		FailsIf: "never; the verdict is UNKNOWN if the run reached its schedule's `limit`, or stopped early because of a " +
			"failure that no check confirms in the end"},
	{Name: Coverage, Class: Testing,
		FailsIf: "never; the verdict is UNKNOWN if clients got too few replies to find a violation, an operation never succeeded, an " +
			"expected election is missing, or the store dropped a voter on its own or did not let a node join"},
	{Name: Destinations, Class: Safety,
		FailsIf: "never; the verdict is UNKNOWN if a service tries to reach an undeclared destination outside the private copy"},
	{Name: Replies, Class: Safety,
		FailsIf: "never; the verdict is UNKNOWN if a reply that could hide a violation has no declared meaning"},
	{Name: ServiceExits, Class: Safety,
		FailsIf: "never; the verdict is UNKNOWN if a service exits on its own, or logs a death by a signal or a programming error only under faults"},
	{Name: Records, Class: Safety,
		FailsIf: "never; the verdict is UNKNOWN if the recorded history is not complete"},
	{Name: Load, Class: Safety,
		FailsIf: "never; the verdict is UNKNOWN if the clients stopped too early, or the client exited unexpectedly"},
	{Name: Loops, Class: Safety,
		FailsIf: "never; the verdict is UNKNOWN if a Go program in virtual time computes for 5 s without blocking"},
	{Name: Run, Class: Safety,
		FailsIf: "never; the verdict is ENVIRONMENT if the run could not start or continue"},
	{Name: Environment, Class: Safety,
		FailsIf: "never; the verdict is ENVIRONMENT if the container platform was too slow, a simulated disk failed, or the disk with the results is full"},
}
