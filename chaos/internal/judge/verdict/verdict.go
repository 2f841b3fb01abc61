// Package verdict holds the result of a judged run: its verdict, the result of each check, and its violations.
//
//	result, err := verdict.ReadResult("runs/latest")
//	for _, v := range result.Violations() {
//		fmt.Println(v.Check.Name, v.Kind, v.Moment.At)
//	}
//
// Package judge produces a [Result], and a run directory stores it as run.json and check.json. This package decides nothing about a run.
// It only orders and words what the checks have found, in the same way for a live run and a stored one. The reason of the verdict, the
// sequence of events and the identity of a finding all follow the order of [Result.Violations].
//
// A caveat is something that a verdict doesn't cover. An excuse (record.Excuse) is a failure that was tolerated or made inconclusive,
// with its cause. A question is a check that stays UNKNOWN until the user declares whether some behavior is intended.
//
// Start with result.go. text.go has the lines for a terminal.
package verdict

import (
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/record"
	"raftlab/linearizability"
)

// Verdict is the result of a run or of a check, such as Pass.
type Verdict = linearizability.Verdict

const (
	Pass        = linearizability.Pass
	Fail        = linearizability.Fail      // the system broke a guarantee
	Unknown     = linearizability.Undecided // no violation was found, but evidence for a PASS is missing
	Environment = Verdict("ENVIRONMENT")    // this machine could not run the test
	Nothing     = record.Nothing            // the check does not apply to the system, and does not influence the verdict of the run
)

// Check is the result of one check.
type Check struct {
	Name    string  `json:"name"`
	Verdict Verdict `json:"verdict"`
	Looked  string  `json:"looked_at"`        // what the check examined, with counts
	Reason  string  `json:"reason,omitempty"` // why the verdict is not PASS
	Class   Class   `json:"class,omitempty"`  // empty for that of its name, so ask Is
	// CheckedBy says who has decided a check of linearizability, such as "21 of 21 keys checked by porcupine".
	CheckedBy string `json:"checked_by,omitempty"`
	// ByPorcupine is the number of keys for which porcupine reached a verdict.
	ByPorcupine int `json:"by_porcupine,omitempty"`
	// ByOwnSearch is the number of keys that only raftlab's search could decide. Porcupine has at most confirmed its order.
	ByOwnSearch int `json:"by_own_search,omitempty"`
	// Excused is true if the check found a violation, but its verdict isn't FAIL, because the system may not be at fault.
	Excused bool `json:"excused,omitempty"`
	// Late is the original reason of a missed time limit, if the check is inconclusive because the machine was overloaded.
	Late string `json:"late,omitempty"`
}

// The names of the checks that have further evidence in a Result.
const (
	AssertionsCheck   = checklist.Assertions   // Violated
	HealedCheck       = checklist.Healed       // Exits
	PanicsCheck       = checklist.Panics       // Bugs
	ServerErrorsCheck = checklist.ServerErrors // ServerErrors
)

// CopiesCheck is the name of the check that compares the own copies of the replicas. If its verdict is Nothing, nothing has compared them.
const CopiesCheck = checklist.Copies

// NotChecked begins Check.Looked of a check that does not apply.
const NotChecked = "not checked: "

// Worst returns the worst verdict. Fail is the worst, then Unknown, Environment and Pass. The verdict Nothing does not count. If
// no verdict counts, the result is Unknown.
func Worst(verdicts ...Verdict) Verdict {
	badness := map[Verdict]int{Nothing: 0, Pass: 1, Environment: 2, Unknown: 3, Fail: 4}
	worst := Nothing
	for _, v := range verdicts {
		if badness[v] == 0 && v != Nothing {
			v = Unknown
		}
		if badness[v] > badness[worst] {
			worst = v
		}
	}
	if worst == Nothing {
		return Unknown
	}
	return worst
}

// Exit codes of raftlab.
const (
	ExitPass        = 0
	ExitFail        = 1
	ExitUnknown     = 2
	ExitEnvironment = 3
	ExitUsage       = 64
	ExitInterrupted = 130
)

// ExitCode returns the exit code for a verdict.
func ExitCode(v Verdict) int {
	if code, known := map[Verdict]int{Pass: ExitPass, Fail: ExitFail, Environment: ExitEnvironment}[v]; known {
		return code
	}
	return ExitUnknown
}
