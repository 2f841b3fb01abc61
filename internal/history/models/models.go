// Package models says which models can judge each workload. The checkers, the lab and the hunt share this table, and package judge has the
// rules of each model.
package models

import (
	"cmp"
	"slices"
)

// EventualRegisters is the model of registers whose reads may be stale.
const EventualRegisters = "eventual-registers"

// These are the notes in the header of a history whose run was judged by a weaker model.
const (
	ModelNote = "model"
	WaitNote  = "converge-within" // how long the final reads wait for a correct result
	AgreeNote = "agree-within"    // how long they wait while the nodes disagree, if that is longer
)

// weaker lists the models that promise less than the model with the name of a workload, the strongest first.
var weaker = map[string][]string{
	"registers": {EventualRegisters},
	"sets":      {"eventual-set", "final-set"},
	"counter":   {"g-counter"},
	"queue":     {"unordered-queue", "at-least-once-queue"},
	"bank":      {"credit-bank"},
}

// aliases are the names that Jepsen, Knossos and elle-cli use.
var aliases = map[string]string{
	"register": "registers", "cas-register": "registers", "set": "final-set", "set-full": "eventual-set", "fifo-queue": "queue",
	"total-queue": "at-least-once-queue", "unique-ids": "ids", "pn-counter": "g-counter", "g-set": "eventual-set",
	"eventual-register": EventualRegisters,
}

// Name returns raftlab's name for a model.
func Name(model string) string { return cmp.Or(aliases[model], model) }

// Usual returns the model that judges a workload unless the user names another one.
func Usual(workload string) string {
	if workload == "sessions" {
		return "registers"
	}
	return workload
}

// Fits reports whether the model can judge the workload.
func Fits(model, workload string) bool { return Workload(model) == Usual(workload) }

// Workload returns the name of the workload that tests a model. No workload may have this name.
func Workload(model string) string {
	model = Name(model)
	for workload, list := range weaker {
		if slices.Contains(list, model) {
			return workload
		}
	}
	return model
}

// Weaker returns the other models of a workload, the strongest first.
func Weaker(workload string) []string { return weaker[Usual(workload)] }

// Eventual returns those of Weaker that give the nodes time to agree.
func Eventual(workload string) []string {
	if workload == "bank" { // its other model only allows debts
		return nil
	}
	return Weaker(workload)
}

// IsEventual reports whether the model is one of Eventual.
func IsEventual(model string) bool { return slices.Contains(Eventual(Workload(model)), Name(model)) }
