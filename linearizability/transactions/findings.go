package transactions

import (
	"fmt"
	"slices"
	"strings"
)

// Anomaly is a result that an isolation level forbids.
type Anomaly struct {
	Name         string // the name in the literature, such as G-single; README.md explains them
	Known        string // the common name, such as lost-update; may be empty
	Breaks       Level  // the weakest level that forbids it
	Explanation  string // what happened, in one or two sentences
	Transactions []Transaction
	Subjects     []int64 // the IDs of the transactions that the story of Explanation is about
	Cycle        []Step  // the reasons why no order fits: each transaction must come before the next one, and the last one before the first
	Count        int     // how often it was found; always 1 for a cycle, because most cycles have many variants
}

// String returns the names of the anomaly and its explanation, such as "stale read (G-single-realtime): T12 read ...".
func (a Anomaly) String() string {
	if a.Known == "" {
		return a.Name + ": " + a.Explanation
	}
	return strings.ReplaceAll(a.Known, "-", " ") + " (" + a.Name + "): " + a.Explanation
}

// Step says why one transaction must come before another one.
type Step struct {
	From, To   int64 // Transaction.ID
	Dependency Dependency
	Key        string // empty for an order of time
	Text       string
}

// findings are the anomalies that need no search for cycles.
type findings struct {
	h       *History
	list    []Anomaly
	updates [][3]int32 // two transactions that lost an update, and the key; only the first one is kept
}

// add keeps the first anomaly of each name as the example. The words name the transactions {first} and {second}, the key {key} and the
// value {value}.
func (f *findings) add(name, known string, isolation Isolation, words string, k int32, value int64, txns ...int32) {
	for i := range f.list {
		if a := &f.list[i]; a.Name == name && a.Breaks.Isolation == isolation {
			a.Count++
			return
		}
	}
	a := Anomaly{Name: name, Known: known, Breaks: Level{Isolation: isolation}, Count: 1}
	txns = slices.Compact(txns)
	for _, t := range txns {
		a.Transactions = append(a.Transactions, f.h.transaction(t))
		a.Subjects = append(a.Subjects, f.h.txns[t].id)
	}
	a.Explanation = strings.NewReplacer("{first}", f.h.name(txns[0]), "{second}", f.h.name(txns[len(txns)-1]), "{key}", f.h.keyName(k), "{value}", f.h.text(value)).Replace(words)
	f.list = append(f.list, a)
}

// name returns the name of a transaction in reports.
func (h *History) name(t int32) string { return fmt.Sprintf("T%d", h.txns[t].id) }

func (f *findings) neverWritten(k, reader int32, value int64) {
	f.add("garbage-read", "", ReadUncommitted, "{first} read {value} from {key}, but no transaction wrote {value} to {key}. If it was there before the run, "+
		"add a transaction that writes it to the start of the history.", k, value, reader)
}

func (f *findings) duplicate(k, reader int32, value int64) {
	f.add("duplicate-elements", "", ReadUncommitted, "{first} read the list {key} and found {value} twice, although it was appended once.", k, value, reader)
}

func (f *findings) incompatible(k, a, b int32) {
	reads := "{first} and {second} read the list {key}"
	if a == b {
		reads = "{first} read the list {key} twice"
	}
	f.add("incompatible-order", "", ReadUncommitted, reads+", and neither result is the beginning of the other one. "+
		"A list that only grows cannot give both results.", k, 0, a, b)
}

// disordered reports a list that shows an append without an earlier append of the same transaction before it.
func (f *findings) disordered(k, writer int32, second int64) {
	isolation := ReadUncommitted
	if f.h.txns[writer].outcome != Committed { // it may have aborted, and then this is an aborted read
		isolation = ReadCommitted
	}
	f.add("incompatible-order", "", isolation, "{first} read {value} from the list {key}, but not before it what {second} had appended earlier.",
		k, second, f.h.keys[k].reader, writer)
}

func (f *findings) abortedRead(k, reader, writer int32, value int64) {
	f.add("G1a", "aborted-read", ReadCommitted, "{first} read {value} from {key}, although {second}, which wrote it, was aborted.", k, value, reader, writer)
}

func (f *findings) intermediateRead(k, reader, writer int32, value int64) {
	f.add("G1b", "intermediate-read", ReadCommitted, "{first} read {value} from {key}, although {second} changed {key} again after it wrote {value}.", k, value, reader, writer)
}

func (f *findings) futureRead(k, t int32, value int64) {
	f.add("future-read", "", ReadCommitted, "{first} read {value} from {key} before it wrote {value} itself.", k, value, t)
}

func (f *findings) ownWriteMissing(k, t int32, value int64) {
	f.add("internal", "", ConsistentView, "{first} wrote {value} to {key}, but its next read of {key} did not return it.", k, value, t)
}

// lostUpdate keeps two transactions that read the same version of a key and replaced it.
func (f *findings) lostUpdate(k, a, b int32) {
	if len(f.updates) == 0 {
		f.updates = append(f.updates, [3]int32{a, b, k})
	}
}
