package judge

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"raftlab/internal/history/models"
	"raftlab/linearizability"
	"raftlab/linearizability/internal/jepsen"
	"raftlab/linearizability/internal/store"
)

// The other files of a store directory answer questions that its history leaves open. Options win over them.

// maelstromModels are the models of Maelstrom's workloads on single objects; see the checkers in its src/maelstrom/workload. Its keys
// begin absent, and its counters with 0.
var maelstromModels = map[string]string{
	"lin-kv": "registers", "g-counter": "g-counter", "pn-counter": "g-counter", "g-set": "eventual-set", "broadcast": "eventual-set",
	"unique-ids": "ids",
}

// completed adds what the command line of the test says. The sentence tells the user about it.
func (o Options) completed(test store.Test, h jepsen.History) (_ Options, says string, err error) {
	o.test = test.Valid
	model := maelstromModels[test.Workload]
	switch {
	case (test.Workload == "echo" || test.Workload == "kafka") && o.Model == "":
		return o, "", fmt.Errorf("raftlab has no model for Maelstrom's workload %s", test.Workload)
	case model != "" && cmp.Or(models.Name(o.Model), model) == model:
		o.Model, o.beginsEmpty = model, true
		says = fmt.Sprintf("jepsen.log names Maelstrom's workload %s, so the model is %s, and each object begins empty", test.Workload, model)
	case len(test.Levels) > 0 && o.Level == "" && Transactional(h):
		o.Level = strongest(test.Levels)
		says = "jepsen.log names the level " + o.Level
		if o.Level == "" {
			o.unclearLevels = strings.Join(test.Levels, ", ")
			says = ""
		}
	}
	return o, says, nil
}

// strongest returns the level that includes all others. It returns nothing if there is none, or if a name is not known.
func strongest(names []string) string {
	var all []promise
	for _, name := range names {
		p, err := promised(Options{Level: name})
		if err != nil {
			return ""
		}
		all = append(all, p)
	}
	for i, p := range all {
		if !slices.ContainsFunc(all, func(other promise) bool { return other != p && !p.needs.Includes(other.enough) }) {
			return names[i]
		}
	}
	return ""
}

// These are the verdicts of Options.test.
const (
	testPassed = "true"
	testFailed = "false"
)

// compareWithTest withdraws a verdict that needs a guess and contradicts the test.
// It mentions each other PASS that the test does not share.
func (r *Result) compareWithTest(o Options) {
	switch {
	case r.Verdict == linearizability.Fail && o.unclearLevels != "":
		r.withdraw(fmt.Sprintf("jepsen.log names the levels %s, which match no single raftlab level; choose one with --level", o.unclearLevels))
	case r.Verdict != linearizability.Pass || o.test != testFailed:
	case r.InitialGuessed:
		r.withdraw(fmt.Sprintf("results.edn says that the test failed, and the history is correct only if it began with %s, "+
			"as the first reads show; say how it began with --initial", *r.Initial))
	default:
		r.Include(Check{Name: "store directory", Verdict: linearizability.Pass,
			Reason: "results.edn says that the test failed, perhaps by a rule that this model does not have"})
	}
}
