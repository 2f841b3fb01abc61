package judge

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"raftlab/internal/history/calls"
	"raftlab/internal/sorted"
	"raftlab/linearizability"
)

type operation = linearizability.Operation

// feed is what a history proves about one change feed: which change has which position. The replies to changes and the events of all
// streams are the evidence. watches.go compares each stream with it, and versions.go each read.
type feed struct {
	*findings
	changes   []*change
	byValue   map[string]*change
	entries   map[calls.Number]*entry
	positions []calls.Number            // of all entries, in order
	onKey     map[string][]calls.Number // of the entries that change each key, in order
	// deletesPlaced is true if an acknowledged delete without a position has changed nothing. A stream would show its position.
	deletesPlaced bool

	claims   []mark               // all positions that streams and reads have returned
	presents []mark               // those of the reads of the present
	streamed []stretch            // the parts of the feed that a stream has delivered without a gap
	held     map[string][]holding // by key: the values in the states that streams and reads have returned
}

func newFeed(found *findings) *feed {
	return &feed{findings: found, byValue: map[string]*change{}, entries: map[calls.Number]*entry{}, onKey: map[string][]calls.Number{},
		held: map[string][]holding{}}
}

type change struct {
	op *operation
	calls.Changes
	entry *entry // nil if the position is not known
}

// entry is a position at which the feed has changed.
type entry struct {
	position calls.Number
	change   *change       // nil for a delete whose reply does not tell the position
	witness  *operation    // the first operation that has shown the position
	event    calls.Changes // as the first watcher saw it; nil if no watcher did
	seenBy   *operation
}

func (e *entry) changes() calls.Changes {
	if e.change != nil {
		return e.change.Changes
	}
	return e.event
}

// says describes the evidence for the entry.
func (e *entry) says() string {
	if e.witness.Kind == calls.Watch {
		return fmt.Sprintf("%s delivered %s at position %d", brief(e.witness), e.event, e.position)
	}
	return fmt.Sprintf("%s was acknowledged with position %d", brief(e.witness), e.position)
}

// brief is Operation.Name with words in the place of JSON.
func brief(op *operation) string {
	short := *op
	if words := calls.Request(string(op.Kind), op.Value); words != "" {
		if strings.HasPrefix(words, "if ") { // a transaction, whose words would run into those of the sentence
			words = "[" + words + "]"
		}
		short.Kind, short.Value = linearizability.Kind(words), ""
	}
	return short.Name()
}

// addChange enters a change, and the position in its reply.
func (f *feed) addChange(op *operation) {
	changes, err := calls.Parse[calls.Changes](op.Value)
	if err != nil {
		changes = nil
	}
	position, _ := calls.Parse[calls.Number](output(op)) // 0 after an error, which enter reports
	f.enter(op, changes, position)
}

// enter adds a change. The position counts only if the operation has succeeded.
func (f *feed) enter(op *operation, changes calls.Changes, position calls.Number) {
	if len(changes) == 0 {
		f.unclear = op.Name() + " must have a JSON object of keys and values"
		return
	}
	c, puts := &change{op: op, Changes: changes}, false
	f.changes = append(f.changes, c)
	for _, value := range changes {
		if value == nil {
			continue
		}
		if f.byValue[*value] != nil {
			f.unclear = fmt.Sprintf("%s writes %s again, but values must be unique", brief(op), *value)
		}
		f.byValue[*value], puts = c, true
	}
	if op.Outcome != linearizability.OK || op.Got == nil && !puts {
		return
	}
	if position == 0 {
		f.unclear = brief(op) + " must return its position, a whole number above 0"
	} else if e := f.entries[position]; e != nil {
		f.add("different-events", op, []*operation{e.witness}, "two changes have one position: %s, and %s too", e.says(), brief(op))
	} else {
		c.entry = &entry{position: position, change: c, witness: op}
		f.entries[position] = c.entry
	}
}

func output(op *operation) string {
	if op.Got == nil {
		return ""
	}
	return *op.Got
}

// addEvent enters an event that a watch has delivered, unless the event contradicts the changes or other events.
func (f *feed) addEvent(watch *operation, m calls.Message) {
	delivered := func() string {
		return fmt.Sprintf("%s delivered %s at position %d", brief(watch), m.Changes, m.Position)
	}
	var c *change
	for _, key := range m.Changes.Keys() {
		if value := m.Changes[key]; value != nil {
			if c = f.writer(watch, key, *value); c == nil {
				return
			}
		}
	}
	e := f.entries[m.Position]
	if c == nil && e != nil {
		c = e.change
	}
	switch {
	case c != nil && c.entry != nil && c.entry != e:
		f.add("moved-event", watch, []*operation{c.entry.witness}, "one change has two positions: %s, but %s", delivered(), c.entry.says())
	case e != nil && (e.change != c || !within(m.Changes, e.changes())):
		f.add("different-events", watch, []*operation{e.witness}, "two changes have one position: %s, but %s", delivered(), e.says())
	case c != nil && !within(m.Changes, c.Changes):
		f.add("different-events", watch, []*operation{c.op}, "%s, which is more than %s has changed", delivered(), brief(c.op))
	case c != nil && watch.Before(c.op):
		f.add("invented-event", watch, []*operation{c.op}, "%s, %s before %s began", delivered(), watch.Gap(c.op), brief(c.op))
	default:
		if e == nil {
			e = &entry{position: m.Position, change: c, witness: watch}
			if f.entries[m.Position] = e; c != nil {
				c.entry = e
			}
		}
		if len(m.Changes) > len(e.event) {
			e.event, e.seenBy = m.Changes, watch
		}
	}
}

// writer returns the change that has written a value which a watch has delivered. If no change can have, it reports this and returns nil.
func (f *feed) writer(watch *operation, key, value string) *change {
	c := f.byValue[value]
	switch {
	case c == nil || c.Changes[key] == nil || *c.Changes[key] != value:
		f.add("invented-event", watch, nil, "%s delivered %s, which no operation wrote", brief(watch), calls.Changes{key: &value})
	case c.op.Outcome == linearizability.Failed:
		why := ""
		if c.op.Error != "" {
			why = fmt.Sprintf(" (%.120q)", c.op.Error)
		}
		f.add(linearizability.PhantomFailure, watch, []*operation{c.op}, "%s delivered %s, although %s had failed%s",
			brief(watch), calls.Changes{key: &value}, brief(c.op), why)
	default:
		return c
	}
	return nil
}

// within reports whether each change in `part` is also in `whole`.
func within(part, whole calls.Changes) bool {
	for key, value := range part {
		if other, found := whole[key]; !found || (value == nil) != (other == nil) || value != nil && *value != *other {
			return false
		}
	}
	return true
}

// order sorts the entries. It checks that their positions agree with the times of the changes, and that each delete has a cause.
func (f *feed) order() {
	f.positions = slices.Sorted(maps.Keys(f.entries))
	var placed []linearizability.Placed
	causes := map[string]int{} // by key: the number of deletes without a position that no event has used up
	for _, c := range f.changes {
		if c.entry == nil && c.op.Outcome != linearizability.Failed && len(c.Changes) == 1 && c.Changes[c.Keys()[0]] == nil {
			causes[c.Keys()[0]]++
		}
	}
	for i, position := range f.positions {
		e := f.entries[position]
		for _, key := range e.changes().Keys() {
			f.onKey[key] = append(f.onKey[key], position)
			if e.change != nil {
				continue
			}
			if causes[key]--; causes[key] < 0 {
				f.add("invented-event", e.witness, nil, "%s, but no operation can have caused this delete", e.says())
			}
		}
		if e.change != nil {
			placed = append(placed, linearizability.Placed{Op: e.change.op, Position: i})
		}
	}
	linearizability.OutOfOrder(placed, func(earlier, later linearizability.Placed) {
		f.add("reordered-event", later.Op, []*operation{earlier.Op}, "%s has position %d, although %s was acknowledged %s before it began and has position %d",
			brief(later.Op), f.positions[later.Position], brief(earlier.Op), earlier.Op.Gap(later.Op), f.positions[earlier.Position])
	})
}

// next returns the first entry after a position, or nil.
func (f *feed) next(after calls.Number) *entry {
	if i, _ := slices.BinarySearch(f.positions, after+1); i < len(f.positions) {
		return f.entries[f.positions[i]]
	}
	return nil
}

// last returns the last entry up to a position that changes the key, or nil.
func (f *feed) last(key string, upTo calls.Number) *entry {
	if i, _ := slices.BinarySearch(f.onKey[key], upTo+1); i > 0 {
		return f.entries[f.onKey[key][i-1]]
	}
	return nil
}

// present returns the entry that proves that the key existed at a position which `seen` has delivered, or nil.
func (f *feed) present(key string, at calls.Number, seen *operation) *entry {
	e := f.last(key, at)
	if e == nil || e.changes()[key] == nil {
		return nil
	}
	reached := f.next(at - 1) // a change that begins after its acknowledgement has a position beyond `at`
	for _, c := range f.changes {
		if f.deletesPlaced && (c.op.Outcome == linearizability.OK || reached != nil && reached.witness.Before(c.op)) {
			continue
		}
		value, touched := c.Changes[key]
		if touched && value == nil && c.entry == nil && c.op.Outcome != linearizability.Failed && !c.op.Before(e.change.op) && !seen.Before(c.op) {
			return nil // the position of this delete is not known
		}
	}
	return e
}

// state checks the keys at a position: a read has returned them, or a stream has sent them in the place of events that it no longer has.
func (f *feed) state(watch *operation, m calls.Message) {
	if m.State == nil {
		return
	}
	for key, value := range sorted.All(m.State) {
		c := f.writer(watch, key, value)
		if c == nil {
			return
		}
		if watch.Before(c.op) {
			f.add("invented-event", watch, []*operation{c.op}, "%s delivered %s, %s before %s began",
				brief(watch), calls.Changes{key: &value}, watch.Gap(c.op), brief(c.op))
			return
		}
		f.held[key] = append(f.held[key], holding{mark{watch, m.Position}, c})
		wrong := f.last(key, m.Position)
		if c.entry != nil && c.entry.position > m.Position {
			wrong = c.entry
		} else if c.entry == nil || c.entry == wrong {
			continue
		}
		f.add("wrong-state", watch, []*operation{wrong.witness}, "%s delivered %s as the state at position %d, although %s", brief(watch), calls.Changes{key: &value}, m.Position, wrong.says())
		return
	}
	for _, key := range slices.Sorted(maps.Keys(f.onKey)) {
		if _, sent := m.State[key]; sent {
			continue
		}
		if e := f.present(key, m.Position, watch); e != nil {
			f.add("wrong-state", watch, []*operation{e.witness}, "%s delivered a state without %s at position %d, although %s", brief(watch), key, m.Position, e.says())
			return
		}
	}
}
