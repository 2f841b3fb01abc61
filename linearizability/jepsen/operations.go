package jepsen

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// habits are what all records of a history show, and a single one does not.
type habits struct {
	confirmed      map[string]bool // the functions whose field "ok" is true somewhere
	confirmsWrites bool            // put is one of them
	confirmsSwaps  bool            // a field of its own says that a cas has swapped
	written        map[string]bool

	returns, keys           bool
	writes, writtenValues   bool
	reads, resultFields     bool
	results, lists, appends bool
	unknownField            string
}

func isRead(f string) bool {
	return f == "get" || f == "read" || f == "dequeue" || f == "drain" || f == "generate"
}

func isWrite(f string) bool { return f == "put" || f == "write" }

// result returns what a read has returned.
func (r *record) result() cell {
	result := r.cells[resultRole]
	value := r.cells[valueRole]
	if value.given() && value.in == topLevel && (!result.given() || result.word == "" && !value.isZero()) {
		return value
	}
	return result
}

// argument returns what a write has written.
func (r *record) argument(f string) cell {
	next := r.cells[newRole]
	if f == "cas" && next.word != "" || !r.cells[valueRole].given() {
		return next
	}
	return r.cells[valueRole]
}

func (h *habits) note(r *record, f string, json bool) {
	h.returns = h.returns || r.cells[returnRole].given()
	h.keys = h.keys || r.cells[keyRole].given()
	h.appends = h.appends || f == "append"
	h.confirmsSwaps = h.confirmsSwaps || f == "cas" && r.swapped().isTrue()
	if r.success(f).isTrue() {
		h.confirmed[f] = true
		h.confirmsWrites = h.confirmsWrites || isWrite(f)
	}
	if unknown := r.cells[unknownRole]; unknown.word != "" {
		h.unknownField = short(unknown.name)
	}

	if isRead(f) {
		result := r.result()
		h.reads = true
		h.resultFields = h.resultFields || result.given() || r.cells[foundRole].given() || r.cells[statusRole].given()
		h.results = h.results || !result.isZero()
		h.lists = h.lists || strings.HasPrefix(result.text, "[")
		return
	}

	argument := r.argument(f)
	h.writes = h.writes || isWrite(f)
	h.writtenValues = h.writtenValues || argument.word != ""
	h.written[argument.word] = true
	if f == "cas" && strings.HasPrefix(argument.text, "[") {
		pair := parser{text: argument.text, at: 1, json: json}
		_, _ = pair.skip() // the model reports a wrong pair
		next, _ := pair.skip()
		h.written[wordOf(next, json)] = true
	}
}

// missing returns an error if something that the verdict needs may be in a field that the reader does not know.
func (h *habits) missing() error {
	switch {
	case !h.returns:
		return errors.New("no operation has the field return, with the time of its reply")
	case h.writes && !h.writtenValues:
		return errors.New("no write has the field value")
	case h.reads && !h.results && h.unknownField != "":
		return fmt.Errorf("no read has a result; if the field %s has it, call it output, and otherwise remove it", h.unknownField)
	case h.reads && !h.resultFields:
		return errors.New("no read has the field output or value (Go saves only exported fields)")
	case !h.keys && h.unknownField != "":
		return fmt.Errorf("the field %s may name a key; if it does, call it key, and otherwise remove it", h.unknownField)
	}
	return nil
}

// operationReader makes a call and a completion of each record. It reads each record twice, because it first needs the habits.
type operationReader struct {
	*table
	habits
	fields  recordReader
	records []position
	values  strings.Builder // becomes the text of the table
}

type position struct{ at, line int }

func newOperationReader(t *table) *operationReader {
	return &operationReader{table: t, fields: recordReader{}, habits: habits{confirmed: map[string]bool{}, written: map[string]bool{}}}
}

// survey reads a record for the first time.
func (o *operationReader) survey(p *parser, line int) error {
	at := p.at
	var r record
	if err := o.fields.read(p, topLevel, &r); err != nil {
		return err
	}

	f, err := r.function()
	if r.cells[callRole].word == "" {
		err = errors.New("the operation has no field call, with the time of its request")
	}
	if err = cmp.Or(r.unclear, err); err != nil {
		return fmt.Errorf("%w; %s", err, acceptedRecord)
	}

	o.note(&r, f, o.json)
	o.records = append(o.records, position{at, line})
	return nil
}

// convert fills the table. Each call is followed by its completion.
func (o *operationReader) convert() error {
	if err := o.missing(); err != nil {
		return fmt.Errorf("%w; %s", err, acceptedRecord)
	}

	o.rows = slices.Grow(o.rows, 2*len(o.records))
	for _, place := range o.records {
		var r record
		_ = o.fields.read(&parser{text: o.text, at: place.at, json: o.json}, topLevel, &r) // survey has checked it
		if err := o.addOperation(&r, place.line); err != nil {
			return fmt.Errorf("line %d: %w; %s", place.line, err, acceptedRecord)
		}
	}
	o.text = o.values.String()
	return nil
}

func (o *operationReader) addOperation(r *record, line int) error {
	from, to, returned, err := o.times(r)
	if err != nil {
		return err
	}

	f, _ := r.function() // survey has checked it
	end := pending
	if returned {
		end, err = o.outcome(r, f)
	}
	if err != nil {
		return err
	}
	if f == "read" && o.appends && !o.lists {
		f = "get" // of a text
	}

	call := row{
		index: noIndex, line: int32(line), kind: kindOf(Invoke), time: from.whole, fraction: from.fraction, atZero: from == instant{},
		process: o.name(r.cells[clientRole].word), f: o.name(f), node: o.name(r.cells[nodeRole].word),
	}
	if key := r.cells[keyRole]; !key.isNull() {
		call.key = o.name(key.text)
	}
	given, err := o.given(r, f)
	if err != nil {
		return err
	}
	o.addWithValue(call, given)

	done := call
	done.time = to.whole
	done.fraction = to.fraction
	o.complete(done, r, end, given)
	return nil
}

// times returns the time of the call twice if the operation has not returned.
func (o *operationReader) times(r *record) (from, to instant, returned bool, err error) {
	call := r.cells[callRole]
	from, err = o.readTime(call.name, call.word, call.numbers)
	if err == nil && (from.whole < 0 || from.whole >= never) {
		err = fmt.Errorf("the field %s is %s, which is no time of a call", call.name, short(call.text))
	}
	reply := r.cells[returnRole]
	if err != nil || reply.word == "" {
		return from, from, false, err
	}

	to, err = o.readTime(reply.name, reply.word, reply.numbers)
	isUnset := to.whole < 0 || to == instant{} && from != to
	switch {
	case err != nil || isUnset || to.whole >= never:
		return from, from, false, err
	case to.before(from):
		return from, to, false, fmt.Errorf("the time in %s is before that in %s", reply.name, call.name)
	}
	return from, to, true, nil
}

// given returns the value of a call. An empty text is the same as an absent key, as in porcupine's key-value model.
func (o *operationReader) given(r *record, f string) (string, error) {
	argument := r.argument(f)
	expected := r.cells[expectedRole]
	switch {
	case isRead(f) || f == "delete":
		return "", nil
	case f == "cas" && !expected.given() && !strings.HasPrefix(argument.text, "["):
		return "", errors.New("the cas has no field expected")
	case f == "cas" && !strings.HasPrefix(argument.text, "["), f == "cas" && expected.word != "":
		return "[" + o.orNil(expected) + "," + o.orNil(argument) + "]", nil
	case o.appends && argument.word == "":
		return `""`, nil
	}
	return o.orNil(argument), nil
}

func (o *operationReader) orNil(c cell) string {
	switch {
	case c.word != "":
		return c.text
	case o.json:
		return "null"
	}
	return "nil"
}

func (o *operationReader) complete(done row, r *record, end outcome, value string) {
	f := o.names[done.f]
	done.kind = kindOf(OK)
	switch {
	case end == erred || end == pending:
		done.kind = kindOf(Info)
		done.err = o.name(r.cells[errorRole].word)
	case end == refused && f == "cas":
		done.kind = kindOf(Fail)
		done.err = o.name("refused") // as in the exports of raftlab
	case end == notFound && (isRead(f) || f == "delete"):
		done.absent = isRead(f)
	case end >= failed:
		done.kind = kindOf(Fail)
	case end == succeeded && isRead(f):
		value = o.orNil(r.result())
		done.absent = r.result().word == ""
	}
	o.addWithValue(done, value)
}

func (o *operationReader) addWithValue(e row, value string) {
	e.from = uint32(o.values.Len())
	o.values.WriteString(value)
	e.to = uint32(o.values.Len())

	p := parser{text: value, json: o.json}
	_, _ = p.skip() // only for the spellings
	o.add(e, p.spellings)
}

// interleave puts the events of whole operations into the order of their times. Porcupine uses the client only for its drawing, so the
// operations of one client may overlap. Such an operation gets a process of its own.
func (t *table) interleave() error {
	calls := make([]int, 0, len(t.rows)/2)
	for i := 0; i < len(t.rows); i += 2 {
		calls = append(calls, i)
	}
	slices.SortStableFunc(calls, func(a, b int) int { return cmp.Compare(t.rows[a].time, t.rows[b].time) })

	first := t.rows[0].time
	if len(calls) > 1 && !slices.ContainsFunc(t.rows, func(e row) bool { return e.time != first }) {
		return errors.New("all calls and returns have the same time, so any order would pass; record the times with more digits")
	}

	latest := map[name][]*row{} // for each client, the last completion of each of its processes
	for _, i := range calls {
		call := &t.rows[i]
		done := &t.rows[i+1]
		client := call.process
		idle := slices.IndexFunc(latest[client], func(e *row) bool { return e.time < call.time })
		if idle < 0 {
			idle = len(latest[client])
			latest[client] = append(latest[client], nil)
		}
		if idle > 0 || client == 0 {
			call.process = t.name(fmt.Sprintf("%s+%d", t.names[client], idle))
		}
		done.process = call.process
		latest[client][idle] = done
	}

	t.sortByTime(func(a, b row) int { return cmp.Compare(a.kind, b.kind) }) // at one time, calls come first
	return nil
}
