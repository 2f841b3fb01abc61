// Package calls counts how often each function of the clients and each command of an administrator has succeeded. One run may miss a
// success by chance, so a hunt adds up its runs, and does not pass if the store has never executed one of them.
package calls

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"raftlab/chaos/internal/fault/operator"
	"raftlab/chaos/internal/humanize"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// Function returns the name under which a function of the clients is counted.
func Function[Name ~string](name Name) string { return "the function " + string(name) }

// Command returns the name under which a command is counted.
func Command[Name ~string](name Name) string { return "the command " + string(name) }

// Count is about one function or command.
type Count struct {
	OK     int `json:"ok"`
	Failed int `json:"failed,omitempty"` // with those that had no answer or no effect
	// Owed counts those of Failed for which no fault gave the store a lasting reason.
	Owed  int    `json:"owed,omitempty"`
	Error string `json:"error,omitempty"` // the latest one, unless there is a success
}

// Counts has a Count for each name from Function and Command.
type Counts map[string]Count

// Of counts the calls of a run. Each function is owed, because a run waits for its success before the first fault.
func Of(functions []linearizability.Kind, history []linearizability.Operation, commands []operator.Command) Counts {
	byKind := map[linearizability.Kind]Count{}
	for i := range history {
		op := &history[i]
		count := Count{Failed: 1, Owed: 1, Error: op.Error}
		if op.Outcome == linearizability.OK {
			count = Count{OK: 1}
		}
		byKind[op.Kind] = byKind[op.Kind].plus(count)
	}

	counts := Counts{}
	for kind, count := range byKind {
		if slices.Contains(functions, kind) {
			counts[Function(kind)] = count
		}
	}
	for _, c := range commands {
		counts[Command(c.Name)] = counts[Command(c.Name)].plus(ofCommand(c))
	}
	return counts
}

func ofCommand(c operator.Command) Count {
	if !c.InVain() {
		return Count{OK: 1}
	}

	count := Count{Failed: 1, Error: cmp.Or(c.Error, operator.ErrNoEffect.Error())}
	if c.Routine {
		count.Owed = 1
	}
	return count
}

func (c Count) plus(later Count) Count {
	sum := Count{OK: c.OK + later.OK, Failed: c.Failed + later.Failed, Owed: c.Owed + later.Owed}
	if sum.OK == 0 {
		sum.Error = cmp.Or(later.Error, c.Error)
	}
	return sum
}

// Plus returns the sum. It changes neither map.
func (c Counts) Plus(later Counts) Counts {
	sum := Counts{}
	for _, counts := range []Counts{c, later} {
		for name, count := range counts {
			sum[name] = sum[name].plus(count)
		}
	}
	return sum
}

// DeadFunctions returns the names of the functions without a success, sorted.
func (c Counts) DeadFunctions() []string {
	return sets.Filter(slices.Sorted(maps.Keys(c)), func(name string) bool { return strings.HasPrefix(name, Function("")) && c[name].OK == 0 })
}

// Successes leaves out the failures. It is for a run whose calls the lab has cut short.
func (c Counts) Successes() Counts {
	rest := Counts{}
	for name, count := range c {
		if count.OK > 0 {
			rest[name] = Count{OK: count.OK}
		}
	}
	return rest
}

// AllOwed is for a run without other faults.
func (c Counts) AllOwed() Counts {
	all := Counts{}
	for name, count := range c {
		count.Owed = count.Failed
		all[name] = count
	}
	return all
}

// Brief keeps of each count only whether it has a success, or else its failures and the beginning of its error.
func (c Counts) Brief(errorMax int) Counts {
	brief := Counts{}
	for name, count := range c {
		if count.OK > 0 {
			count = Count{OK: 1}
		}
		count.Error = humanize.Shorten(count.Error, errorMax)
		brief[name] = count
	}
	return brief
}
