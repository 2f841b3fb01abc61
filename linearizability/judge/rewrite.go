package judge

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"raftlab/linearizability"
	"raftlab/linearizability/internal/jepsen"
)

// leaveOut removes the calls of the listed functions, and says how many they were.
func leaveOut(h *jepsen.History, list string) (string, error) {
	var parts []string
	for _, f := range words(list) {
		before := h.Len()
		if *h = h.Without(strings.TrimPrefix(f, ":")); h.Len() == before {
			return "", fmt.Errorf("the history has no call of the function %s that could be ignored", f)
		}
		if h.Len() == 0 {
			return "", fmt.Errorf("the history has only the ignored functions %s, so there is nothing to check", list)
		}
		parts = append(parts, fmt.Sprintf("calls of %s: %d", f, before-h.Len()))
	}
	return strings.Join(parts, "; "), nil
}

// readNil gives successful reads of nil the assumed meaning. It returns the first one of an object that is no register; registers judges
// its own.
func (a assumptions) readNil(ops []linearizability.Operation, o Options) (first *linearizability.Operation) {
	var nothing *string
	for i := range ops {
		op := &ops[i]
		if op.Origin == nil || !op.Origin.Nil {
			continue
		}
		if op.Kind == linearizability.Get {
			op.Origin.Absent = op.Origin.Absent || a[nilEmpty]
			if a[nilUnknown] && !op.Origin.Absent {
				op.Outcome = linearizability.Failed // the checkers leave it out, and unlike after an unknown outcome, its process may go on
			}
			continue
		}
		if first == nil {
			first, nothing = op, emptyObject(ops, o)
		}
		if a[nilEmpty] {
			op.Outcome, op.Got = linearizability.OK, nothing
		}
	}
	return first
}

// readSteps gives the assumed amount to each increment and decrement that is called without one, but returns a number other than 1. It
// returns the first of them.
func (a assumptions) readSteps(h jepsen.History, ops []linearizability.Operation) (first *linearizability.Operation) {
	if len(ops) != h.Len() || !slices.ContainsFunc(ops, func(op linearizability.Operation) bool { return op.Kind == "add" }) {
		return nil
	}
	steps := map[string]string{"increment": "1", "decrement": "-1"}
	for i, c := range h.EachCall() {
		step, op := steps[c.F], &ops[i]
		if step == "" || op.Value == step {
			continue
		}
		given := c.Value()
		if tuple, _ := given.(jepsen.List); len(tuple) == 2 {
			given = tuple[1]
		}
		if given != nil {
			continue
		}
		if first = cmp.Or(first, op); a[stepsOfOne] {
			op.Value = step
		}
	}
	return first
}

// emptyObject returns the result of a read of an object without content.
func emptyObject(ops []linearizability.Operation, o Options) *string {
	m, _ := modelOf(ops, o.Model) // History reports the error
	switch {
	case strings.HasSuffix(m.name, "counter"):
		return linearizability.Value("0")
	case strings.HasSuffix(m.name, "bank"):
		return linearizability.Value("{}")
	}
	return linearizability.Value("[]")
}

// keysWithin returns the key in the value of each call, if a single register only holds values such as [key value] or {:key k, :value v}.
// A read that returned no such value has no key.
func keysWithin(h jepsen.History, ops []linearizability.Operation) (keys []string) {
	if len(ops) != h.Len() {
		return nil
	}
	for i, c := range h.EachCall() {
		key := ""
		switch op := &ops[i]; {
		case op.Key != ops[0].Key || op.Kind != linearizability.Get && op.Kind != linearizability.Put:
			return nil
		case op.Kind == linearizability.Put:
			if key = keyWithin(c.Value()); key == "" || op.Value != jepsen.Text(c.Value()) { // the second: FromJepsen has found the key
				return nil
			}
		case op.Got != nil:
			key = keyWithin(c.Done.Value())
		}
		keys = append(keys, key)
	}
	return keys
}

func keyWithin(value any) string {
	switch v := value.(type) {
	case jepsen.List:
		if len(v) == 2 {
			return jepsen.Text(v[0])
		}
	case jepsen.Map:
		for _, e := range v {
			if slices.Contains([]string{"key", "k", "id"}, strings.ToLower(jepsen.Name(e.Key))) {
				return jepsen.Text(e.Value)
			}
		}
	}
	return ""
}

// splitBy gives each operation its key. A read of nothing does not say which key it read, so it shows nothing.
func splitBy(keys []string, ops []linearizability.Operation) {
	for i, key := range keys {
		if op := &ops[i]; key != "" {
			op.Key = key
		} else if op.Got == nil {
			op.Outcome = linearizability.Failed
		}
	}
}
