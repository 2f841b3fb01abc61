package expected

import (
	"maps"
	"slices"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/check"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/progress"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/intervals"
	"raftlab/chaos/internal/record/logs"
)

// Ledger collects what a run has tolerated, and its warnings, without repetitions. Its fields are those of record.Summary.
type Ledger struct {
	Excuses      []record.Excuse
	Warnings     []string
	WarningKinds map[string]string

	warned []check.Warning // without their texts
}

// enter adds a ruling. Only the rule that has decided it may warn.
func (l *Ledger) enter(r Rule, v check.Violation, hasDecided bool) {
	e := record.Excuse{Cause: r.Cause, Check: v.Check, Node: v.Node, Quote: v.Quote, Verdict: r.verdicts[v.Kind]}
	if v.Interval != intervals.Always {
		e.During = v.Interval
	}
	if w, isWait := v.Evidence.(progress.Wait); isWait {
		e.Quote = w.Brief()
	}

	var w check.Warning
	if hasDecided && r.warn != nil {
		w = r.warn(v)
		w.Kind = r.Cause + ": " + w.Kind
	}
	l.Add(e, w)
}

// entriesMax limits the entries of one cause, because a node can log the same report without end.
const entriesMax = 16

// Add enters something tolerated with its warning, which may be empty. It gives one entry to the waits of one outage, and
// one to the violations that differ only in their numbers.
func (l *Ledger) Add(e record.Excuse, w check.Warning) {
	e.Quote = humanize.Printable(e.Quote)
	all := l.Excuses
	entries := 0
	for i := range all {
		earlier := &all[i]
		if earlier.Cause != e.Cause || earlier.Check != e.Check {
			continue
		}

		entries++
		isOfWait := e.Check == checklist.Availability
		isSame := earlier.During == e.During && earlier.Quote == e.Quote || isOfWait && intervals.Overlap(earlier.During, e.During)
		repeats := !isOfWait && logs.WithoutDigits(earlier.Quote) == logs.WithoutDigits(e.Quote)
		if !isSame && !repeats && entries < entriesMax {
			continue
		}

		if !isSame {
			earlier.More++
		}
		if earlier.Warning == "" {
			earlier.Warning = l.Warn(w)
		}
		return
	}

	e.Warning = l.Warn(w)
	l.Excuses = append(all, e)
}

// Warn enters a warning and returns its text, unless it is empty or the run has one of its kind already.
func (l *Ledger) Warn(w check.Warning) string {
	key := check.Warning{Kind: w.Kind, Variant: w.Variant}
	if w.Text == "" || slices.Contains(l.warned, key) {
		return ""
	}

	l.Warnings = append(l.Warnings, w.Text)
	if w.Kind != "" {
		l.warned = append(l.warned, key)
		kinds := map[string]string{w.Text: w.Kind}
		maps.Copy(kinds, l.WarningKinds)
		l.WarningKinds = kinds
	}
	return w.Text
}
