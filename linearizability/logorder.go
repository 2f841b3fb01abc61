package linearizability

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Rule is the name of a requirement in the log order check. The check of each rule takes O(n log n) time.
type Rule string

const (
	UniqueIndexes Rule = "unique-index" // no two writes have the same index, and no write has two indexes
	OneTerm       Rule = "one-term"     // each index has one term, and terms do not decrease along the log
	ReplayEqual   Rule = "replay"       // each result shows the newest write to the key, up to the index of the result
	RealTime      Rule = "real-time"    // if operation a returned before the call of b, the index of b is not lower than that of a
	LogsAgree     Rule = "logs-agree"   // all nodes have the same write at an index
	LogComplete   Rule = "log-complete" // each log contains every acknowledged write in its range
	LogFounded    Rule = "log-founded"  // no log contains a write that failed or that no client sent
)

// Log is a range of one node's log, read from the node after all faults have healed. Entries contains every write in the range, in
// any order.
type Log struct {
	Node     string     `json:"node"`
	From, To uint64     `json:"-"` // first and last index of the range
	Entries  []LogEntry `json:"-"`
}

// LogEntry is a write that took effect.
type LogEntry struct {
	Index, Term uint64 // Term is zero if unknown
	Kind        Kind   // Delete or Put; a cas that wrote its value is a Put
	Key, Value  string
}

// LogOrderReport is the result of CheckLogOrder.
type LogOrderReport struct {
	Verdict Verdict `json:"verdict"`
	Message string  `json:"message"` // one line
	// RepliesOnly is the verdict of the same check without the logs of the nodes.
	RepliesOnly        Verdict       `json:"unpatched"`
	RepliesOnlyMessage string        `json:"unpatched_message"`
	Nothing            bool          `json:"nothing,omitempty"` // true if nothing was checked, because no reply has an index, or the objects are not registers
	Seen               Claims        `json:"seen"`
	Broken             int           `json:"broken"`     // number of violations
	Violations         []Violation   `json:"violations"` // the first violations, sorted by rule
	Took               time.Duration `json:"took_ns"`
}

// Claims contains the counts of the log order check.
type Claims struct {
	Writes int `json:"writes"` // writes with an index
	Reads  int `json:"reads"`  // checked operations that read the key, including cas
	// Filled is the number of writes of unknown outcome for which a read or a log shows the index.
	Filled int `json:"filled"`
	Open   int `json:"open"` // other writes that may have taken effect, but have no known index
	// Gaps is the number of reads that were not checked, because only a write without a known index could explain them.
	Gaps       int    `json:"gaps"`
	Unclaimed  int    `json:"unclaimed"`   // replies without an index
	Logs       int    `json:"logs"`        // number of nodes with a log that was read
	LogEntries int    `json:"log_entries"` // compared entries
	Highest    uint64 `json:"highest"`     // highest index in a reply
}

// Violation is a violated rule.
type Violation struct {
	Rule       Rule    `json:"rule"`
	Sentence   string  `json:"sentence"`
	Key        string  `json:"key,omitempty"`
	Operations []int64 `json:"operations"` // ids of the operations in the sentence; the first one shows the violation
}

// violationsMax limits the violations in the report, because one lost write makes every later read wrong.
const violationsMax = 20

// CheckLogOrder checks the log positions that the servers report in their replies (Result.Index and Result.Version), and
// the logs of the nodes, if available. If every write has an index and no rule is violated, the history is linearizable. A
// wrong position is a violation even if the results of the operations are linearizable.
//
// For a write of unknown outcome, CheckLogOrder takes the index from a read or a log. If only a write without a known index could
// explain a read, CheckLogOrder does not check this read, and counts it in Claims.Gaps.
func CheckLogOrder(ops []Operation, logs []Log) (r LogOrderReport) {
	start := time.Now()
	defer func() {
		if p := recover(); p != nil {
			r = LogOrderReport{Verdict: Undecided, RepliesOnly: Undecided, Message: fmt.Sprintf("the checker panicked: %v", p)}
		}
		r.Took = time.Since(start)
	}()
	notChecked := func(nothing bool, message string) LogOrderReport {
		return LogOrderReport{Verdict: Undecided, RepliesOnly: Undecided, Nothing: nothing, Message: message, RepliesOnlyMessage: message}
	}
	if i := slices.IndexFunc(ops, func(op Operation) bool { return !op.onRegister() }); i >= 0 {
		return notChecked(true, fmt.Sprintf("the log order check supports only registers, and this history contains %s", ops[i].Kind))
	}
	invalid, repeated := registerHistory(ops), uniqueValues(ops)
	if indexed := slices.ContainsFunc(ops, func(op Operation) bool { return op.Index > 0 }); invalid == nil && repeated != nil && !indexed {
		return notChecked(true, noIndex)
	}
	if err := cmp.Or(invalid, repeated); err != nil {
		return notChecked(false, "not checked, because the history is invalid: "+err.Error())
	}
	r = checkPositions(ops, nil)
	r.RepliesOnly, r.RepliesOnlyMessage = r.Verdict, r.Message
	if len(logs) > 0 && !r.Nothing {
		patched := checkPositions(ops, logs)
		patched.RepliesOnly, patched.RepliesOnlyMessage = r.Verdict, r.Message
		r = patched
	}
	return r
}

const noIndex = "not checked: no reply contains a log index"

func checkPositions(ops []Operation, logs []Log) LogOrderReport {
	c := newLogOrder(ops)
	c.placeSeen()
	c.placeLogged(logs)
	c.collect()
	c.unique()
	c.terms()
	c.replayAll()
	c.realTime()
	c.agree(logs)
	return c.report()
}

// position is a write and its log position, as a reply or a log reported it.
type position struct {
	index   uint64
	term    uint64 // zero if unknown
	key     string
	op      *Operation // nil for a delete in a log, if more than one operation may have caused it
	value   string     // the value of the key after this write
	present bool       // false if the write removed the key
}

func positionOf(op *Operation, index, term uint64) position {
	return position{index, term, op.Key, op, op.Value, op.Kind != Delete}
}

type logOrder struct {
	ops     []Operation
	writers map[string]*Operation   // for each value, the only operation that writes it
	found   map[*Operation]position // positions of the writes of unknown outcome that a read or a log shows
	writes  []position              // all writes with a known position, sorted by index
	keys    map[string]*keyLog
	covers  []Log // index ranges for which the logs contain every write

	seen       Claims
	broken     int
	violations map[Rule][]Violation
}

type keyLog struct {
	writes []position   // sorted by index
	open   []*Operation // writes that may have taken effect, but have no known position
}

func newLogOrder(ops []Operation) *logOrder {
	c := &logOrder{ops: ops, writers: make(map[string]*Operation, len(ops)/2), found: map[*Operation]position{},
		keys: map[string]*keyLog{}, violations: map[Rule][]Violation{}}
	for i := range ops {
		op := &ops[i]
		if c.keys[op.Key] == nil {
			c.keys[op.Key] = &keyLog{}
		}
		if op.Kind == Put || op.Kind == CAS {
			c.writers[op.Value] = op
		}
	}
	return c
}

// foundNoKey reports whether a delete found no key. Such a delete changed nothing, so it is checked like a read at its index.
func foundNoKey(op *Operation) bool { return op.Kind == Delete && op.Outcome == OK && op.NoEffect }

// hasEntry reports whether the operation certainly has its own entry in the log.
func hasEntry(op *Operation) bool { return changed(op) && !foundNoKey(op) }

// showsKey reports whether the result shows the content of the key, or that the key was absent.
func showsKey(op *Operation) bool { return reads(*op) || foundNoKey(op) }

func (c *logOrder) positionOf(op *Operation) (position, bool) {
	if at, ok := c.found[op]; ok {
		return at, true
	}
	return positionOf(op, op.Index, op.Term), hasEntry(op) && op.Index > 0
}

// collect fills c.writes and c.keys.
func (c *logOrder) collect() {
	for i := range c.ops {
		op := &c.ops[i]
		if at, known := c.positionOf(op); known {
			c.writes = append(c.writes, at)
		} else if mayWrite(op) && !foundNoKey(op) {
			c.keys[op.Key].open = append(c.keys[op.Key].open, op)
			c.seen.Open++
		}
		if op.Outcome == OK {
			c.seen.Highest = max(c.seen.Highest, op.Index)
			if op.Index == 0 && (hasEntry(op) || showsKey(op)) {
				c.seen.Unclaimed++
			}
		}
	}
	slices.SortStableFunc(c.writes, func(a, b position) int { return cmp.Compare(a.index, b.index) })
	for _, at := range c.writes {
		c.keys[at.key].writes = append(c.keys[at.key].writes, at)
	}
	c.seen.Writes, c.seen.Filled = len(c.writes), len(c.found)
}

func (c *logOrder) unique() {
	for i := 1; i < len(c.writes); i++ {
		a, b := c.writes[i-1], c.writes[i]
		if a.index == b.index && a.op != b.op {
			c.violated(UniqueIndexes, b.key, []*Operation{b.op, a.op}, "%s and %s, but each index has only one write", a, b)
		}
	}
}

// terms checks that each index has one term and that terms do not decrease along the log (Raft paper, §5.3).
func (c *logOrder) terms() {
	var told []*Operation
	for i := range c.ops {
		if op := &c.ops[i]; op.Outcome == OK && op.Index > 0 && op.Term > 0 {
			told = append(told, op)
		}
	}
	slices.SortStableFunc(told, func(a, b *Operation) int { return cmp.Compare(a.Index, b.Index) })
	for i := 1; i < len(told); i++ {
		a, b := told[i-1], told[i]
		switch {
		case a.Index == b.Index && a.Term != b.Term:
			c.violated(OneTerm, b.Key, []*Operation{b, a}, "index %d has term %d according to %s and term %d according to %s",
				a.Index, a.Term, a.Name(), b.Term, b.Name())
		case a.Term > b.Term:
			c.violated(OneTerm, b.Key, []*Operation{b, a}, "index %d of %s has term %d, but the lower index %d of %s has the higher term %d",
				b.Index, b.Name(), b.Term, a.Index, a.Name(), a.Term)
		}
	}
}

// realTime checks that no operation has a lower index than an operation that returned before its call. If the later operation is a
// write, its index must be higher. All keys share one log, so realTime also compares operations on different keys.
func (c *logOrder) realTime() {
	var order []Placed // position 2i is the write at index i; position 2i+1 is for reads that report index i, because they saw this write
	for i := range c.ops {
		op := &c.ops[i]
		if at, known := c.positionOf(op); known {
			order = append(order, Placed{op, 2 * int(at.index)})
		} else if showsKey(op) && op.Index > 0 {
			order = append(order, Placed{op, 2*int(op.Index) + 1})
		}
	}
	OutOfOrder(order, func(earlier, later Placed) {
		a, b := earlier.Op, later.Op
		c.violated(RealTime, b.Key, []*Operation{b, a}, "%s at index %d, although %s at index %d, %s before it began",
			b.Says(), later.Position/2, a.Says(), earlier.Position/2, a.Gap(b))
	})
}

// Placed is an operation with its position in the order in which the operations took effect.
type Placed struct {
	Op       *Operation
	Position int
}

// OutOfOrder finds violations of the real-time order: an operation returned before the call of another one, but has the higher
// position. For each such later operation, OutOfOrder calls `report` once.
func OutOfOrder(ops []Placed, report func(earlier, later Placed)) {
	byReturn := slices.DeleteFunc(slices.Clone(ops), func(p Placed) bool { return p.Op.Outcome != OK })
	slices.SortFunc(byReturn, func(a, b Placed) int { return cmp.Compare(a.Op.Return, b.Op.Return) })
	slices.SortFunc(ops, func(a, b Placed) int { return cmp.Compare(a.Op.Call, b.Op.Call) })
	var highest Placed // the highest position of an operation that returned before the call of p
	for _, p := range ops {
		for len(byReturn) > 0 && byReturn[0].Op.Return < p.Op.Call {
			if highest.Op == nil || byReturn[0].Position > highest.Position {
				highest = byReturn[0]
			}
			byReturn = byReturn[1:]
		}
		if highest.Op != nil && highest.Position > p.Position {
			report(highest, p)
		}
	}
}

func (c *logOrder) violated(rule Rule, key string, ops []*Operation, format string, args ...any) {
	c.broken++
	if len(c.violations[rule]) < violationsMax {
		e := explain("", slices.DeleteFunc(ops, func(op *Operation) bool { return op == nil }), format, args...)
		c.violations[rule] = append(c.violations[rule], Violation{Rule: rule, Key: key, Sentence: e.Sentence, Operations: e.Operations})
	}
}

// The verdict is UNKNOWN if more than 1/gapsMax of the reads could not be checked.
const gapsMax = 10

func (c *logOrder) report() LogOrderReport {
	r := LogOrderReport{Verdict: Pass, Seen: c.seen, Broken: c.broken}
	for _, rule := range []Rule{ReplayEqual, RealTime, UniqueIndexes, LogComplete, LogFounded, LogsAgree, OneTerm} {
		r.Violations = append(r.Violations, c.violations[rule]...)
	}
	r.Violations = r.Violations[:min(len(r.Violations), violationsMax)]
	judged := c.seen.Reads
	r.Message = c.seen.String()
	switch {
	case c.broken > 0:
		r.Verdict = Fail
		r.Message = "wrong log position: " + r.Violations[0].Sentence
		if c.broken > 1 {
			r.Message += fmt.Sprintf(" (and %d more)", c.broken-1)
		}
	case c.seen.Highest == 0:
		r.Verdict, r.Nothing, r.Message = Undecided, true, noIndex
	case judged == 0:
		r.Verdict = Undecided
		r.Message += "; but no read could be checked"
	case c.seen.Gaps*gapsMax > judged+c.seen.Gaps:
		r.Verdict = Undecided
		r.Message += fmt.Sprintf("; more than one read in %d could not be checked", gapsMax)
	}
	return r
}

func (c Claims) String() string {
	parts := []string{fmt.Sprintf("%s and %s up to index %d", plural(c.Writes, "write"), plural(c.Reads, "read"), c.Highest)}
	if c.Filled > 0 {
		parts = append(parts, plural(c.Filled, "write")+" of unknown outcome with a known index")
	}
	if c.Open > 0 {
		parts = append(parts, plural(c.Open, "write")+" without a known index")
	}
	if c.Gaps > 0 {
		parts = append(parts, plural(c.Gaps, "read")+" not checked")
	}
	if c.Unclaimed > 0 {
		parts = append(parts, plural(c.Unclaimed, "answer")+" without an index")
	}
	if c.Logs > 0 {
		parts = append(parts, fmt.Sprintf("%s with %s", plural(c.Logs, "log"), entries(c.LogEntries)))
	}
	return strings.Join(parts, ", ")
}

func entries(n int) string {
	if n == 1 {
		return "1 entry"
	}
	return fmt.Sprintf("%d entries", n)
}
