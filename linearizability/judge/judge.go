// Package judge decides whether any recorded history is correct, whichever tool has recorded it. It is for users: begin with [File] for
// a file, or with [History] for operations in memory.
//
//	r, err := judge.File(ctx, "store/latest", judge.Options{})
//	fmt.Println(r.Verdict, r.Model, r.Reason)
//
// The functions and results in a history, such as enqueue and dequeue, show its model, and with it the checkers. Each model has a
// file of its own. The workloads of raftlab get their checkers from Checkers, so a run and a later check of its history agree.
//
// # Rules for files
//
//   - A history without a visible change is UNKNOWN, for example if no transaction reads a key after a write to it.
//   - A history that has reads is UNKNOWN if none of them counts, because each has failed or has an unknown outcome. A run, and a test of
//     Jepsen that has passed by its results.edn, keep their verdicts.
//   - If a file has two readings, such as the keys 1.1 and 1.10, both are judged. If they disagree, the verdict is UNKNOWN.
//   - A version must be a number. An ETag that is a text is named as unused, and so is a version in an event.
//   - In records, an empty value is an absent key, unless a field found or a read of null tells them apart.
//   - A counter is linearizable by default. But in Jepsen's events and in a run it has the model counter, as its own test had.
//   - The order of a drain counts if it returns a list, and not a set.
package judge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"raftlab/internal/history/models"
	"raftlab/linearizability"
)

// Options are what the history itself does not say. The zero value lets the history decide.
type Options struct {
	Model string // one of Models, such as "eventual-set"
	Level string // the isolation level that transactions must keep, such as "snapshot-isolation"; by default the strictest one
	// Initial is the value of each register or counter before its first write, or the total amount of a bank. If Initial is nil, the
	// first reads show it.
	Initial *string
	Limits  linearizability.Options // limits of time and memory
	// Durable forbids that an acknowledged transaction is lost, also at a level that allows it. It is always on for a history that raftlab
	// has recorded. It is off for the files of other tools, because the levels of Elle do not include it.
	Durable bool
	// Assume says how to read the file of another tool where it has two readings, such as "time-order,nil-is-empty". If a verdict depends on
	// a reading, its reason names the words.
	Assume string
	Ignore string // functions of another tool that change nothing and are left out, separated by commas
	// Map corrects what the fields and words of such a file mean, as in "bucket=key,status:stored=ok"; see Result.Mapping.
	Map string

	isOfOtherTool bool // the history is not from Jepsen, Maelstrom or a run

	// The store directory of the history says this; see stores.go.
	test          string // the verdict in results.edn
	beginsEmpty   bool   // no initial value may be guessed
	unclearLevels string // the test names these levels, but none of them is Level
}

// Result is the verdict with its evidence, as `raftlab check --json` prints it.
type Result struct {
	Verdict linearizability.Verdict `json:"verdict"`
	Reason  string                  `json:"reason,omitempty"` // why the verdict is not PASS
	Model   string                  `json:"model,omitempty"`
	// Initial is the value with which the registers began. InitialGuessed means that the first reads showed it.
	Initial        *string                `json:"initial,omitempty"`
	InitialGuessed bool                   `json:"initial_guessed,omitempty"`
	Counts         linearizability.Counts `json:"counts"`
	Mapping        *Mapping               `json:"mapping,omitempty"`
	Violation      *Violation             `json:"violation,omitempty"`
	// Violations is the number of violations with each pattern, such as "stale-read". For registers, it is the number of keys.
	Violations map[linearizability.Pattern]int `json:"violations,omitempty"`
	// Sentences describes the first violation of each pattern, except for registers and transactions.
	Sentences map[linearizability.Pattern]string `json:"sentences,omitempty"`
	// Firsts are the violations that Sentences describes, the earliest first.
	Firsts []Violation `json:"-"`
	// Unsettled are the keys whose final reads ended too early for a model that gives the nodes time to agree.
	Unsettled []string `json:"unsettled,omitempty"`
	Checks    []Check  `json:"checks,omitempty"`
	// Keys are the keys with a violation, for a drawing.
	Keys       []linearizability.KeyReport `json:"-"`
	*Isolation                             // only for transactions
}

// Check is the result of one checker.
type Check struct {
	Name      string                  `json:"name"`
	Verdict   linearizability.Verdict `json:"verdict"`
	Reason    string                  `json:"reason,omitempty"`     // if the verdict is PASS, what was checked
	CheckedBy string                  `json:"checked_by,omitempty"` // see linearizability.Finding
}

// Include adds the result of a checker. The worst verdict counts. A verdict other than PASS, FAIL and UNKNOWN means that the checker had
// nothing to check, and does not count.
func (r *Result) Include(c Check) {
	r.Checks = append(r.Checks, c)
	switch {
	case c.Verdict != linearizability.Pass && c.Verdict != linearizability.Fail && c.Verdict != linearizability.Undecided:
	case r.Verdict == "":
		r.Verdict, r.Reason = c.Verdict, ""
		if c.Verdict != linearizability.Pass {
			r.Reason = c.Reason
		}
	case r.Verdict.Worse(c.Verdict) != r.Verdict:
		r.Verdict, r.Reason = c.Verdict, c.Reason
	}
}

// File reads and judges a history file, or a store directory of Jepsen.
func File(ctx context.Context, path string, o Options) (Result, error) {
	r, err := o.Scan(path)
	if err != nil {
		return Result{}, err
	}
	return r.Judge(ctx, o)
}

// historyByTimes is History without the clients' own order at equal times.
func historyByTimes(ctx context.Context, h linearizability.History, o Options) (Result, error) {
	if len(h.Operations) == 0 {
		return Result{}, errors.New("the history is empty: there is nothing to check")
	}

	ctx = WithHeader(ctx, h.Header)
	_, ofRun := h.Header.Meta["system"]
	if h.Operations[0].Kind == "txn" {
		o.Level = cmp.Or(o.Level, h.Header.Meta["level"])
		return recordedTransactions(ctx, h, o)
	}

	o.Model = cmp.Or(o.Model, h.Header.Meta[models.ModelNote])
	m, err := modelOf(h.Operations, o.Model)
	o.isOfOtherTool = o.isOfOtherTool || h.Operations[0].Origin == nil && !ofRun
	if m.name == "counter" && o.Model == "" && o.isOfOtherTool {
		m, err = modelOf(h.Operations, linearizableCounter)
	}

	if m.name == "bank" {
		o.Level = cmp.Or(o.Level, h.Header.Meta["level"])
	}
	switch {
	case o.Level == "" || err != nil:
	case m.name == "bank" || m.name == "credit-bank":
		_, err = bankCheckers(o)
	default:
		err = fmt.Errorf("the history has no transactions, so it cannot be checked against isolation level %s", o.Level)
	}
	if err == nil {
		err = o.fit(m, h.Operations)
	}
	if err != nil {
		return Result{}, err
	}

	if ofRun && o.Initial == nil { // the objects of a run begin in a known state, so nothing is guessed
		o.beginsEmpty = true
		if slices.Contains(byFunctions, m.name) {
			m.judge = checked(m.name)
		}
	}

	var r Result
	if observed(h.Operations) {
		r = m.judge(ctx, h.Operations, o)
	} else {
		r.Include(Check{Name: "reads", Verdict: linearizability.Undecided, Reason: unobserved})
	}
	if r.Violation != nil && r.Keys == nil {
		r.Keys = []linearizability.KeyReport{r.Violation.Report(h.Operations)}
	}
	r.Model, r.Counts = m.name, linearizability.Count(h.Operations)

	if r.Verdict == linearizability.Fail && o.Model == "" {
		r.tryWeaker(ctx, h, o)
	}
	if r.Verdict == linearizability.Pass && !effective(h.Operations, m, r.Initial) {
		r.Include(Check{Name: "changes", Verdict: linearizability.Undecided, Reason: unchanged})
	}
	if !ofRun {
		r.requireReads(h.Operations, o)
	}
	if r.Verdict == linearizability.Pass && m.name == "counter" && o.Model == "" && !ofRun {
		r.Checks[0].Reason += "; these are Jepsen's bounds, and --model " + linearizableCounter + " is stricter"
	}
	if h.Torn != "" {
		r.Include(Check{Name: "complete", Verdict: linearizability.Undecided, Reason: "the history is truncated, and the missing part could contain a violation: " + h.Torn})
	}
	return r, nil
}

// tryWeaker names the weaker model if it finds no violation.
// If the file shows that its test promised no more, the FAIL would rest on a guess.
func (r *Result) tryWeaker(ctx context.Context, h linearizability.History, o Options) {
	weaker := models.Eventual(r.Model)
	if r.Model == linearizableCounter {
		weaker = models.Eventual("counter")
		if r.Checks[0].Verdict == linearizability.Pass { // the reads keep the bounds
			weaker = []string{"counter"}
		}
	}
	if len(weaker) == 0 || r.Model == "registers" { // the tests of other tools all demand that registers are linearizable
		return
	}
	o.Model = weaker[0]
	again, err := historyByTimes(ctx, h, o)
	if err != nil {
		return
	}
	marked := slices.ContainsFunc(h.Operations, markedFinal)
	both := fmt.Sprintf("the verdict is %s with --model %s, and FAIL with --model %s", again.Verdict, o.Model, r.Model)
	switch {
	case again.Verdict == linearizability.Fail && !marked:
		return
	case again.Verdict == linearizability.Fail:
		r.Reason += fmt.Sprintf("; the history also violates model %s: %s", o.Model, again.Reason)
	case again.Verdict == linearizability.Pass:
		r.Reason += fmt.Sprintf("; the history satisfies model %s: if that is all the system guarantees, use --model %[1]s", o.Model)
	default:
		r.Reason += fmt.Sprintf("; model %s finds no violation but is inconclusive: if that is all the system guarantees, use --model %[1]s",
			o.Model)
	}
	r.Checks[len(r.Checks)-1].Reason = r.Reason
	switch {
	case again.Verdict == linearizability.Fail:
	case marked:
		r.withdraw("the file marks final reads, as for a system whose other reads may be stale: " + both)
	case o.test == testPassed:
		r.withdraw("results.edn says that the test passed, so it may expect a weaker guarantee: " + both)
	}
}

const unobserved = "no operation returned a result, so the checks could not find a violation"

// requireReads withdraws a PASS if the history has reads, and none of them counts. A wrong mapping can set them all aside, and leave
// only a few cas to check. A test of Jepsen that has passed by its own checker has no mapping.
func (r *Result) requireReads(ops []linearizability.Operation, o Options) {
	if r.Verdict != linearizability.Pass || o.test == testPassed {
		return
	}

	reads := 0
	for i := range ops {
		op := &ops[i]
		wasWrite := op.Origin != nil && slices.Contains(changing, op.Origin.Function) // see makeRead
		if wasWrite || op.Kind != linearizability.Get && op.Kind != "read" {
			continue
		}
		if op.Outcome == linearizability.OK {
			return
		}
		reads++
	}
	if reads > 0 {
		r.Include(Check{Name: "reads", Verdict: linearizability.Undecided,
			Reason: fmt.Sprintf("the history has %s, but each failed or has an unknown outcome, so the checks could not find a stale read", count(reads, "read"))})
	}
}

// observed reports whether the result of any operation shows the state of an object.
func observed(ops []linearizability.Operation) bool {
	for i := range ops {
		op := &ops[i]
		if op.Outcome == linearizability.OK && (op.Got != nil || slices.Contains(observers, op.Kind)) {
			return true
		}
	}
	return false
}

var observers = []linearizability.Kind{linearizability.Get, linearizability.CAS, "read", "dequeue", "acquire", "generate"}
