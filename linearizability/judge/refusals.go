package judge

import (
	"context"
	"errors"
	"slices"
	"time"

	"raftlab/internal/history/advice"
	"raftlab/linearizability"
	"raftlab/linearizability/internal/jepsen"
	"raftlab/linearizability/internal/mapping"
	"raftlab/linearizability/internal/source"
)

// A refusal lists the meanings that the user can declare. It names a whole option only after the file has passed with it, so this option
// cannot blame a correct history. Only two meanings are tried, because most others can also make a wrong history pass:
//
//   - swapped, for a flag whose name says whether an operation took effect. No reading of a cas without effect demands more.
//   - add, for the only function that writes, if its name says so and a read returns a sum. The values alone prove nothing: a broken
//     register may return 3 after the writes of 1 and 2.

// additionNames may get the meaning add in a trial. The reader does not take them for synonyms.
var additionNames = []string{"inc", "incr", "incrby"}

// askFunction asks for the meaning of a function that no model has, if the history has one.
func askFunction(err error, h jepsen.History) error {
	field := h.Reading().FunctionField
	for _, c := range h.EachCall() {
		if field == "" || c.F == "" || slices.Contains(mapping.Functions, c.F) {
			continue
		}

		rule := mapping.Rule{Field: field, Word: c.F, Meaning: "add"}
		err = rule.Ask(advice.Functions, "%w", err)
		if !slices.Contains(additionNames, c.F) {
			return err
		}
		return advice.With(err, func(r *advice.Refusal) { r.Untried = rule.String() })
	}
	return err
}

// trialTimeMax keeps a refusal quick.
const trialTimeMax = 3 * time.Second

// advise completes a refusal.
func (r Recorded) advise(ctx context.Context, err error, read mapping.Reading, o Options) error {
	refusal, found := errors.AsType[*advice.Refusal](err)
	if !found {
		return err
	}
	err = advice.Accepting(err, read.Accepted)
	if r.piped != "" {
		err = advice.Quote(err, r.piped, 1)
	}
	err = source.Quote(err, read.Files.Parts...)

	rules, _ := mapping.Parse(refusal.Untried) // the reader has written it
	if len(rules) == 1 && r.canScanAgain() && r.passesWith(ctx, rules[0], o) {
		refusal.Tried = mapping.Option(rules[0])
	}
	return err
}

// passesWith reports whether the history is correct with a further rule, and bears it out.
func (r Recorded) passesWith(ctx context.Context, rule mapping.Rule, o Options) bool {
	ctx, cancel := context.WithTimeout(ctx, trialTimeMax)
	defer cancel()

	h, err := r.scanAs(jepsen.Mapping(o.Map + "," + rule.String()))
	if err != nil || h.Reading().DeniesWrites || rule.Meaning == "add" && !showsSums(h) {
		return false
	}
	result, err := judgeReadings(ctx, &h, o)
	return err == nil && result.Verdict == linearizability.Pass
}

// showsSums reports whether a history has one word for additions, no other writes, and a read that returns more than one addition.
// All additions must have one amount, because different values may be the counts that they have returned.
func showsSums(h jepsen.History) bool {
	words := slices.DeleteFunc(slices.Clone(h.Reading().Words), func(r mapping.Rule) bool { return r.Meaning != "add" })
	history, err := linearizability.FromJepsen(h)
	if err != nil || len(words) != 1 {
		return false
	}

	amounts := map[string]bool{}
	for _, op := range history.Operations {
		switch {
		case op.Origin.Function == "add":
			amounts[op.Value] = true
		case op.Kind != "read":
			return false
		}
	}
	return len(amounts) == 1 && slices.ContainsFunc(history.Operations, func(op operation) bool {
		count, isNumber := parse[int64](output(&op))
		return isNumber && count != 0 && !amounts[*op.Got]
	})
}
