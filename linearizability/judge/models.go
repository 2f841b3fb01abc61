package judge

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"raftlab/internal/history/calls"
	"raftlab/internal/history/models"
	"raftlab/linearizability"
)

// model is a kind of object with its checkers.
type model struct {
	name    string
	about   string
	judge   func(context.Context, []linearizability.Operation, Options) Result
	changes kinds // the functions other than reads
	begins  beginning
}

// allModels returns the models that Options.Model can name.
func allModels() []model {
	return []model{
		{"registers", "each register is linearizable", registers, kinds{linearizability.Put, linearizability.CAS, linearizability.Delete}, anyValue},
		{models.EventualRegisters, "reads may be stale, but no acknowledged write is lost and no value is invented", eventualRegisters,
			kinds{linearizability.Put, linearizability.CAS, linearizability.Delete}, anyValue},
		{"mutex", "one holder at a time", registers, kinds{linearizability.CAS}, nothing},
		{"strings", "registers with put, append and get, as in porcupine's tests", texts, kinds{linearizability.Put, linearizability.Delete, "append"}, anyValue},
		{linearizableCounter, "each counter is linearizable", linearizableCounters, kinds{"add"}, wholeNumber},
		{"counter", "each read lies between the acknowledged and the attempted additions, as in Jepsen", counters, kinds{"add"}, wholeNumber},
		{"g-counter", "the final reads show the sum of the additions; other reads may be stale", eventualCounters, kinds{"add"}, wholeNumber},
		{"lists", "each list is linearizable", checked("lists"), kinds{"append"}, nothing},
		{"sets", "each set is linearizable", checked("sets"), kinds{"add"}, nothing},
		{"eventual-set", "an added element eventually appears and stays; reads may be stale", eventualSets, kinds{"add"}, nothing},
		{"final-set", "the last read shows each added element; other reads do not count", finalSets, kinds{"add"}, nothing},
		{"queue", "first in, first out, each element once", checked("queue"), kinds{"enqueue", "dequeue"}, nothing},
		{"unordered-queue", "each element once, in any order", unorderedQueues(false), kinds{"enqueue", "dequeue"}, nothing},
		{"at-least-once-queue", "each element once or more, in any order", unorderedQueues(true), kinds{"enqueue", "dequeue"}, nothing},
		{"lock", "locks with leases and fencing tokens", checked("lock"), kinds{"acquire", "release", calls.Await, calls.Renew, calls.FencedWrite}, nothing},
		{"lease", "keys expire neither early nor very late", checked("lease"), kinds{calls.Grant, calls.Refresh, calls.Exists}, nothing},
		{"watch", "each stream has all events of its feed in order", checked("watch"), kinds{calls.Change, calls.ChangeMany, calls.Watch}, nothing},
		{"versions", "a read at a position shows the changes up to it", checked("versions"), kinds{calls.Change, calls.ChangeMany, calls.ChangeAt, calls.ReadAt}, nothing},
		{"trees", "every raftd reply matches a replay of the updates in index order", checked("trees"), kinds{calls.Update, calls.Query, calls.QueryStale}, nothing},
		{"ids", "each id is unique", checked("ids"), kinds{"generate"}, nothing},
		{"bank", "transfers conserve the total, and no balance is negative", banks(false), kinds{"transfer"}, wholeNumber},
		{"credit-bank", "transfers conserve the total; balances may be negative", banks(true), kinds{"transfer"}, wholeNumber},
	}
}

// Models describes each model in a line.
func Models() string {
	var b strings.Builder
	for _, m := range allModels() {
		fmt.Fprintf(&b, "  %-21s %s\n", m.name, m.about)
	}
	return b.String()
}

// modelOf returns the named model. Without a name, it returns the strictest model for the functions and results of the history.
func modelOf(ops []linearizability.Operation, name string) (model, error) {
	named := models.Name(name)
	if name == "" {
		var err error
		if named, err = shown(ops); err != nil {
			return model{}, err
		}
	}
	all := allModels()
	i := slices.IndexFunc(all, func(m model) bool { return m.name == named })
	if i < 0 {
		var names []string
		for _, m := range all {
			names = append(names, m.name)
		}
		return model{}, fmt.Errorf("unknown model %q; use one of %s", name, strings.Join(names, ", "))
	}
	return all[i], nil
}

// shown returns the name of the model that the functions and results show.
func shown(ops []linearizability.Operation) (string, error) {
	uses := map[linearizability.Kind]bool{}
	var got string // the first result of a read
	for i := range ops {
		uses[ops[i].Kind] = true
		if op := &ops[i]; got == "" && op.Kind == "read" && op.Got != nil {
			got = *op.Got
		}
	}
	_, object := parse[map[string]any](got)
	_, array := parse[[]any](got)
	_, number := parse[float64](got)
	switch {
	case ops[len(ops)-1].Process < 0:
		return "mutex", nil
	case uses["append"] && uses[linearizability.Get] && !uses["read"]:
		return "strings", nil
	case object && !uses["add"] && !uses["append"]:
		return "bank", nil
	case uses["transfer"] && (array || got == ""):
		return "bank", nil
	case uses["add"] && number:
		return "counter", nil
	case slices.ContainsFunc(ops, func(op linearizability.Operation) bool { return op.Origin != nil && op.Origin.Function == "broadcast" }):
		return "eventual-set", nil // a message needs time to reach all nodes
	}
	var known []string
	for _, m := range allModels() {
		if !slices.Contains(byFunctions, m.name) {
			continue
		}
		functions := m.functions()
		if !slices.ContainsFunc(ops, func(op linearizability.Operation) bool { return !slices.Contains(functions, op.Kind) }) {
			return m.name, nil
		}
		known = append(known, fmt.Sprintf("%s %v", m.name, functions))
	}
	return "", fmt.Errorf("no workload has all of the operations %v; the workloads are %s", slices.Sorted(maps.Keys(uses)), strings.Join(known, ", "))
}

// byFunctions are the models that the functions of a history can show without its results.
var byFunctions = []string{"registers", "lists", "sets", "queue", "lock", "ids", "bank", "lease", "watch", "versions", "trees"}

// functions returns all functions that the model has.
func (m model) functions() kinds {
	switch {
	case m.name == "mutex":
		return m.changes
	case slices.Contains(m.changes, linearizability.Put):
		return append(kinds{linearizability.Get}, m.changes...)
	case slices.Contains(kinds{"add", "append", "transfer"}, m.changes[0]):
		return append(kinds{"read"}, m.changes...)
	}
	return m.changes
}

func parse[T any](text string) (value T, ok bool) {
	return value, json.Unmarshal([]byte(text), &value) == nil
}
