package judge

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"raftlab/internal/calls"
	"raftlab/linearizability"
)

// Checker checks one property of a history.
type Checker struct {
	Name  string
	Check func(ctx context.Context, history []linearizability.Operation) linearizability.Finding
}

// Checkers returns the checkers for one of raftlab's workloads, with o.Level and o.Limits. All workloads with transactions have the name
// "transactions". A run, `raftlab check` and History use these checkers, so they agree.
func Checkers(workload string, o Options) ([]Checker, error) {
	linearizable := Checker{"linearizable", func(ctx context.Context, ops []linearizability.Operation) linearizability.Finding {
		return linearizability.Check(ctx, ops, o.Limits).Finding()
	}}
	switch workload {
	case "registers":
		return []Checker{linearizable}, nil
	case "sessions":
		return []Checker{linearizable, {"writes were repeated", repeated}}, nil
	case "lists":
		return []Checker{perKey("lists are linearizable", listKey, "read")}, nil
	case "sets":
		return []Checker{perKey("sets are linearizable", setKey, "read")}, nil
	case "queue":
		return []Checker{perKey("first in, first out, each element at most once", queueKey, "dequeue")}, nil
	case "lock":
		return []Checker{perKey("one holder at a time", lockKey, "acquire")}, nil
	case "lease":
		return []Checker{acrossKeys("keys expire on time", leases, calls.Exists)}, nil
	case "watch":
		return []Checker{acrossKeys("streams have all events in order", feeds, calls.Watch)}, nil
	case "versions":
		return []Checker{acrossKeys("the past does not change", versions, calls.ReadAt)}, nil
	case "ids":
		return []Checker{perKey("ids are unique", idKey, "generate")}, nil
	case "bank":
		return bankCheckers(o)
	case "transactions":
		return transactionCheckers(o)
	}
	return nil, fmt.Errorf("%w %q", errNoCheckers, workload)
}

var errNoCheckers = errors.New("raftlab has no checkers for the workload")

// checked judges a history with the checkers of a workload.
func checked(workload string) func(context.Context, []linearizability.Operation, Options) Result {
	return func(ctx context.Context, ops []linearizability.Operation, o Options) (r Result) {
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
	r.Isolation = cmp.Or(r.Isolation, evidence.Isolation)
	if f.Verdict == linearizability.Fail && r.Violation == nil {
		r.Violation, r.Violations, r.Sentences = evidence.Violation, evidence.Violations, evidence.Sentences
		if f.Report != nil {
			r.failingKeys(ops, *f.Report)
		}
		if r.Violation == nil {
			r.Violation = proved(ops, "", f.Reason, f.Operations)
		}
	}
	r.Include(Check{Name: name, Verdict: f.Verdict, Reason: cmp.Or(f.Reason, f.Examined)})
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
		f := findings{timersChanged: timersChanged(ctx)}
		keys := check(ctx, history, &f)
		f.reads = 0
		for i := range history {
			if history[i].Outcome == linearizability.OK && history[i].Kind == observer {
				f.reads++
			}
		}
		if f.reads == 0 && f.unclear == "" {
			f.unclear = fmt.Sprintf("none of the operations [%s] succeeded, so the checker could not find a violation", observer)
		}
		r := f.result(name, "")
		finding := linearizability.Finding{Verdict: r.Verdict, Reason: r.Reason, Evidence: r, Examined: count(len(history), "operation") + " on " + count(keys, "key")}
		if f.timersChanged && (observer == "acquire" || observer == calls.Exists) {
			finding.Examined += "; not how long leases last, because faults changed the timers of nodes"
		}
		if r.Violation != nil {
			for _, op := range r.Violation.Operations {
				finding.Operations = append(finding.Operations, op.Number)
			}
		}
		return finding
	}}
}

// eachKey calls `check` with the operations on each key until ctx ends, and returns the number of keys.
func (f *findings) eachKey(ctx context.Context, history []linearizability.Operation, check func([]linearizability.Operation, *findings)) int {
	keys := linearizability.ByKey(history)
	for i, ops := range keys {
		if ctx.Err() != nil {
			f.unclear = fmt.Sprintf("the check ended early, after %d of %d keys: %v", i, len(keys), context.Cause(ctx))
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
