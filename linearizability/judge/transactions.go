package judge

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"raftlab/linearizability"
	"raftlab/linearizability/internal/jepsen"
	"raftlab/linearizability/transactions"
)

// Transactional reports whether a history consists of transactions: the value of each call is a list of reads and writes, such as
// [[:r 1 nil] [:append 2 3]].
func Transactional(h jepsen.History) bool {
	var values jepsen.Values
	for _, c := range h.EachCall() {
		if c.F == "txn" {
			return true
		}
		steps, _ := values.Of(c.Event).(jepsen.List)
		if len(steps) == 0 {
			return false
		}
		for _, step := range steps {
			s, _ := step.(jepsen.List)
			isShortRead := len(s) == 2 && (jepsen.Name(s[0]) == "r" || jepsen.Name(s[0]) == "read")
			if len(s) != 3 && !isShortRead || len(jepsen.Name(s[0])) == 0 || digits(jepsen.Name(s[0])) {
				return false
			}
		}
	}
	return h.Len() > 0
}

func digits(text string) bool { return text[0] >= '0' && text[0] <= '9' || text[0] == '-' }

// strictest is the level that the verdict is about, unless the caller names one.
const strictest = "strict-serializable"

// Isolation says which isolation levels a history of transactions keeps. linearizability/transactions describes the levels.
type Isolation struct {
	Anomalies []string `json:"anomalies"`
	Breaks    []string `json:"breaks"` // the weakest levels that are broken
	Holds     struct {
		Plain    string `json:"plain"` // the strongest level that holds, or none
		Session  string `json:"session"`
		RealTime string `json:"realtime"`
	} `json:"holds"`
	Undecided    []string      `json:"undecided,omitempty"` // the weakest levels that the search could not decide
	Explanations []Explanation `json:"explanations,omitempty"`

	report *transactions.Report
	level  promise               // that the verdict is about
	cause  *transactions.Anomaly // of a FAIL
}

// Explanation describes one anomaly.
type Explanation struct {
	Anomaly string   `json:"anomaly"`
	KnownAs string   `json:"known_as,omitempty"`
	Breaks  string   `json:"breaks"`
	Text    string   `json:"text"`
	Cycle   [][4]any `json:"cycle,omitempty"` // [from, dependency, key, to]; a transaction is the index of its call
}

// Pictures returns a drawing of each anomaly as an SVG image.
func (i *Isolation) Pictures() (images [][]byte) {
	for _, a := range i.report.Anomalies {
		var b bytes.Buffer
		_ = i.report.Draw(&b, a) // a buffer returns no error
		images = append(images, b.Bytes())
	}
	return images
}

// Cause is the anomaly that made the verdict FAIL.
type Cause struct {
	KnownAs string `json:"known_as,omitempty"` // such as "write-skew"
	Text    string `json:"text"`
	SVG     string `json:"svg"` // a drawing of its transactions
}

// Cause returns nil if the transactions keep the level, or if i is nil.
func (i *Isolation) Cause() *Cause {
	if i == nil || i.cause == nil {
		return nil
	}
	var b strings.Builder
	_ = i.report.Draw(&b, *i.cause) // a builder returns no error
	return &Cause{i.cause.Known, i.cause.Explanation, b.String()}
}

// transactionCheckers returns the checker for the transactions of a run. It also names the strongest isolation level that holds.
func transactionCheckers(o Options) ([]Checker, error) {
	p, err := promised(o)
	if err != nil {
		return nil, err
	}
	if p.needs == transactions.StrictSerializable {
		p.name = "strictly serializable"
	}
	return []Checker{{p.name, func(ctx context.Context, ops []linearizability.Operation) linearizability.Finding {
		r, err := recordedTransactions(ctx, linearizability.History{Operations: ops}, o)
		if err != nil {
			return linearizability.Finding{Verdict: linearizability.Undecided, Reason: err.Error()}
		}
		f := linearizability.Finding{Verdict: r.Verdict, Reason: r.Reason,
			Examined: fmt.Sprintf("%d transactions with %d reads; strongest isolation level that holds: %s", r.report.Transactions, r.report.Reads, r.report.Strongest())}
		if a := r.cause; a != nil {
			for _, t := range a.Transactions {
				f.Operations = append(f.Operations, t.ID)
			}
			r.Violation = proved(ops, linearizability.Pattern(cmp.Or(a.Known, a.Name)), f.Reason, f.Operations)
		}
		f.Evidence = r
		return f
	}}}, nil
}

// recordedTransactions judges the transactions of a run of raftlab.
func recordedTransactions(ctx context.Context, recorded linearizability.History, o Options) (Result, error) {
	h, err := TransactionHistory(recorded.Operations)
	if err != nil {
		return Result{}, err
	}
	o.Durable = o.Durable || len(recorded.Operations) > 0 && recorded.Operations[0].Origin == nil
	result, err := Isolated(ctx, h, o)
	return result.cutOff(recorded.Torn), err
}

// cutOff adds the verdict UNKNOWN if the history is torn.
func (r Result) cutOff(torn string) Result {
	if torn != "" {
		r.Include(Check{Name: "complete", Verdict: linearizability.Undecided, Reason: "the history is truncated, and the missing part could contain a violation: " + torn})
	}
	return r
}

// Isolated judges whether transactions keep the isolation level of the options.
func Isolated(ctx context.Context, h *transactions.History, o Options) (Result, error) {
	if err := o.fitTransactions(); err != nil {
		return Result{}, err
	}
	level, err := promised(o)
	if err != nil {
		return Result{}, err
	}
	if o.Limits.Timeout > 0 {
		limited, cancel := context.WithTimeout(ctx, o.Limits.Timeout)
		defer cancel()
		ctx = limited
	}
	r, err := transactions.Limits{Needed: append(level.demanded(), level.enough), MemoryBytes: o.Limits.MemoryBytes}.Check(ctx, h)
	if err != nil {
		return Result{}, err
	}
	result := Result{Model: "transactions", Isolation: isolation(r), Counts: linearizability.Counts{
		Operations: r.Transactions, OK: r.Committed, Failed: r.Aborted, Unknown: r.Transactions - r.Committed - r.Aborted}}
	result.Isolation.level = level
	verdict := result.Isolation.verdict()
	if verdict.Verdict == linearizability.Pass && !h.Changed() {
		verdict.Verdict, verdict.Reason = linearizability.Undecided, unchanged
	} else if verdict.Verdict == linearizability.Pass && !h.Observed() {
		verdict.Verdict, verdict.Reason = linearizability.Undecided, "no read came after a write of its key, so the check could not find a lost write"
	}
	verdict.Name = cmp.Or(o.Level, strictest)
	result.Include(verdict)
	return result, nil
}

func isolation(r *transactions.Report) *Isolation {
	i := &Isolation{Anomalies: []string{}, Breaks: []string{}, report: r}
	for order, name := range map[transactions.Order]*string{transactions.Plain: &i.Holds.Plain, transactions.Session: &i.Holds.Session, transactions.RealTime: &i.Holds.RealTime} {
		*name = "none"
		if held, ok := r.Holds(order); ok {
			*name = held.String()
		}
	}
	for _, l := range r.Breaks() {
		i.Breaks = append(i.Breaks, l.String())
	}
	for _, l := range r.Undecided() {
		i.Undecided = append(i.Undecided, l.String())
	}
	for _, a := range r.Anomalies {
		i.Anomalies = append(i.Anomalies, a.Name)
		e := Explanation{Anomaly: a.Name, KnownAs: a.Known, Breaks: a.Breaks.String(), Text: a.Explanation}
		for _, s := range a.Cycle {
			e.Cycle = append(e.Cycle, [4]any{s.From, s.Dependency.String(), s.Key, s.To})
		}
		i.Explanations = append(i.Explanations, e)
	}
	return i
}

// verdict decides whether the transactions keep the level, and keeps the cause of a FAIL.
func (i *Isolation) verdict() Check {
	r, undecided := i.report, false
	for _, level := range i.level.demanded() {
		verdict := r.Verdict(level)
		if verdict == transactions.Fail {
			c := Check{Verdict: linearizability.Fail}
			if a, found := r.Violation(level); found {
				i.cause, c.Reason = &a, a.String()
			}
			return c
		}
		undecided = undecided || verdict == transactions.Undecided
	}
	var c Check
	switch enough := r.Verdict(i.level.enough); {
	case undecided || enough == transactions.Undecided:
		c.Verdict, c.Reason = linearizability.Undecided, "the search for an order of the writes reached its limit; use lists, or let each transaction read a register before it writes it"
		if err := r.OutOfMemory(); err != nil {
			c.Reason = err.Error()
		}
	case enough == transactions.Fail:
		c.Verdict, c.Reason = linearizability.Undecided, fmt.Sprintf("%[2]v holds and %[3]v does not, and raftlab cannot decide %[1]s, which lies between them; "+
			"use --level %[2]v, or --level %[3]v", i.level.name, i.level.needs, i.level.enough)
	case r.Transactions == 0:
		c.Verdict, c.Reason = linearizability.Undecided, "the history has no operation, so the check could not find a violation"
	case r.Reads == 0:
		c.Verdict, c.Reason = linearizability.Undecided, "no committed transaction read anything, so the check could not find a violation"
	default:
		c.Verdict, c.Reason = linearizability.Pass, fmt.Sprintf("an order of the %s explains the results of %s", count(r.Committed, "committed transaction"), count(r.Reads, "read"))
	}
	return c
}

// Lines says in words which levels hold, and what else was found.
func (i *Isolation) Lines() (lines []string) {
	if i.report.Reads == 0 { // every level holds, which says nothing about the database
		return nil
	}
	var others []string
	told := map[string]bool{} // the same lost write can break several levels
	for _, a := range i.report.Anomalies {
		story := fmt.Sprint(cmp.Or(a.Known, a.Name), a.Subjects)
		switch {
		case i.cause != nil && a.Name == i.cause.Name && a.Breaks == i.cause.Breaks:
			for _, t := range a.Transactions {
				if slices.Contains(a.Subjects, t.ID) {
					lines = append(lines, "  "+i.report.Summary(t, a))
				}
			}
			// The names of the levels differ between databases: REPEATABLE READ of PostgreSQL is snapshot isolation.
			if held, ok := i.report.Holds(transactions.RealTime); ok && held > transactions.ReadUncommitted && a.Breaks.Order == transactions.Plain {
				others = append(others, fmt.Sprintf("if the database guarantees only %s, use --level strong-%[1]s: strong- also requires real-time order, without which lost writes can pass", held))
			}
		case told[story]:
		case slices.ContainsFunc(i.level.demanded(), func(l transactions.Level) bool { return l.Includes(a.Breaks) }):
			others = append(others, "also found: "+a.String())
		case i.level.enough.Includes(a.Breaks):
			others = append(others, "found, and "+i.level.name+" may forbid it: "+a.String())
		default:
			others = append(others, "found, but "+i.level.name+" allows it: "+a.String())
		}
		told[story] = true
	}
	return append(append(lines, "strongest isolation level that holds: "+i.report.Strongest()), others...)
}
