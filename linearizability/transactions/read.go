package transactions

import (
	"fmt"
	"slices"
	"strings"

	"raftlab/internal/history/advice"
	"raftlab/internal/history/memory"
	"raftlab/linearizability/internal/jepsen"
)

const (
	sampleTransactions = 10_000 // their mean length shows how many operations a history has
	transactionBytes   = 100    // the least memory for a transaction with its operations
)

// FromJepsen converts the transactions of a Jepsen test or of elle-cli, such as [[:append x 1] [:r y nil]]. The ID of a transaction is
// the index of its call in the history.
func FromJepsen(recorded jepsen.History) (*History, error) {
	if err := memory.Room(int64(recorded.Len()) * transactionBytes); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrHistory, err)
	}
	h := &History{txns: slices.Grow([]txn(nil), recorded.Len())}
	var operations []Operation
	processes := map[string]int64{}
	keywords := keywordKeys{}
	var calls, completions jepsen.Values
	var elements []int64 // of all reads of a transaction; Add copies them
	for i, c := range recorded.EachCall() {
		t := Transaction{ID: int64(c.Index), Call: int64(c.Time), Return: int64(c.Return), Operations: operations[:0]}
		if i == sampleTransactions { // growing step by step would take several times the memory
			h.ops = slices.Grow(h.ops, recorded.Len()/i*len(h.ops)*11/10)
		}
		process, known := processes[c.Process]
		if !known || c.Process == "" { // without processes, no order of a client is known
			process, known = whole(c.Process)
			if !known || process < 0 {
				process = -int64(i) - 1
			}
			processes[c.Process] = process
		}
		t.Process = process
		given := calls.Of(c.Event)
		steps := given
		switch c.Outcome() {
		case jepsen.OK:
			t.Outcome, steps = Committed, completions.Of(c.Done)
		case jepsen.Fail:
			t.Outcome = Aborted
		}
		list, ok := steps.(jepsen.List)
		if !ok {
			return nil, refuse(c, "the value of a transaction must be a list of operations, such as [[:append x 1] [:r y nil]], not %s", jepsen.Text(steps))
		}
		if t.Outcome == Committed && !repeats(given, steps) {
			return nil, refuse(c, "the transaction was called with %s, but returned with %s in line %d; a completion must repeat the operations of its call. Are the lines in the right order?",
				jepsen.Text(given), jepsen.Text(steps), c.Done.Line)
		}
		elements = elements[:0]
		for _, step := range list {
			o, err := h.operation(step, &elements)
			if err == nil {
				err = keywords.check(o.Key, step.(jepsen.List)[1])
			}
			if err != nil {
				return nil, refuse(c, "%w", err)
			}
			t.Operations = append(t.Operations, o)
		}
		operations = t.Operations
		if err := h.Add(t); err != nil {
			return nil, err
		}
	}
	return h, nil
}

// keywordKeys says for the name of each key whether the file writes it with a colon.
type keywordKeys map[string]bool

// check refuses a file with both :x and "x", because reports name both keys x.
func (k keywordKeys) check(name string, key any) error {
	hasColon := strings.HasPrefix(jepsen.Text(key), ":")
	hadColon, known := k[name]
	if known && hadColon != hasColon {
		return fmt.Errorf("the file has the keys :%s and %[1]s, which would count as one; rename one of them", name)
	}
	if !known {
		k[strings.Clone(name)] = hasColon
	}
	return nil
}

// repeats reports whether a completion has the operations of its call. Only the results of reads can differ.
func repeats(call, done any) bool {
	given, ok := call.(jepsen.List)
	return !ok || slices.EqualFunc(given, done.(jepsen.List), func(a, b any) bool {
		before, _ := a.(jepsen.List)
		after, _ := b.(jepsen.List)
		before, after = withResult(before), withResult(after)
		if len(before) != 3 || len(after) != 3 {
			return len(before) == len(after)
		}
		read := before[2] == nil || strings.HasPrefix(jepsen.Name(before[0]), "r")
		return jepsen.Text(before[0]) == jepsen.Text(after[0]) && jepsen.Text(before[1]) == jepsen.Text(after[1]) && (read || jepsen.Text(before[2]) == jepsen.Text(after[2]))
	})
}

// withResult returns [:r x nil] for [:r x], because Clojure reads the missing part as nil.
func withResult(step jepsen.List) jepsen.List {
	if len(step) != 2 {
		return step
	}
	if f := jepsen.Name(step[0]); f != "r" && f != "read" {
		return step
	}
	return jepsen.List{step[0], step[1], nil}
}

func (h *History) operation(step any, into *[]int64) (Operation, error) {
	parts, _ := step.(jepsen.List)
	parts = withResult(parts)
	if len(parts) != 3 {
		return Operation{}, fmt.Errorf("an operation must have three parts, such as [:append x 1], not %s", jepsen.Text(step))
	}
	o := Operation{Key: strings.TrimPrefix(jepsen.Text(parts[1]), ":")}
	elements, several := parts[2].(jepsen.List)
	switch f := jepsen.Name(parts[0]); {
	case (f == "r" || f == "read") && parts[2] == nil:
		o.Kind = ReadEmpty
	case (f == "r" || f == "read") && several:
		first := len(*into)
		for _, element := range elements {
			*into = append(*into, h.Value(jepsen.Text(element)))
		}
		o.Kind, o.List = ReadList, (*into)[first:]
	case f == "r" || f == "read":
		o.Kind, o.Value = ReadValue, h.Value(jepsen.Text(parts[2]))
	case f != "append" && f != "w" && f != "write":
		return o, fmt.Errorf("the operation %s is not known; a transaction has the operations :append, :r and :w", jepsen.Text(step))
	case parts[2] == nil || several:
		return o, fmt.Errorf("%s must write one value; a register cannot be emptied, because many reads could then have the same result", jepsen.Text(step))
	default:
		o.Kind, o.Value = Write, h.Value(jepsen.Text(parts[2]))
		if f == "append" {
			o.Kind = Append
		}
	}
	return o, nil
}

// refuse is fmt.Errorf for a call that is no transaction.
func refuse(c *jepsen.Call, format string, args ...any) error {
	err := fmt.Errorf("%w: %w", ErrHistory, advice.At(c.Line, format, args...))
	return advice.Accepting(err, "{:process 0, :type :invoke, :f :txn, :value [[:append :x 1] [:r :y nil]]}")
}
