package judge

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"raftlab/linearizability"
)

// Violation names the operations that contradict each other.
type Violation struct {
	Pattern    linearizability.Pattern `json:"pattern,omitempty"`
	Key        string                  `json:"key,omitempty"`
	Sentence   string                  `json:"sentence"`
	Operations []Operation             `json:"operations"` // the first one shows the violation
}

// Operation is an operation of a violation. Its place in the file is the line of its call, or its number: 1 for the first call.
type Operation struct {
	Line     int     `json:"line,omitempty"`
	Number   int64   `json:"number"`
	Process  int     `json:"process"`
	Node     string  `json:"node,omitempty"`
	Function string  `json:"function"`
	Value    string  `json:"value,omitempty"`
	Expected string  `json:"expected,omitempty"`
	Outcome  string  `json:"outcome"`
	Result   *string `json:"result,omitempty"`
}

func describe(op *linearizability.Operation) Operation {
	o := Operation{Number: op.ID, Process: op.Process, Node: op.Node, Function: string(op.Kind), Value: op.Value,
		Expected: op.Expect, Outcome: string(op.Outcome), Result: op.Got}
	if op.Origin != nil {
		o.Line, o.Function = op.Origin.Line, op.Origin.Function
	}
	return o
}

// proved returns the violation that a checker has found. The sentence may come without a pattern or a key.
func proved(ops []linearizability.Operation, pattern linearizability.Pattern, sentence string, ids []int64) *Violation {
	v := &Violation{Pattern: pattern, Sentence: sentence, Operations: []Operation{}}
	byID := make(map[int64]*linearizability.Operation, len(ops))
	for i := range ops {
		byID[ops[i].ID] = &ops[i]
	}
	for _, id := range ids {
		if op := byID[id]; op != nil {
			v.Key = op.Key
			v.Operations = append(v.Operations, describe(op))
		}
	}
	return v
}

// Report returns the violation as the report on its key, for a drawing.
func (v *Violation) Report(ops []linearizability.Operation) linearizability.KeyReport {
	k := linearizability.KeyReport{Key: v.Key, Verdict: linearizability.Fail, Message: v.Sentence,
		Explanation: &linearizability.Explanation{Pattern: v.Pattern, Sentence: v.Sentence}}
	for i := range ops {
		if ops[i].Key == v.Key && ops[i].Process >= 0 {
			k.Counts.Add(ops[i].Outcome)
		}
	}
	for _, op := range v.Operations {
		k.Explanation.Operations = append(k.Explanation.Operations, op.Number)
	}
	return k
}

// findings collects the violations of one check.
type findings struct {
	found   []found
	reads   int    // successful operations that could have shown a violation
	unclear string // why the check cannot decide
	lacking string // the last such reason that a longer history would remove

	notes
	unsettled []string // see Result.Unsettled
}

type found struct {
	at time.Duration // return time of the operation that shows the violation; the report names the earliest
	Violation
}

func (f *findings) add(pattern linearizability.Pattern, shownBy *linearizability.Operation, others []*linearizability.Operation, format string, args ...any) {
	v := Violation{Pattern: pattern, Key: shownBy.Key, Sentence: fmt.Sprintf(format, args...), Operations: []Operation{describe(shownBy)}}
	for _, op := range others {
		v.Operations = append(v.Operations, describe(op))
	}
	f.found = append(f.found, found{shownBy.Return, v})
}

// result returns the verdict of a check that can find a violation only in the result of a read.
func (f *findings) result(name, passed string) Result {
	c := Check{Name: name, Verdict: linearizability.Pass, Reason: passed}
	r := Result{Unsettled: f.unsettled}
	switch {
	case len(f.found) > 0:
		slices.SortStableFunc(f.found, func(a, b found) int { return cmp.Compare(a.at, b.at) })
		first := f.found[0]
		c.Verdict, c.Reason, r.Violation = linearizability.Fail, first.Sentence, &first.Violation
		if more := len(f.found) - 1; more > 0 {
			c.Reason += fmt.Sprintf("; violations: %d", more+1)
		}
		r.Violations, r.Sentences = map[linearizability.Pattern]int{}, map[linearizability.Pattern]string{}
		for _, v := range f.found {
			if r.Violations[v.Pattern]++; r.Violations[v.Pattern] == 1 {
				r.Sentences[v.Pattern] = v.Sentence
				r.Firsts = append(r.Firsts, v.Violation)
			}
		}
	case f.unclear != "":
		c.Verdict, c.Reason = linearizability.Undecided, f.unclear
	case f.reads == 0:
		c.Verdict, c.Reason = linearizability.Undecided, "no operation returned a result, so the check could not find a violation"
	}
	r.Include(c)
	return r
}

// count returns a number with its noun, such as "1 read" or "2 reads".
func count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
