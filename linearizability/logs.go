package linearizability

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sort"
)

// placeLogged searches the logs for the writes of unknown outcome, and stores their positions in c.found.
func (c *logOrder) placeLogged(logs []Log) {
	c.covers = ranges(logs)
	c.seen.Logs = len(logs)
	merged := map[uint64]nodeEntry{} // for each index, the entry in the first log that has one; differences between logs are found later
	for _, l := range slices.Backward(logs) {
		c.seen.LogEntries += len(l.Entries)
		for _, e := range slices.Backward(l.Entries) {
			merged[e.Index] = nodeEntry{e, l.Node}
		}
	}
	deletes := map[string][]nodeEntry{}
	for _, index := range slices.Sorted(maps.Keys(merged)) {
		switch e := merged[index]; {
		case c.keys[e.Key] == nil: // the history does not contain this key
		case e.Kind == Delete:
			deletes[e.Key] = append(deletes[e.Key], e)
		default:
			c.placePut(e)
		}
	}
	c.placeDeletes(deletes)
}

// nodeEntry is a log entry with the name of a node that has this entry.
type nodeEntry struct {
	LogEntry
	node string
}

func (c *logOrder) placePut(e nodeEntry) {
	writer := c.writers[e.Value]
	switch {
	case writer == nil || writer.Key != e.Key:
		c.violated(LogFounded, e.Key, nil, "the log of %s has the value %s of key %s at index %d, but no operation wrote this value to this key", e.node, show(e.Value), e.Key, e.Index)
		return
	case !mayWrite(writer):
		why := "it was refused"
		if writer.Outcome == Failed {
			why = "it had failed" + reason(writer)
		}
		c.violated(LogFounded, e.Key, []*Operation{writer}, "the log of %s has %s at index %d although it did not happen: %s", e.node, writer.Name(), e.Index, why)
		return
	}
	switch at, known := c.positionOf(writer); {
	case !known:
		c.found[writer] = positionOf(writer, e.Index, e.Term)
	case at.index != e.Index:
		c.violated(UniqueIndexes, e.Key, []*Operation{writer}, "%s has index %d, but the log of %s has it at index %d", writer.Name(), at.index, e.node, e.Index)
	}
}

// placeDeletes gives deletes of unknown outcome their position. The log entry of a delete has no value that identifies the
// operation. A delete gets the position of an entry only if no other delete can have written this entry.
func (c *logOrder) placeDeletes(deletes map[string][]nodeEntry) {
	acknowledged := map[uint64]string{} // for each index of an acknowledged delete, the deleted key
	candidates := map[string][]*Operation{}
	for i := range c.ops {
		op := &c.ops[i]
		switch {
		case op.Kind != Delete || !mayWrite(op) || foundNoKey(op):
		case hasEntry(op) && op.Index > 0:
			acknowledged[op.Index] = op.Key
		default:
			candidates[op.Key] = append(candidates[op.Key], op)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(deletes)) {
		possible := candidates[key]
		unknown := slices.DeleteFunc(deletes[key], func(e nodeEntry) bool { return acknowledged[e.Index] == key })
		switch {
		case len(unknown) > len(possible):
			e := unknown[len(possible)]
			c.violated(LogFounded, key, possible, "the log of %s deletes %s at index %d, but only %s of unknown outcome can have done that",
				e.node, key, e.Index, plural(len(possible), "operation"))
		case len(unknown) == 1 && len(possible) == 1:
			c.found[possible[0]] = positionOf(possible[0], unknown[0].Index, unknown[0].Term)
		default:
			for _, e := range unknown {
				c.writes = append(c.writes, position{index: e.Index, term: e.Term, key: key})
			}
		}
	}
}

// agree compares the logs with each other and with the acknowledged writes.
func (c *logOrder) agree(logs []Log) {
	byIndex := make([]map[uint64]LogEntry, len(logs))
	for i, l := range logs {
		byIndex[i] = make(map[uint64]LogEntry, len(l.Entries))
		for _, e := range l.Entries {
			if first, twice := byIndex[i][e.Index]; twice && !first.same(e) {
				c.violated(LogsAgree, e.Key, nil, "the log of %s has two writes at index %d", l.Node, e.Index)
			}
			byIndex[i][e.Index] = e
		}
		c.complete(l, byIndex[i])
		for j, other := range logs[:i] {
			c.compare(other, l, byIndex[j], byIndex[i])
		}
	}
}

// complete reports each acknowledged write that is missing in a log, although its index is in the range of the log.
func (c *logOrder) complete(l Log, byIndex map[uint64]LogEntry) {
	for i := range c.ops {
		op := &c.ops[i]
		if !hasEntry(op) || op.Index < max(l.From, 1) || op.Index > l.To {
			continue
		}
		want := LogEntry{Index: op.Index, Term: op.Term, Kind: Put, Key: op.Key, Value: op.Value}
		if op.Kind == Delete {
			want.Kind = Delete
		}
		if e, there := byIndex[op.Index]; !there {
			c.violated(LogComplete, op.Key, []*Operation{op}, "%s at index %d, but the log of %s does not have it, although all its entries from %d to %d are known",
				op.Says(), op.Index, l.Node, l.From, l.To)
		} else if !e.same(want) {
			c.violated(LogComplete, op.Key, []*Operation{op}, "%s at index %d, but there the log of %s has %s", op.Says(), op.Index, l.Node, e)
		}
	}
}

// compare reports each index at which two logs have different entries. It ignores indexes that only one log covers.
func (c *logOrder) compare(a, b Log, inA, inB map[uint64]LogEntry) {
	either := maps.Clone(inA)
	maps.Copy(either, inB)
	for _, index := range slices.Sorted(maps.Keys(either)) {
		if index < max(a.From, b.From) || index > min(a.To, b.To) || inA[index].same(inB[index]) {
			continue
		}
		c.violated(LogsAgree, either[index].Key, nil, "at index %d the log of %s has %s and that of %s has %s", index, a.Node, inA[index], b.Node, inB[index])
	}
}

// same returns true if two entries are equal. If the term of one entry is unknown, the terms are not compared.
func (e LogEntry) same(other LogEntry) bool {
	if e.Term == 0 || other.Term == 0 {
		e.Term, other.Term = 0, 0
	}
	return e == other
}

func (e LogEntry) String() string {
	switch e.Kind {
	case "":
		return "no write"
	case Delete:
		return "a delete of " + e.Key
	}
	return "a put of " + show(e.Value) + " to " + e.Key
}

// ranges returns the index ranges of the logs, and merges ranges that overlap or adjoin.
func ranges(logs []Log) []Log {
	sorted := slices.SortedFunc(slices.Values(logs), func(a, b Log) int { return cmp.Compare(a.From, b.From) })
	var joined []Log
	for _, l := range sorted {
		if n := len(joined); n > 0 && l.From <= joined[n-1].To+1 {
			joined[n-1].To = max(joined[n-1].To, l.To)
		} else {
			joined = append(joined, Log{From: l.From, To: l.To})
		}
	}
	return joined
}

// covered returns true if the logs contain all writes from one index to another, or if this range is empty.
func (c *logOrder) covered(from, to uint64) bool {
	return from > to || slices.ContainsFunc(c.covers, func(l Log) bool { return l.From <= from && to <= l.To })
}

// placeSeen finds the index of a write of unknown outcome in the reply to a read of its value. No other operation writes the
// same value, so the index belongs to this write.
func (c *logOrder) placeSeen() {
	for i := range c.ops {
		op := &c.ops[i]
		if op.Kind != Get || op.Outcome != OK || op.Got == nil || op.Version == 0 {
			continue
		}
		writer := c.writers[*op.Got]
		if writer == nil || writer.Key != op.Key || writer.Outcome == Failed {
			continue // the method replay reports this violation
		}
		at, known := c.positionOf(writer)
		switch {
		case !known && mayWrite(writer):
			c.found[writer] = positionOf(writer, op.Version, 0)
		case known && at.index != op.Version:
			c.violated(UniqueIndexes, op.Key, []*Operation{op, writer},
				"%s and says that it was written at index %d, but %s has index %d", op.Says(), op.Version, writer.Name(), at.index)
		}
	}
}

func (c *logOrder) replayAll() {
	for i := range c.ops { // in the order of the calls, so that the earliest violation is reported first
		op := &c.ops[i]
		if showsKey(op) && op.Index > 0 {
			c.replay(op)
		}
		if at, filled := c.found[op]; filled && op.Kind == CAS {
			c.replaySwap(op, at.index)
		}
	}
}

// replaySwap checks a cas of unknown outcome that has a known log position. Such a cas took effect, so the key must have had
// the expected value just before this position.
func (c *logOrder) replaySwap(op *Operation, index uint64) {
	last := c.keys[op.Key].newest(index - 1)
	if last.present && last.value == op.Expect {
		return
	}
	writer := c.writers[op.Expect]
	if writer != nil && writer.Key == op.Key && mayWrite(writer) && !c.covered(last.index+1, index-1) {
		if _, known := c.positionOf(writer); !known {
			return // the write of the expected value has no known position
		}
	}
	c.violated(ReplayEqual, op.Key, []*Operation{op, last.op}, "%s took effect at index %d, but there the newest write is %s", op.Name(), index, last)
}

// The method newest returns the last write at or below an index. If the key has no write at or below the index, the result
// has index zero.
func (k *keyLog) newest(index uint64) position {
	i := sort.Search(len(k.writes), func(i int) bool { return k.writes[i].index > index })
	if i == 0 {
		return position{}
	}
	return k.writes[i-1]
}

// replay compares a result with the newest write at or below its index. For a cas that swapped, replay uses the newest
// write below the index of the cas.
func (c *logOrder) replay(op *Operation) {
	at := op.Index
	if op.Kind == CAS && op.Swapped {
		at--
	}
	last := c.keys[op.Key].newest(at)
	value, shown := sawValue(op)
	explained := !last.present // if the operation found no value, the key must be absent
	switch {
	case shown:
		explained = last.present && last.value == value
	case op.Kind == CAS:
		explained = !last.present || last.value != op.Expect
	}
	switch {
	case explained:
		c.seen.Reads++
	case shown:
		c.wrongValue(op, value, last, at)
	case c.mayBeOpen(op, last, at):
		c.seen.Gaps++
	default:
		c.seen.Reads++
		c.violated(ReplayEqual, op.Key, []*Operation{op, last.op}, "%s at index %d, but there the newest write is %s",
			op.Says(), op.Index, last)
	}
}

// wrongValue reports a result that shows another value than the newest write.
func (c *logOrder) wrongValue(op *Operation, value string, last position, at uint64) {
	writer := c.writers[value]
	involved := []*Operation{op, writer, last.op}
	c.seen.Reads++
	var own position
	known := false
	if writer != nil {
		own, known = c.positionOf(writer)
	}
	switch {
	case writer == nil || writer.Key != op.Key:
		c.violated(ReplayEqual, op.Key, []*Operation{op}, "%s at index %d, but no operation on this key ever wrote %s", op.Says(), op.Index, show(value))
	case !mayWrite(writer):
		c.violated(ReplayEqual, op.Key, involved[:2], "%s at index %d although %s did not happen", op.Says(), op.Index, writer.Name())
	case known && own.index > at:
		c.violated(ReplayEqual, op.Key, involved[:2], "%s at index %d, but %s has the later index %d", op.Says(), op.Index, writer.Name(), own.index)
	case known:
		c.violated(ReplayEqual, op.Key, involved, "%s, but the value that it saw is from index %d; at index %d, the newest write is %s",
			op.Says(), own.index, op.Index, last)
	case op.Before(writer):
		c.violated(ReplayEqual, op.Key, involved[:2], "%s %s before %s was even called", op.Says(), op.Gap(writer), writer.Name())
	case c.covered(last.index+1, at):
		c.violated(ReplayEqual, op.Key, involved, "%s at index %d, but there the newest write is %s", op.Says(), op.Index, last)
	default:
		c.seen.Reads--
		c.seen.Gaps++
	}
}

// mayBeOpen reports whether a write of unknown outcome and unknown index could explain the result of op.
func (c *logOrder) mayBeOpen(op *Operation, last position, at uint64) bool {
	if c.covered(last.index+1, at) {
		return false // the logs show all writes in this range
	}
	if op.Version != 0 && op.Version == last.index {
		return false // the reply itself names the newest write
	}
	return slices.ContainsFunc(c.keys[op.Key].open, func(o *Operation) bool {
		return o != op && !op.Before(o) && (op.Kind == CAS || o.Kind == Delete)
	})
}

// String describes a write and its index for a message.
func (p position) String() string {
	switch {
	case p.op != nil:
		return fmt.Sprintf("%s at index %d", p.op.Name(), p.index)
	case p.present:
		return fmt.Sprintf("the write of %s at index %d", show(p.value), p.index)
	case p.index == 0:
		return "none"
	default:
		return fmt.Sprintf("a delete at index %d", p.index)
	}
}
