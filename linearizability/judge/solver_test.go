package judge

import (
	"fmt"
	"os/exec"
	"strings"

	"raftlab/linearizability/internal/jepsen"
)

// solverFinds asks the solver z3 whether the transactions of a register test have an order that explains every read and respects real time.
// The problem is stated as in the definition, and shares no code with the checker: each transaction takes effect at one moment between its
// call and its return, and each read returns the last value that was written before this moment.
func solverFinds(h jepsen.History) (bool, error) {
	type write struct {
		txn   int
		value string
	}
	before := func(a, b int) bool { // a returned before b was called, so the solver need not be told
		return h.Calls[a].Done != nil && h.Calls[a].Outcome() == jepsen.OK && h.Calls[a].Return < h.Calls[b].Time
	}
	var problem strings.Builder
	say := func(format string, args ...any) { fmt.Fprintf(&problem, format+"\n", args...) }
	say("(set-logic QF_IDL)")
	scale := len(h.Calls) + 1 // so that all transactions have room between two events
	writes, reads := map[string][]write{}, make([]map[string]string, len(h.Calls))
	for i := range h.Calls {
		c := &h.Calls[i]
		say("(declare-const t%d Int)(declare-const done%d Bool)(assert (> t%d %d))", i, i, i, int(c.Time)*scale)
		event := c.Event
		switch c.Outcome() {
		case jepsen.OK:
			event = c.Done
			say("(assert (and done%d (< t%d %d)))", i, i, int(c.Return)*scale)
		case jepsen.Fail:
			say("(assert (not done%d))", i)
		}
		last := map[string]string{} // the writes of this transaction; only the last one to a key is visible to others
		reads[i] = map[string]string{}
		for _, operation := range event.Value().(jepsen.List) {
			o := operation.(jepsen.List)
			key, value := jepsen.Text(o[1]), jepsen.Text(o[2])
			_, own := last[key]
			switch {
			case jepsen.Name(o[0]) == "w":
				last[key] = value
			case !own && c.Outcome() == jepsen.OK:
				reads[i][key] = value
			}
		}
		for key, value := range last {
			writes[key] = append(writes[key], write{i, value})
		}
	}
	for reader, values := range reads {
		for key, value := range values {
			source := -1 // the initial state
			for _, w := range writes[key] {
				if w.value == value {
					source = w.txn
				}
			}
			if source >= 0 {
				say("(assert (and done%d (< t%d t%d)))", source, source, reader)
			} else if value != jepsen.Text(nil) {
				return false, nil // the value was never written, or was overwritten before its transaction committed
			}
			for _, w := range writes[key] {
				switch {
				case w.txn == reader || w.txn == source || before(reader, w.txn) || source >= 0 && before(w.txn, source):
				case source < 0:
					say("(assert (or (not done%d) (> t%d t%d)))", w.txn, w.txn, reader)
				default:
					say("(assert (or (not done%d) (> t%d t%d) (< t%d t%d)))", w.txn, w.txn, reader, w.txn, source)
				}
			}
		}
	}
	say("(check-sat)")
	z3 := exec.Command("z3", "-in", "-T:300")
	z3.Stdin = strings.NewReader(problem.String())
	answer, err := z3.CombinedOutput()
	switch text := strings.TrimSpace(string(answer)); text {
	case "sat":
		return true, nil
	case "unsat":
		return false, nil
	default:
		return false, fmt.Errorf("z3 answered %.200q: %w", text, err)
	}
}
