package jepsen

import (
	"cmp"
	"iter"
	"slices"
	"strconv"
	"strings"

	"raftlab/internal/history/memory"
	"raftlab/linearizability/internal/mapping"
)

// rowReply is the reply of a completion. Its values are as the file has them.
type rowReply struct {
	mapping.Reply
	row int32
}

// Replies yields what the records prove beyond their events, for package judge. The number is that of the call in EachCall.
func (h History) Replies() iter.Seq2[int, mapping.Reply] {
	return func(yield func(int, mapping.Reply) bool) {
		t := h.table
		if t == nil || len(t.replies) == 0 {
			return
		}
		callOf := slices.Repeat([]int32{-1}, len(t.rows))
		for i, p := range t.calls {
			callOf[p.done] = int32(i) // each record has a completion
		}

		for _, r := range t.replies {
			r.Previous = t.textOf(r.Previous)
			r.Current = t.textOf(r.Current)
			if callOf[r.row] >= 0 && !yield(int(callOf[r.row]), r.Reply) {
				return
			}
		}
	}
}

// moveReplies follows a sort of the rows, whose indexes are still their earlier positions.
func (t *table) moveReplies() {
	if len(t.replies) == 0 {
		return
	}
	moved := make([]int32, len(t.rows))
	for i := range t.rows {
		moved[t.rows[i].index] = int32(i)
	}
	for i := range t.replies {
		t.replies[i].row = moved[t.replies[i].row]
	}
}

// textOf returns the Text of a value as the file has it.
func (t *table) textOf(value string) string {
	if value == "" {
		return ""
	}
	e := Event{value: value, json: t.json, exact: t.exact, twins: t.twins}
	return Text(e.Value())
}

// replyBytes is the size of a rowReply.
const replyBytes = 72

// keepReply keeps the reply of the last row. That of an acknowledged delete may be empty, until markFoundKeys.
func (o *operationReader) keepReply(reply mapping.Reply) error {
	last := len(o.rows) - 1
	if reply == (mapping.Reply{}) && !o.isAcknowledgedDelete(last) {
		return nil
	}
	if len(o.replies) == cap(o.replies) {
		more := min(3*len(o.replies)+1, len(o.records)-last/2)
		err := memory.Room(int64(len(o.replies)+more) * replyBytes)
		if err != nil {
			return err
		}
		o.replies = slices.Grow(o.replies, more)
	}
	o.replies = append(o.replies, rowReply{reply, int32(last)})
	return nil
}

func (t *table) isAcknowledgedDelete(row int) bool {
	return t.rows[row].is(OK) && t.names[t.rows[row].f] == "delete"
}

// replyOf returns what a record proves about its key.
func (o *operationReader) replyOf(r *record, end outcome) (reply mapping.Reply, err error) {
	var numbers [roles]uint64
	for as := expectedVersionRole; as.isVersion(); as++ {
		c := r.cells[as]
		if c.word == "" || c.word == "-1" {
			continue
		}
		numbers[as], err = strconv.ParseUint(plainNumber(c.word), 10, 64)
		if err != nil {
			return reply, c.ask("", "the field %s is %s, but a version must be a whole number", c.path, short(c.text))
		}
	}

	if r.isConditional() {
		reply.Conditional = true
		reply.Expected = numbers[expectedVersionRole]
		reply.Refused = end == refused || end == notFound && r.f != "delete"
		reply.Compared = end == compared
	}
	hasCompared := r.f == "cas" || reply.Conditional
	isAnswered := end == succeeded || end == refused && hasCompared || end == notFound && (hasCompared || r.f == "delete" || isRead(r.f))
	if !isAnswered {
		return reply, nil
	}

	reply.StoreRevision = numbers[storeRevisionRole]
	if changesKey(r.f) {
		o.addExistence(&reply, r, end)
		reply.Previous, reply.HasPrevious = o.shownValue(r, previousRole, end)
		reply.Current, reply.HasCurrent = o.shownValue(r, currentRole, end)
	}
	if isRead(r.f) && r.result().word == "" {
		o.addExistenceOfEmpty(&reply, r)
	}

	version := cmp.Or(r.cells[versionRole], r.cells[revisionRole])
	showsKey := end == succeeded || isRead(r.f) || reply.HasPrevious || reply.HasCurrent // a bare refusal may repeat its request
	if showsKey && version.given() {
		reply.Version = cmp.Or(numbers[versionRole], numbers[revisionRole])
		reply.HasVersion = reply.Version > 0 || version.word == "0" && version.versionsIn[r.f] && end == succeeded
	}
	return reply, nil
}

// addExistence enters whether a write has found its key.
func (o *operationReader) addExistence(reply *mapping.Reply, r *record, end outcome) {
	found := r.cells[foundRole]
	reply.Absent = end == notFound || found.isFalse()
	reply.Existed = found.isTrue() && !reply.Absent
	o.missesKeys = o.missesKeys || r.f == "delete" && end == notFound

	isPlain := found.word == "" || r.f == "delete" && (found.role == foundRole || found.hint == foundHint)
	if !isPlain && !found.isDeclared(r.f) {
		o.doubtReply(found.field, r.f)
	}
}

// addExistenceOfEmpty enters whether a read without a value has found its key, if the file tells an empty value from an absent key.
func (o *operationReader) addExistenceOfEmpty(reply *mapping.Reply, r *record) {
	found := r.cells[foundRole]
	if !o.findsEmpty || !o.findsNothing || found.word == "" || r.f == "dequeue" {
		return
	}

	reply.Existed = found.isTrue()
	reply.Absent = found.isFalse()
	if !found.isDeclared(r.f) {
		o.doubt(found.rule(r.f), ignoredRole, mapping.Weaker, "may not tell an empty value from an absent key")
	}
}

// markFoundKeys enters that the acknowledged deletes have found their keys, for a store that says so if it finds none.
func (t *table) markFoundKeys() {
	for i := range t.replies {
		r := &t.replies[i]
		if t.isAcknowledgedDelete(int(r.row)) {
			r.Existed = !r.Absent
		}
	}
}

// shownValue returns the previous or the current value of the key, unless the record says nothing new about it.
func (o *operationReader) shownValue(r *record, as role, end outcome) (string, bool) {
	c := r.cells[as]
	if !c.given() || end == notFound {
		return "", false
	}
	isEmpty := c.word == "" || !o.written[c.word] && nothing.MatchString(c.word)
	isOnlyForRefusals := r.f == "cas" && !c.isSetBySwaps
	isUnset := c.isZero() && (c.role == expectedRole || end == succeeded && isOnlyForRefusals)
	isKnown := as == currentRole && (isWrite(r.f) || r.f == "cas") && c.word == r.argument().word ||
		as == previousRole && r.f == "cas" && c.word == r.cells[expectedRole].word
	if isUnset || isKnown && end == succeeded {
		return "", false
	}

	// A refusal changes nothing, so a value of the history in its reply has only one meaning. A number may be there by chance.
	isPlain := end == refused && !isEmpty && o.written[c.word] && !numeral(c.word)
	isDeclared := c.isDeclared(r.f) || c.role == as
	if !isPlain && !isDeclared {
		o.doubtReply(c.field, r.f)
	}
	if isEmpty {
		return "", true
	}
	return strings.Clone(c.text), true
}

func (o *operationReader) doubtReply(f *field, function string) {
	other := ignoredRole
	if f.role == resultRole { // it still tells of errors
		other = resultRole
	}
	o.doubt(f.rule(function), other, mapping.Weaker, "of a write may not show the state of its key")
}

// noteUnusedCells names the fields of a record whose content decides nothing.
func (o *operationReader) noteUnusedCells(r *record) {
	for _, c := range r.all {
		as := c.roleFor(r.f)
		isUnset := c.word == "" || c.isZero() && c.role.isUsed()
		if isUnset || r.uses(c, as) || slices.Contains(c.unusedIn, r.f) || len(c.unusedIn) == listedMax {
			continue
		}

		c.unusedIn = append(c.unusedIn, r.f)
		if c.role.isUsed() || c.roleIn != nil {
			o.noteUnused(c.rule(r.f))
		} else {
			o.noteUnused(c.rule(""))
		}
	}
}

func (r *record) uses(c cell, as role) bool {
	switch as {
	case valueRole, newRole:
		if isRead(r.f) {
			return c.word == r.result().word
		}
		return r.f != "delete" && c.word == r.argument().word
	case resultRole:
		isOutcome := !r.cells[resultRole].given() || c == r.success() || r.f == "cas" && c.isBoolean()
		return isRead(r.f) || isOutcome
	case expectedRole:
		return r.f == "cas"
	case swappedRole:
		return r.f == "cas" || r.isConditional()
	case foundRole:
		return isRead(r.f) || changesKey(r.f)
	case previousRole, currentRole, expectedVersionRole:
		return changesKey(r.f)
	}
	return as.isUsed()
}
