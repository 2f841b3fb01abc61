// Package calls counts the successes and failures of each type of client operation (a function) and of each administrative command.
//
//	total = total.Plus(calls.Of(functions, history, commands))
//	total.DeadFunctions() // ["the function cas"]
//
// A single run may lack a success by chance. So a hunt adds up the counts of its runs, and doesn't pass if the store never executed one
// of them. A failure is owed if no fault explains it, so that the call should have succeeded. Start with [Of].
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

// Count has the outcomes of one type of operation, or of one command.
type Count struct {
	OK     int `json:"ok"`
	Failed int `json:"failed,omitempty"` // with those that had no answer or no effect
	// Owed is the number of failed calls that no fault explains.
	Owed  int    `json:"owed,omitempty"`
	Error string `json:"error,omitempty"` // the latest one, unless there is a success
}

// Counts has a Count for each name from Function and Command.
type Counts map[string]Count

// Of counts the calls of a run. Every failed operation counts as owed, because a run waits for each type to succeed before the first
// fault.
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

// Successes returns the counts without their failures, for a run whose calls the lab cut short.
func (c Counts) Successes() Counts {
	rest := Counts{}
	for name, count := range c {
		if count.OK > 0 {
			rest[name] = Count{OK: count.OK}
		}
	}
	return rest
}

// AllOwed returns the counts with every failure marked as owed, for a run in which no other fault can explain one.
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
