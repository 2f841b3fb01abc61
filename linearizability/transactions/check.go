package transactions

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"raftlab/internal/history/memory"
)

// Report says which isolation levels a history keeps.
type Report struct {
	Transactions int // committed, aborted and unknown
	Committed    int
	Aborted      int
	Reads        int // reads of committed transactions; without any, no violation can be found
	Anomalies    []Anomaly
	levels       [orders][isolations]Verdict
	text         func(value int64) string
	noRoom       error
}

// OutOfMemory returns an error if a level is Undecided for lack of memory.
func (r *Report) OutOfMemory() error { return r.noRoom }

// Verdict says whether the history keeps a level.
func (r *Report) Verdict(l Level) Verdict { return r.levels[l.Order][l.Isolation] }

// Holds returns the strongest isolation level that certainly holds with this order of time. It returns false if none does.
func (r *Report) Holds(order Order) (strongest Isolation, ok bool) {
	for i := range Isolation(isolations) {
		if r.levels[order][i] == Pass {
			strongest = i
			ok = true
		}
	}
	return strongest, ok
}

// Strongest names the strongest levels that hold, without and with an order of time.
func (r *Report) Strongest() string {
	if r.Verdict(StrictSerializable) == Pass {
		return "strict-serializable"
	}

	names := [orders]string{"none", "none", "none"}
	for order := range names {
		if held, ok := r.Holds(Order(order)); ok {
			names[order] = held.String()
		}
	}

	text := names[Plain]
	if names[Session] != text || names[RealTime] != text {
		text += "; with the order of each client: " + names[Session] + "; in real time: " + names[RealTime]
	}
	if open := r.Undecided(); len(open) > 0 {
		text += "; the search ended before it decided " + open[0].String()
	}
	return text
}

// Violation returns the first anomaly that the level forbids, and false if the history has none.
func (r *Report) Violation(l Level) (Anomaly, bool) {
	i := slices.IndexFunc(r.Anomalies, func(a Anomaly) bool { return l.Includes(a.Breaks) })
	if i < 0 {
		return Anomaly{}, false
	}
	return r.Anomalies[i], true
}

// Breaks returns the weakest levels that the history violates. It also violates all levels that include one of them.
func (r *Report) Breaks() []Level { return r.weakest(Fail) }

// Undecided returns the weakest levels that the search could not decide.
func (r *Report) Undecided() []Level { return r.weakest(Undecided) }

func (r *Report) weakest(v Verdict) (levels []Level) {
	for l := range allLevels {
		if r.Verdict(l) != v {
			continue
		}
		levels = slices.DeleteFunc(levels, func(stronger Level) bool { return stronger.Includes(l) })
		levels = append(levels, l)
	}
	slices.Reverse(levels)
	return levels
}

// Check finds out which isolation levels the history keeps. It returns an error that wraps ErrHistory if the clients broke a rule of
// the workload, such as writing a value twice. When ctx ends, the levels that need a search stay Undecided, and a cycle
// in the report may not be the shortest one.
func Check(ctx context.Context, h *History) (*Report, error) { return Limits{}.Check(ctx, h) }

// Check is the function Check within these limits.
func (limits Limits) Check(ctx context.Context, h *History) (*Report, error) {
	if err := memory.Room(versionBytes*int64(len(h.ops)) + clockBytes*int64(len(h.txns))); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrHistory, err)
	}

	v, err := readVersions(h)
	if err != nil {
		return nil, err
	}
	c, err := newClock(v)
	if err != nil {
		return nil, err
	}

	j := judge{versions: v, clock: c, limits: limits, r: &Report{Transactions: len(h.txns), Anomalies: v.found.list, text: h.text}}
	j.r.count(h)

	for _, a := range v.found.list {
		j.set(a.Breaks, Fail)
	}
	for _, lost := range v.found.updates {
		j.answers[Plain][ConsistentView] = v.lostUpdate(lost[0], lost[1], lost[2])
		j.set(Level{Isolation: ConsistentView}, Fail)
	}

	j.judge(ctx)
	j.explain(ctx)
	j.r.noRoom = cmp.Or(j.noRoom, j.r.noRoom)
	return j.r, nil
}

// count sets the numbers of committed and aborted transactions, and of reads.
func (r *Report) count(h *History) {
	for t := range h.txns {
		if h.txns[t].outcome == Aborted {
			r.Aborted++
		}
		if h.txns[t].outcome != Committed {
			continue
		}

		r.Committed++
		ops, _ := h.operations(int32(t))
		for _, o := range ops {
			if o.kind != Append && o.kind != Write {
				r.Reads++
			}
		}
	}
}

// lostUpdate returns the cycle of two transactions that replaced the same version of a key. The later one did not see the other one.
func (v *versions) lostUpdate(a, b, key int32) answer {
	first := v.installed(a, key)
	second := v.installed(b, key)
	mutual := v.free[first] && v.free[second]

	aIsLater := first > second
	if mutual {
		aIsLater = v.h.txns[a].end > v.h.txns[b].end
	}
	if aIsLater {
		a, b = b, a
	}
	return answer{verdict: Fail, mutual: mutual, cycle: []link{{b, edge{to: a, kind: rw, key: key}}, {a, edge{to: b, kind: ww, key: key}}}}
}

// judge decides the levels one after another.
type judge struct {
	*versions
	*clock
	r       *Report
	answers [orders][isolations]answer
	limits  Limits
	noRoom  error // see hasRoom

	guessed    bool      // guess is set
	guess      [][]int32 // see likelyOrders
	staleReads int       // transactions that likelyOrders has excused from the start
}

// set enters the verdict for a level, and for the levels that follow from it.
func (j *judge) set(l Level, v Verdict) {
	for other := range allLevels {
		if v == Fail && other.Includes(l) || v == Pass && l.Includes(other) {
			j.r.levels[other.Order][other.Isolation] = v
		}
	}
}

func (j *judge) decide(ctx context.Context, l Level) {
	if j.r.Verdict(l) != Undecided {
		return
	}

	a := j.answer(ctx, l)
	j.answers[l.Order][l.Isolation] = a
	if a.verdict != Undecided {
		j.set(l, a.verdict)
	}

	if a.proven { // the cycle is also the proof for the weakest level that forbids it
		weakest := j.h.weakest(a.cycle)
		j.answers[weakest.Order][weakest.Isolation] = a
		j.set(weakest, Fail)
	}
}

// judge begins with the strongest level, because a history that keeps it needs no other check. The levels up to read committed are
// quick to decide, and the others rely on them.
func (j *judge) judge(ctx context.Context) {
	j.decide(ctx, StrictSerializable)
	for order := orders - 1; order >= 0; order-- {
		for _, isolation := range []Isolation{ReadCommitted, ReadUncommitted, Serializable, SnapshotIsolation, ConsistentView} {
			j.decide(ctx, Level{isolation, Order(order)})
		}
	}
}

// explain adds an anomaly for each of the weakest levels that are broken by a cycle.
func (j *judge) explain(ctx context.Context) {
	for _, l := range j.r.Breaks() {
		if slices.ContainsFunc(j.r.Anomalies, func(a Anomaly) bool { return a.Breaks == l }) && l.Isolation != ReadUncommitted {
			continue
		}

		a := j.answers[l.Order][l.Isolation]
		if a.verdict != Fail { // a single read has broken the level, and a cycle may break it too
			a = j.answer(ctx, l)
		}
		if a.verdict == Fail {
			j.r.Anomalies = append(j.r.Anomalies, j.describe(l, a))
		}
	}
	j.explainOthers(ctx)

	for i := range j.r.Anomalies {
		a := &j.r.Anomalies[i]
		a.Explanation += " " + j.r.contrast(a.Breaks)
	}

	slices.SortStableFunc(j.r.Anomalies, func(a, b Anomaly) int {
		return cmp.Or(cmp.Compare(a.Breaks.Isolation, b.Breaks.Isolation), cmp.Compare(a.Breaks.Order, b.Breaks.Order))
	})
}

// explainOthers adds a cycle for each stronger level that has one of its own, because mending the weakest level does not mend the others.
func (j *judge) explainOthers(ctx context.Context) {
	for isolation := ReadCommitted; isolation <= Serializable; isolation++ {
		l := Level{Isolation: isolation}
		if j.r.Verdict(l) != Fail || slices.ContainsFunc(j.r.Anomalies, func(a Anomaly) bool { return a.Breaks == l && a.Cycle != nil }) {
			continue
		}
		if known := j.answers[l.Order][l.Isolation]; known.verdict == Fail && j.h.weakest(known.cycle) == l {
			j.r.Anomalies = append(j.r.Anomalies, j.describe(l, known))
			continue
		}

		if !j.hasRoom() {
			return
		}
		n := newNodes(&graph{versions: j.versions, clock: j.clock, level: l})
		_, rest := n.peel()
		if rest == nil {
			continue
		}

		var best []link
		newSearch(ctx, n, rest, min(searchSteps/10, j.budgetOf(l).cycleSteps)).find(func(cycle []link) int {
			if j.h.weakest(cycle) != l {
				return len(j.h.txns)
			}
			best = cycle
			return len(cycle) - 1
		})
		if best != nil {
			j.r.Anomalies = append(j.r.Anomalies, j.describe(l, answer{verdict: Fail, cycle: best, proven: true}))
		}
	}
}
