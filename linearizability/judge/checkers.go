package judge

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"raftlab/internal/history/calls"
	"raftlab/internal/history/models"
	"raftlab/linearizability"
)

// Checker checks one property of a history.
type Checker struct {
	Name  string
	Check func(ctx context.Context, history []linearizability.Operation) linearizability.Finding
}

// Checkers returns the checkers for one of raftlab's workloads, with o.Model, o.Level and o.Limits. All workloads with transactions have
// the name "transactions". A run, `raftlab check` and History use these checkers, so they agree.
func Checkers(workload string, o Options) ([]Checker, error) {
	first := Checker{"linearizable", func(ctx context.Context, ops []linearizability.Operation) linearizability.Finding {
		return linearizability.Check(ctx, ops, o.Limits).Finding()
	}}
	model := cmp.Or(models.Name(o.Model), models.Usual(workload))
	if !models.Fits(model, workload) {
		return nil, fmt.Errorf("model %s cannot check the %s workload", o.Model, workload)
	}
	if name, special := modelChecks[model]; special {
		first = modelChecker(name, model)
		if workload != "sessions" {
			return []Checker{first}, nil
		}
	}
	switch workload {
	case "registers":
		return []Checker{first}, nil
	case "sessions":
		return []Checker{first, {"writes were repeated", repeated}}, nil
	case "lists":
		return []Checker{collections("lists are linearizable", listKey, listModel)}, nil
	case "sets":
		return []Checker{collections("sets are linearizable", setKey, setModel)}, nil
	case "queue":
		return []Checker{perKey("first in, first out, each element at most once", queueKey, "dequeue")}, nil
	case "lock":
		return []Checker{acrossKeys("one holder at a time", locks, "acquire")}, nil
	case "lease":
		return []Checker{acrossKeys("keys expire on time", leases, calls.Exists)}, nil
	case "watch":
		return []Checker{acrossKeys("streams have all events in order", feeds, calls.Watch)}, nil
	case "versions":
		return []Checker{acrossKeys("the past does not change", versions, calls.ReadAt)}, nil
	case "trees":
		return []Checker{acrossKeys("each reply fits its log index", trees, calls.Query)}, nil
	case "mixed":
		return []Checker{onlyRegisters(first)}, nil
	case "ids":
		return []Checker{perKey("ids are unique", idKey, "generate")}, nil
	case "bank":
		return bankCheckers(o)
	case "transactions":
		return transactionCheckers(o)
	}
	return nil, fmt.Errorf("%w %q", errNoCheckers, workload)
}

// onlyRegisters returns a checker that leaves out all operations but those on registers.
func onlyRegisters(c Checker) Checker {
	functions := kinds{linearizability.Get, linearizability.Put, linearizability.Delete, linearizability.CAS}
	isOther := func(op linearizability.Operation) bool { return !slices.Contains(functions, op.Kind) }
	return Checker{c.Name, func(ctx context.Context, ops []linearizability.Operation) linearizability.Finding {
		return c.Check(ctx, slices.DeleteFunc(slices.Clone(ops), isOther))
	}}
}

var errNoCheckers = errors.New("raftlab has no checkers for the workload")

// modelChecks are the names of the checks of those models that Checkers takes from the table of models.
var modelChecks = map[string]string{
	models.EventualRegisters: "no write is lost or invented", "eventual-set": "no element is lost", "final-set": "no element is lost",
	"unordered-queue": "no element is lost or invented", "at-least-once-queue": "no element is lost or invented",
	"counter": "counter", "g-counter": "counter", "credit-bank": conserved,
}

// modelChecker returns the checker of a model for a run, whose objects begin in a known state.
func modelChecker(name, model string) Checker {
	return Checker{name, func(ctx context.Context, ops []linearizability.Operation) linearizability.Finding {
		m, _ := modelOf(ops, model) // the name is known
		r := m.judge(ctx, ops, Options{beginsEmpty: true})
		examined := count(len(ops), "operation")
		if r.Verdict == linearizability.Pass {
			examined = r.Checks[0].Reason
		}
		return r.finding(examined + "; model " + model)
	}}
}

// finding returns the result as that of one checker.
func (r Result) finding(examined string) linearizability.Finding {
	f := linearizability.Finding{Verdict: r.Verdict, Reason: r.Reason, Evidence: r, Examined: examined}
	if r.Violation != nil {
		for _, op := range r.Violation.Operations {
			f.Operations = append(f.Operations, op.Number)
		}
	}
	return f
}

// checked judges a history with the checkers of a workload.
func checked(workload string) func(context.Context, []linearizability.Operation, Options) Result {
	return func(ctx context.Context, ops []linearizability.Operation, o Options) (r Result) {
		o.Model = ""
		checkers, _ := Checkers(workload, o) // History has checked the level
		for _, c := range checkers {
			r.Found(ops, c.Name, c.Check(ctx, ops))
		}
		return r
	}
}

// Found adds the finding of a checker with its evidence. The result keeps the first violation.
func (r *Result) Found(ops []linearizability.Operation, name string, f linearizability.Finding) {
	evidence, _ := f.Evidence.(Result)
	r.Isolation, r.Unsettled = cmp.Or(r.Isolation, evidence.Isolation), append(r.Unsettled, evidence.Unsettled...)
	if f.Verdict == linearizability.Fail && r.Violation == nil {
		r.Violation, r.Violations, r.Sentences = evidence.Violation, evidence.Violations, evidence.Sentences
		if f.Report != nil {
			r.failingKeys(ops, *f.Report)
		}
		if r.Violation == nil {
			r.Violation = proved(ops, "", f.Reason, f.Operations)
		}
	}
	r.Include(Check{Name: name, Verdict: f.Verdict, Reason: cmp.Or(f.Reason, f.Examined), CheckedBy: f.CheckedBy})
}

// failingKeys enters the registers that are not linearizable, and counts their patterns.
func (r *Result) failingKeys(ops []linearizability.Operation, report linearizability.Report) {
	r.Keys = report.Failing()
	for _, k := range r.Keys {
		if k.Explanation == nil {
			continue
		}
		if r.Violations == nil {
			r.Violations = map[linearizability.Pattern]int{}
			r.Violation = proved(ops, k.Explanation.Pattern, k.Explanation.Sentence, k.Explanation.Operations)
		}
		r.Violations[k.Explanation.Pattern]++
		if k.Lost {
			r.Violations[linearizability.LostWrite]++
		}
	}
}

// perKey returns a checker that calls `check` once for each key, with the operations on this key. Only operations of the kind
// `observer` can show a violation, such as reads. If none of them succeeded, the verdict is Undecided.
func perKey(name string, check func(ops []linearizability.Operation, f *findings), observer linearizability.Kind) Checker {
	return acrossKeys(name, func(ctx context.Context, history []linearizability.Operation, f *findings) int {
		return f.eachKey(ctx, history, check)
	}, observer)
}

// acrossKeys is perKey for a check of the whole history, which returns the number of keys.
func acrossKeys(name string, check func(context.Context, []linearizability.Operation, *findings) int, observer linearizability.Kind) Checker {
	return Checker{name, func(ctx context.Context, history []linearizability.Operation) linearizability.Finding {
		f := findings{notes: notesOf(ctx)}
		keys := check(ctx, history, &f)
		f.reads = 0
		for i := range history {
			if history[i].Outcome == linearizability.OK && history[i].Kind == observer {
				f.reads++
			}
		}
		if f.reads == 0 && f.unclear == "" {
			f.lacks(fmt.Sprintf("none of the operations [%s] succeeded, so the checker could not find a violation", observer))
		}
		finding := f.result(name, "").finding(count(len(history), "operation") + " on " + count(keys, "key"))
		finding.Scarce = finding.Verdict == linearizability.Undecided && f.unclear == f.lacking
		if f.timersChanged && (observer == "acquire" || observer == calls.Exists) {
			finding.Examined += "; lease durations not covered, because faults changed the nodes' timers"
		}
		return finding
	}}
}

// lacks notes that a history is too short for the checker.
func (f *findings) lacks(why string) {
	f.unclear = why
	f.lacking = why
}

// eachKey calls `check` with the operations on each key until ctx ends, and returns the number of keys.
func (f *findings) eachKey(ctx context.Context, history []linearizability.Operation, check func([]linearizability.Operation, *findings)) int {
	keys := linearizability.ByKey(history)
	for i, ops := range keys {
		if ctx.Err() != nil {
			f.unclear = fmt.Sprintf("the check stopped after %d of %d keys: %v", i, len(keys), context.Cause(ctx))
			break
		}
		check(ops, f)
	}
	return len(keys)
}

// elementsOf returns the result of a read of a list or set. A read of nothing has no elements. If the result is no list, elementsOf returns
// false and sets f.unclear.
func elementsOf(read *linearizability.Operation, f *findings) (elements []string, ok bool) {
	if read.Got == nil || *read.Got == "" {
		return nil, true
	}
	err := json.Unmarshal([]byte(*read.Got), &elements)
	if err != nil {
		f.unclear = read.Name() + " must return a JSON array of strings: " + err.Error()
	}
	return elements, err == nil
}
