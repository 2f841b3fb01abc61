package transactions

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// cycleNames are the names of Adya, and of Cerone and Gotsman, by the weakest level that forbids the cycle.
var cycleNames = [isolations]string{"G0", "G1c", "G-single", "G-nonadjacent", "G2-item"}

// stepsTold limits the steps in a story. Anomaly.Cycle has all of them.
const stepsTold = 10

// describe explains the cycle that breaks a level.
func (j *judge) describe(l Level, a answer) Anomaly {
	cycle := beginWithRead(a.cycle)
	result := Anomaly{Name: cycleNames[l.Isolation] + [orders]string{"", "-process", "-realtime"}[l.Order], Known: knownAs(cycle, l), Breaks: l, Count: 1}
	for _, link := range cycle {
		step := Step{From: j.h.txns[link.from].id, To: j.h.txns[link.to].id, Dependency: link.kind, Text: j.reason(link)}
		if link.kind <= rw {
			step.Key = j.h.keys[link.key].name
		}
		result.Cycle = append(result.Cycle, step)
		result.Transactions = append(result.Transactions, j.h.transaction(link.from))
		if len(result.Subjects) <= stepsTold {
			result.Subjects = append(result.Subjects, step.From)
		}
	}
	result.Explanation = j.story(cycle) + " " + consequence(l, j.h.name(cycle[0].from), cycle[len(cycle)-1].kind)
	switch story, subjects := j.lostWrite(cycle); {
	case a.mutual:
		result.Explanation = fmt.Sprintf("%s and %s read the same state of %s, and both changed it. So the later one did not see the change of the other one.",
			j.h.name(cycle[1].from), j.h.name(cycle[0].from), j.h.keyName(cycle[0].key))
		result.Cycle[1].Text = "assume that " + result.Cycle[1].Text + "; the other order has the same contradiction"
	case story != "":
		result.Known, result.Explanation, result.Subjects = "lost-write", story, subjects
	case a.either:
		result.Explanation = "The history does not show the order of all writes, but every order leads to a contradiction such as this one: " + result.Explanation
	}
	return result
}

// weakest returns the weakest level that forbids a cycle.
func (h *History) weakest(cycle []link) Level {
	var l Level
	antis, adjacent, unknown := 0, false, false
	for i, link := range cycle {
		unknown = unknown || h.txns[link.from].outcome != Committed
		switch link.kind {
		case wr:
			l.Isolation = ReadCommitted
		case rw:
			antis++
			adjacent = adjacent || cycle[(i+1)%len(cycle)].kind == rw
		case process:
			l.Order = max(l.Order, Session)
		case realTime:
			l.Order = RealTime
		}
	}
	switch {
	case adjacent:
		l.Isolation = Serializable
	case antis > 1:
		l.Isolation = SnapshotIsolation
	case antis == 1:
		l.Isolation = ConsistentView
	case unknown: // for read uncommitted, the transaction may have aborted
		l.Isolation = ReadCommitted
	}
	return l
}

// keyName returns the name of a key for a sentence. Many tests number their keys.
func (h *History) keyName(k int32) string {
	name := h.keys[k].name
	if _, err := strconv.ParseInt(name, 10, 64); err == nil {
		return "key " + name
	}
	return name
}

// beginWithRead rotates a cycle so that it begins with the read of an old version, if there is one after another kind of step.
func beginWithRead(cycle []link) []link {
	for i := range cycle {
		if cycle[i].kind == rw && cycle[(i+len(cycle)-1)%len(cycle)].kind != rw {
			return slices.Concat(cycle[i:], cycle[:i])
		}
	}
	return cycle
}

// reason says in words why one transaction comes before another one.
func (j *judge) reason(l link) string {
	from, to := j.h.name(l.from), j.h.name(l.to)
	switch l.kind {
	case process:
		return fmt.Sprintf("%s ended before the same client began %s", from, to)
	case realTime:
		return fmt.Sprintf("%s ended before %s began", from, to)
	}
	key := j.h.keyName(l.key)
	switch l.kind {
	case ww:
		if j.missing(l) {
			return fmt.Sprintf("%s shows what %s appended, and not what %s appended", key, from, to)
		}
		return fmt.Sprintf("%s changed %s before %s did", from, key, to)
	case wr:
		return fmt.Sprintf("%s read %s after %s changed it", to, key, from)
	}
	return fmt.Sprintf("%s read %s before %s changed it", from, key, to)
}

// story says what happened. Two transactions need a shorter sentence than the list of all steps.
func (j *judge) story(cycle []link) string {
	if len(cycle) == 2 {
		a, b := cycle[0], cycle[1]
		first, second := j.h.name(a.from), j.h.name(a.to)
		switch kinds := [2]Dependency{a.kind, b.kind}; {
		case kinds == [2]Dependency{rw, wr} && a.key == b.key:
			return fmt.Sprintf("%s read %s twice, before and after %s changed it.", first, j.h.keyName(a.key), second)
		case kinds == [2]Dependency{rw, wr}:
			return fmt.Sprintf("%s read %s before %s changed it, and %s after.", first, j.h.keyName(a.key), second, j.h.keyName(b.key))
		case kinds == [2]Dependency{rw, ww} && a.key == b.key:
			return fmt.Sprintf("%s read %s before %s changed it, and then changed it without having seen that.", first, j.h.keyName(a.key), second)
		case a.kind == rw && b.kind == process:
			return fmt.Sprintf("%s read an old state of %s: the same client had changed it in %s.", first, j.h.keyName(a.key), second)
		case a.kind == rw && b.kind == realTime:
			return fmt.Sprintf("%s read an old state of %s: %s had changed it and ended before %s began.", first, j.h.keyName(a.key), second, first)
		}
	}
	var reasons []string
	for i, link := range cycle {
		if more := len(cycle) - i; i == stepsTold && more > 1 {
			reasons = append(reasons, fmt.Sprintf("%d more such steps lead back to %s", more, j.h.name(cycle[0].from)))
			break
		}
		reasons = append(reasons, j.reason(link))
	}
	last := len(reasons) - 1
	return strings.Join(reasons[:last], ", ") + ", and " + reasons[last] + "."
}

// lostWrite tells the story of a committed append that no read shows, although a transaction read the list later. It returns an empty string
// if the cycle has none. A cycle of writes is the proof, but what a client sees is that its write is lost.
func (j *judge) lostWrite(cycle []link) (story string, subjects []int64) {
	for _, l := range cycle {
		if l.kind != ww || j.h.txns[l.to].outcome != Committed || !j.h.keys[l.key].list || j.shown(l.to, l.key) {
			continue
		}
		if reader := j.h.readerAfter(l.to, l.key); reader != none {
			return fmt.Sprintf("%s appended to %s and committed, but no read shows it, not even that of %s, which began after %[1]s had ended.",
				j.h.name(l.to), j.h.keyName(l.key), j.h.name(reader)), []int64{j.h.txns[l.to].id, j.h.txns[reader].id}
		}
	}
	return "", nil
}

// readerAfter returns a committed transaction that began after t had ended and read the key, or none.
func (h *History) readerAfter(t, key int32) int32 {
	for later := range int32(len(h.txns)) {
		if h.txns[later].outcome != Committed || h.txns[later].call <= h.txns[t].end {
			continue
		}
		ops, _ := h.operations(later)
		if slices.ContainsFunc(ops, func(o op) bool { return o.key == key && o.kind != Append }) {
			return later
		}
	}
	return none
}

// missing reports whether reads show what the first of two transactions appended to a list, and no read shows what the second one appended.
func (j *judge) missing(l link) bool { return j.shown(l.from, l.key) && !j.shown(l.to, l.key) }

// shown reports whether a read of the list contains an element that the transaction appended.
func (j *judge) shown(t, key int32) bool {
	ops, _ := j.h.operations(t)
	shows := func(list []int64) bool {
		return slices.ContainsFunc(ops, func(o op) bool { return o.key == key && o.kind == Append && slices.Contains(list, o.arg) })
	}
	return shows(j.h.keys[key].longest) ||
		len(j.h.odd) > 0 && slices.ContainsFunc(j.h.ops, func(o op) bool { return o.key == key && o.kind == readOdd && shows(j.h.list(o)) })
}

// consequence says what the level promises and the cycle breaks. The last step of the cycle leads to the first transaction.
func consequence(l Level, first string, last Dependency) string {
	order := [orders]string{"", " that respects the order of each client", " that respects their order in time"}[l.Order]
	switch l.Isolation {
	case ReadUncommitted:
		return "So the writes of these transactions are mixed, and no order" + order + " explains them."
	case ReadCommitted:
		return "So each of them needs a result of the one before, and no order of commits" + order + " is possible."
	case ConsistentView:
		if last >= process { // what it read may be consistent, but it was replaced before the transaction began
			return "So " + first + " did not see the newest state of the database."
		}
		return "So " + first + " did not see a consistent state of the database."
	case SnapshotIsolation:
		return "So their snapshots contradict each other: no order of commits" + order + " fits all of them."
	}
	return "So running them one after another, in any order" + order + ", gives other results."
}

// contrast says which well-known promise is broken, and what the database kept instead.
func (r *Report) contrast(broken Level) string {
	name, why := broken.words(), ""
	switch {
	case broken.Order != Plain: // few people know the names of the levels between the two
		name, why = StrictSerializable.words(), ", because it ignores the order in time"
	case broken.Isolation == ConsistentView: // which is a part of snapshot isolation, a name that more people know
		name = Level{Isolation: SnapshotIsolation}.words()
	}
	name = strings.ToUpper(name[:1]) + name[1:]
	if held, ok := r.Holds(Plain); ok {
		return name + " is broken, " + Level{Isolation: held}.words() + " holds" + why + "."
	}
	return name + " is broken, and no isolation level holds."
}

// knownAs returns the common name of a cycle, or an empty string.
func knownAs(cycle []link, l Level) string {
	count := map[Dependency]int{}
	for _, link := range cycle {
		count[link.kind]++
	}
	two := len(cycle) == 2
	switch {
	case l.Isolation == ReadUncommitted:
		return "write-cycle"
	case l.Isolation == ReadCommitted:
		return "circular-information-flow"
	case l.Isolation == ConsistentView && l.Order == RealTime:
		return "stale-read"
	case l.Isolation == ConsistentView && l.Order == Session && two && count[rw] == 1:
		return "read-your-writes"
	case l.Isolation == ConsistentView && l.Order == Session && count[ww] == 0:
		return "monotonic-reads"
	case l.Isolation == ConsistentView && two && count[ww] == 1 && cycle[0].key == cycle[1].key:
		return "lost-update"
	case l.Isolation == ConsistentView && two && count[wr] == 1 && cycle[0].key == cycle[1].key:
		return "non-repeatable-read"
	case l.Isolation == ConsistentView && two && count[wr] == 1:
		return "read-skew"
	case l.Isolation == ConsistentView && count[wr] == len(cycle)-1:
		return "causality-violation"
	case l.Isolation == SnapshotIsolation && count[ww] == 0:
		return "long-fork"
	case l.Isolation == Serializable && two && count[rw] == 2 && cycle[0].key == cycle[1].key:
		return "lost-update"
	case l.Isolation == Serializable && count[rw] == len(cycle):
		return "write-skew"
	}
	return ""
}
