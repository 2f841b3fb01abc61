// Package verdict decides from the record of a run whether the tested system kept its guarantees.
//
//	record, err := record.Read("runs/latest")
//	result := verdict.Judge(ctx, record)
//
// Judge needs only the record: no cluster, no fault in force, and no clock that agrees with the one of the run. `raftlab run`, a test in
// virtual time and `raftlab check` therefore judge a run in the same way, and a run can be judged again at any time.
//
// Each check reports all that it sees. The table of excuses in excuses.go then says whether the lab or a fault may have caused a
// failure, and Summary.Excuses records each such decision. The record.Timeline says which nodes were down, cut off or slow, and when.
// Result.Violations lists what has failed in the end.
package verdict

import (
	"fmt"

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
	// Excused is true if the check has failed, but has another verdict, because the system may not be to blame.
	Excused bool `json:"excused,omitempty"`
	// Late says what has taken too long, if an overload of the machine is the excuse.
	Late string `json:"late,omitempty"`

	sawNothing bool // see passing
}

// passing returns a check that has found no violation so far. `examined` counts what could have shown one, such as replies or commands.
// If there was none, the check cannot end as PASS.
func passing(examined int, looked string) Check {
	return Check{Verdict: Pass, Looked: looked, sawNothing: examined == 0}
}

// markUncovered gives each check that has passed without examining anything the verdict Nothing.
func markUncovered(checks []Check) {
	for i := range checks {
		c := &checks[i]
		if c.Verdict == Pass && c.sawNothing {
			c.Verdict = Nothing
			c.Looked = notChecked("it saw " + c.Looked)
		}
		c.sawNothing = false // a result that is read from its files is then equal
	}
}

// with returns the check with another verdict.
func (c Check) with(v Verdict, reason string) Check {
	c.Verdict = v
	c.Reason = reason
	return c
}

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

// guarded runs a check. If the check panics, the verdict is Unknown.
func guarded(name string, check func() Check) (c Check) {
	defer func() {
		if p := recover(); p != nil {
			c = Check{Name: name, Verdict: Unknown, Reason: fmt.Sprintf("the checker panicked: %v", p)}
		}
	}()
	c = check()
	c.Name = name
	return c
}
