package jepsen

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"

	"raftlab/internal/history/advice"
	"raftlab/linearizability/internal/mapping"
)

// mapReader reads the events or the operations of EDN and JSON: a series of maps, a vector with maps, or a map that has them in its field "history".
type mapReader struct {
	*table
	*mapper
	p             parser
	line, counted int // the line of the byte with the position `counted`
	lists         int // the lists of events so far

	events           int               // including the present one
	keys             []cell            // of the present event
	keysMin, keysMax int               // the numbers of these cells in the events that have one
	unswapped        bool              // the present event has the field swapped, and it is false
	keyLike          map[string]string // the first value of each field that may name a key
	otherKey         error             // describes the first such field that has a second value

	operations *operationReader

	numbers      notation       // of table.timeField
	unknown      []unknownField // of the present event, until an event has a time
	clocks       []clock
	clientEvents int
}

// errUnclosed means that the text ends between two events of a list.
var errUnclosed = errors.New("the last bracket is not closed")

// readMaps describes in `torn` a text that ends too early.
func (d declarations) readMaps(text string, parts []part) (t *table, torn string, err error) {
	r, torn, err := d.readParts(text, parts, "time")
	if err == nil && r.omitsKeyParts() {
		d.keyParts = r.keyFields()
		r, torn, err = d.readParts(text, parts, "time")
	}
	if err == nil && r.untimed() {
		var field string
		field, err = r.otherTimeField()
		if field != "" {
			r, torn, err = d.readParts(text, parts, field)
		}
	}
	if err == nil {
		err = r.checkSubjects(r.operations.called)
	}
	hasOperations := r.operations.present.isOperation() || len(r.operations.records) > 0
	if hasOperations || len(r.rows) > 0 {
		err = cmp.Or(r.checkMeanings(hasOperations), err) // a wrong rule may have caused the error
	}
	if err == nil && r.otherKey != nil && !slices.ContainsFunc(r.rows, func(e row) bool { return e.key != 0 }) {
		err = r.otherKey
	}

	r.Accepted = r.accepted()
	r.IsOfOtherTool = d.isCSV || len(r.operations.records) > 0 || !r.hasWordsOfJepsen()
	if err == nil {
		err = r.arrange(parts)
	}
	r.reading = r.Reading
	return r.table, torn, advice.Accepting(err, r.Accepted)
}

// hasWordsOfJepsen reports whether the events have the fields and the types that Jepsen writes. A rule for anything else, such as
// error=ignore, does not make them the events of another tool.
func (r *mapReader) hasWordsOfJepsen() bool {
	for _, name := range []string{"process", "type", "f", "value"} {
		f := r.root.inner[name]
		if f == nil || f.inEvents != name {
			return false
		}
	}
	return !slices.ContainsFunc(r.root.inner["type"].rules, func(rule mapping.Rule) bool { return rule.Word != "" })
}

func (d declarations) readParts(text string, parts []part, timeField string) (r *mapReader, torn string, err error) {
	json := isJSON(text)
	m := &mapper{declarations: d}
	m.Unread = d.unread
	t := newTable(text)
	t.json = json
	t.timeField = timeField
	r = &mapReader{table: t, mapper: m, keyLike: map[string]string{}, operations: newOperationReader(t, m), numbers: notationOf(timeField, eventTime)}

	for _, p := range parts {
		r.p = parser{text: text[:p.to], at: p.from, json: json}
		r.line = p.firstLine
		r.counted = p.from
		r.lists = 0

		switch err := r.series(); {
		case err == errUnclosed:
			torn = fmt.Sprintf("%s: %v", p.place(r.line), err)
		case errors.Is(err, io.ErrUnexpectedEOF) && len(r.rows)+len(r.operations.records) > 0:
			torn = p.place(r.line) + " is cut off and was dropped"
		case err != nil:
			return r, "", advice.With(fmt.Errorf("%s: %w", p.place(r.line), unfinished(err)), func(refusal *advice.Refusal) {
				refusal.Line = r.line
				refusal.Record = text[r.counted:p.to]
			})
		}
	}
	return r, torn, nil
}

// arrange makes one series of events of whole operations, and of several files.
func (r *mapReader) arrange(parts []part) error {
	hasOperations := len(r.operations.records) > 0
	if hasOperations {
		if err := r.operations.convert(); err != nil {
			return err
		}
		r.describeRecords()
	} else {
		r.describeEvents(r.timeField)
		r.forgetUnknownTimes()
	}
	if err := cmp.Or(r.comma.check("comma"), r.point.check("point")); err != nil {
		return err
	}
	r.scale()
	if len(parts) > 1 {
		if err := r.separateClients(parts); err != nil {
			return err
		}
	}

	switch {
	case hasOperations:
		return r.interleave()
	case len(parts) > 1:
		return r.mergeProcesses()
	}
	return nil
}

// series reads events up to the end of the parser's text. It treats the brackets around them itself, so that the events are no value in memory.
func (r *mapReader) series() (err error) {
	p := &r.p
	for open := 0; err == nil; {
		end := p.at
		p.space()
		r.noteComments(end)
		r.line += strings.Count(p.text[r.counted:p.at], "\n")
		r.counted = p.at
		if p.at == len(p.text) {
			if open > 0 {
				return errUnclosed
			}
			return nil
		}
		switch p.text[p.at] {
		case '[', '(':
			if p.at, open = p.at+1, open+1; open == 1 {
				err = r.beginList()
			}
		case ']', ')':
			if p.at, open = p.at+1, open-1; open < 0 {
				err = errClosing
			}
		case '{':
			err = r.readMap()
		default:
			if strings.HasPrefix(p.text[p.at:], "#_") {
				r.Unread.Add(r.line)
			}
			err = p.tag()
		}
	}
	return err
}

// noteComments counts the comments with a map between a position and the parser, because they may be operations.
func (r *mapReader) noteComments(from int) {
	gap := r.p.text[from:r.p.at]
	if len(gap) < 2 || !strings.Contains(gap, "{") {
		return
	}
	number := r.line + strings.Count(r.p.text[r.counted:from], "\n")
	for line := range strings.Lines(gap) {
		if strings.Contains(line, "{") {
			r.Unread.Add(number)
		}
		number++
	}
}

func (r *mapReader) beginList() error {
	r.lists++
	mayHaveTimes := slices.ContainsFunc(r.clocks, func(c clock) bool { return c.looksLikeTime() })
	if r.lists > 1 && len(r.rows) > 0 && !r.rows[0].indexed() && r.untimed() && !mayHaveTimes {
		return errors.New("a second list of operations begins, as in joined files, " + orderless)
	}
	return nil
}

// tag skips a tag before a map, such as #jepsen.history.Op. Everything else is an error.
func (p *parser) tag() error {
	start := p.at
	if rest := p.text[p.at:]; rest[0] == '#' && len(rest) > 1 && rest[1] != '{' {
		p.at++
		if rest[1] == '_' { // it hides the next value
			p.at++
			_, err := p.skip()
			return err
		}
		_, err := p.atom()
		if p.space(); err == nil && p.at == len(p.text) {
			err = io.ErrUnexpectedEOF
		}
		return err
	}
	if _, err := p.skip(); err != nil {
		return err
	}
	return fmt.Errorf("%s is not an operation; expected %s", short(p.text[start:p.at]), Formats)
}

func unfinished(err error) error {
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return errors.New("a bracket or a string is not closed")
	}
	return err
}

// readMap reads a map: an event, a whole operation, or a wrapper that has them in a field such as "history".
func (r *mapReader) readMap() error {
	if len(r.rows) == 0 {
		isOperation, err := r.readOperation()
		if isOperation {
			return err
		}
	}

	e := row{index: noIndex, line: int32(r.line)}
	start := r.p
	history, err := r.readEvent(&e)
	if err == nil && e.typed() && r.rows == nil {
		err = r.reserve("{")
	}
	switch {
	case err != nil:
		return err
	case e.typed():
		r.add(e, r.p.spellings)
		if e.process != nemesis {
			r.noteClocks(&e)
		}
		return nil
	case !history.found && r.hasUnknown("kind") && r.hasUnknown("id") && e.to > e.from:
		return errors.New("the fields Kind, Value and Id look like a porcupine.Event, which is only half of an operation; " +
			"save porcupine.Operation, with the positions of the two events as call and return")
	case !history.found && len(r.rows) > 0:
		return errors.New("the operation has no :type; it must be :invoke, :ok, :fail or :info")
	case !history.found:
		return r.askFields()
	}

	err = r.checkOtherLists(start, history)
	if err != nil {
		return err
	}
	outer := r.p
	r.p = parser{text: outer.text[:history.to], at: history.from, json: outer.json}
	err = r.series()
	r.p = outer
	return err
}

func (r *mapReader) hasUnknown(field string) bool {
	return slices.ContainsFunc(r.unknown, func(f unknownField) bool { return f.name == field })
}

// readOperation reads the next map if it is a whole operation. After the first one, each map is that or a wrapper.
func (r *mapReader) readOperation() (isOperation bool, err error) {
	o := r.operations
	before := r.p
	err = r.read(&r.p, &o.present)
	isFirst := len(o.records) == 0
	switch {
	case err == errWrapper, isFirst && (err != nil || !o.present.isOperation()):
		r.p = before
		return false, nil
	case err != nil:
		return true, err
	}
	return true, o.survey(&o.present, position{before.at, r.line})
}

// accepted returns a line of the form that the file seems to have.
func (r *mapReader) accepted() string {
	const record = `{"client":0,"op":"put","key":"x","value":"1","call":10,"return":20,"status":"ok"}`
	hasEvents := len(r.rows) > 0 && len(r.operations.records) == 0 || r.resemblesEvent()
	switch {
	case r.isCSV && hasEvents:
		return "0,invoke,write,x,1 below the header process,type,f,key,value"
	case r.isCSV:
		return acceptedCSV
	case !hasEvents:
		return record
	case r.json:
		return `{"process":0,"type":"invoke","f":"write","key":"x","value":1}`
	}
	return `{:process 0, :type :invoke, :f :write, :key "x", :value 1}`
}

// resemblesEvent reports whether the first map is no whole operation, and has a type or a word for a call.
func (r *mapReader) resemblesEvent() bool {
	first := &r.operations.present
	isMark := func(c cell) bool { return c.inEvents == "type" || lower(c.word) == "invoke" || lower(c.word) == "call" }
	return len(r.operations.records) == 0 && !first.isOperation() && slices.ContainsFunc(first.all, isMark)
}

// askFields refuses a first map that is neither an event nor an operation.
func (r *mapReader) askFields() error {
	const problem = "the line has no :type such as :invoke, and no fields call and return; if other fields have them, name each with --map FIELD=MEANING"
	meanings := advice.Fields
	if r.resemblesEvent() {
		meanings = advice.EventFields
	}
	return advice.With(errors.New(problem), func(refusal *advice.Refusal) { refusal.Meanings = meanings })
}

// atHistory reports whether the next value, which belongs to this field, is the history in a wrapper.
func (p *parser) atHistory(field string) bool {
	switch field {
	case "history":
		return true
	case "operations", "ops", "events", "records":
		p.space()
		return strings.HasPrefix(p.text[p.at:], "[")
	}
	return false
}

// place is where the text has the value of a field.
type place struct {
	found    bool
	field    *field
	from, to int
}

// readEvent reads the fields of a map into e, and skips its field "history". Their names may be keywords or strings, in any letter case.
func (r *mapReader) readEvent(e *row) (history place, err error) {
	r.events++
	r.p.spellings = 0
	r.unknown = r.unknown[:0]
	r.keys = r.keys[:0]
	r.unswapped = false
	err = r.readEventFields(e, &r.root, &history)
	r.completeKey(e)

	isRefused := r.unswapped && e.kind == kindOf(OK) && r.names[e.f] == "cas" // in other events, false is only Go's zero value
	if isRefused {
		e.kind = kindOf(Fail)
		e.err = r.name("refused") // as in the exports of raftlab
	}
	return history, err
}

func (r *mapReader) readEventFields(e *row, outer *field, history *place) error {
	p := &r.p
	var f *field
	return p.eachField(func(name string) error {
		f = r.find(outer, f, name)
		switch {
		case f.inEvents == "history" || !history.found && p.atHistory(f.inEvents):
			if history.found {
				r.noteUnused(history.field.rule(""))
			}
			text, err := p.skip()
			*history = place{found: true, field: f, from: p.at - len(text), to: p.at}
			return err
		case f.hasRulesIn && p.atMap():
			return r.readEventFields(e, f, history)
		}

		isRepeated := f.lastEvent == r.events && slices.Contains([]string{"process", "type", "f", "key", "value", "index", r.timeField}, f.inEvents)
		if isRepeated {
			return fmt.Errorf("the field %s occurs twice, as if two events had become one", f.path)
		}
		f.isInEvents, f.lastEvent = true, r.events
		return r.readEventField(e, f)
	})
}

// eachField reads the names in the map at which the parser stands. The function reads their values.
func (p *parser) eachField(read func(field string) error) error {
	p.at++
	for {
		field, err := p.word()
		if err == errClosing && p.text[p.at] == '}' {
			p.at++
			return nil
		}
		if err == nil {
			err = read(field)
		}
		switch {
		case err == io.EOF:
			return io.ErrUnexpectedEOF
		case err == errClosing:
			return fmt.Errorf("%c closes the bracket of a map, after the field %s without a value", p.text[p.at], field)
		case err != nil:
			return err
		}
	}
}

func (t *table) add(e row, seen spellings) {
	t.rows = append(t.rows, e)
	if e.process == nemesis || seen&^t.spellings == 0 {
		return
	}
	for bit := range t.spelledIn {
		if seen&^t.spellings&(1<<bit) != 0 {
			t.spelledIn[bit] = e.line
		}
	}
	t.spellings |= seen
}

// lower is strings.ToLower, and faster for a word that needs no change.
func lower(word string) string {
	for i := range len(word) {
		if word[i] < 'a' || word[i] > 'z' {
			return strings.ToLower(word)
		}
	}
	return word
}

// readEventField reads the value of a field.
func (r *mapReader) readEventField(e *row, f *field) (err error) {
	field := f.inEvents
	p, text := &r.p, ""
	switch field {
	case "value":
		text, err = p.skip()
		e.from, e.to = uint32(p.at-len(text)), uint32(p.at)
		return err
	case "key":
		text, err = p.skip()
		e.key = r.name(text)
		r.keys = append(r.keys, cell{field: f, text: text})
		return err
	}
	seen := p.spellings // only those of keys and values count
	switch field {
	case "process", "type", "f", "error", "absent", "final?", "swapped", "node", r.timeField, "index":
		if text, err = p.word(); err == nil && text != "" {
			err = r.set(e, f, f.eventWord(text))
		}
	case "": // the user ignores it
		_, err = p.skip()
	case "k", "register", "reg", "object", "obj", "variable", "var": // without these fields, all keys would count as one
		text, err = p.skip()
		if first, known := r.keyLike[field]; !known {
			r.keyLike[field] = text
		} else if text != first && err == nil && r.otherKey == nil {
			r.otherKey = advice.At(r.line, "%w", f.rule("").Ask(advice.EventFields, "the field %s has several values, and may name a key", field))
		}
	case "op", "operation", "function":
		text, err = p.skip()
		if err == nil && e.f == 0 {
			e.f = r.name(lower(f.eventWord(wordOf(text, p.json))))
		}
	default:
		text, err = p.skip()
		if err == nil && r.notation == (notation{}) {
			r.noteUnknown(field, text)
		}
	}
	p.spellings = seen
	return err
}

// eventWord returns the type or the function that the user has declared for a word, or else the word.
func (f *field) eventWord(word string) string {
	if f.rules == nil {
		return word
	}
	rule, _ := cell{field: f, word: word}.declaredWord("")
	return cmp.Or(rule.Meaning, word)
}

func (r *mapReader) set(e *row, f *field, text string) error {
	field := f.inEvents
	switch field {
	case "process":
		e.process = r.name(text)
	case "type":
		kind := slices.Index(types[:], Type(lower(strings.TrimSpace(text))))
		if kind < 0 {
			return mapping.Rule{Field: f.path, Word: text}.Ask(advice.Types,
				"the line has no fields call and return, so it is an event, but its type %s is not known", short(text))
		}
		e.kind = uint8(kind)
	case "f":
		e.f = r.name(lower(text))
	case "error":
		e.err = r.name(text)
	case "absent":
		e.absent = text == "true"
	case "final?":
		e.final = text == "true"
	case "swapped":
		r.unswapped = cell{word: text}.isFalse()
	case "node":
		e.node = r.name(text)
	case "index":
		n, err := strconv.Atoi(plainNumber(text))
		if e.index = n; err != nil {
			return f.rule("").Ask(advice.EventFields, "the field index is %s, but must be a whole number", short(text))
		}
	case r.timeField:
		at, err := r.readTime(field, text, r.numbers)
		if err != nil {
			return f.rule("").Ask(advice.EventFields, "%w", err)
		}
		if at.whole == math.MaxInt64 {
			err = fmt.Errorf("the field %s is %s, which is too large", field, short(text))
		}
		if at.whole > -never {
			e.time = at.whole
		}
		e.fraction = at.fraction
		e.atZero = at == instant{}
		return err
	}
	return nil
}
