package jepsen

import (
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// mapReader reads the events of EDN and JSON: a series of maps, a vector with maps, or a map that has them in its field "history".
type mapReader struct {
	*table
	p             parser
	line, counted int // the line of the byte with the position `counted`
	lists         int // the lists of events so far

	keyLike  map[string]string // the first value of each field that may name a key
	otherKey error             // describes the first such field that has a second value
}

// errUnclosed means that the text ends between two events of a list.
var errUnclosed = errors.New("the last bracket is not closed")

// readMaps describes in `torn` a text that ends too early.
func readMaps(text string, json bool) (t *table, torn string, err error) {
	if t, err = newTable(text, "{"); err != nil {
		return nil, "", err
	}
	r := mapReader{table: t, p: parser{text: text, json: json}, line: 1, keyLike: map[string]string{}}
	r.json = json
	switch err := r.series(); {
	case err == errUnclosed:
		torn = fmt.Sprintf("line %d: %v", r.line, err)
	case errors.Is(err, io.ErrUnexpectedEOF) && len(r.rows) > 0:
		torn = fmt.Sprintf("line %d is cut off and was dropped", r.line)
	case err != nil:
		return nil, "", fmt.Errorf("line %d: %w", r.line, unfinished(err))
	}
	if r.otherKey != nil && !slices.ContainsFunc(r.rows, func(e row) bool { return e.key != 0 }) {
		return nil, "", r.otherKey
	}
	r.scale()
	return r.table, torn, nil
}

// series reads events up to the end of the parser's text. It treats the brackets around them itself, so that the events are no value in memory.
func (r *mapReader) series() (err error) {
	p := &r.p
	for open := 0; err == nil; {
		p.space()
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
			err = r.mapping()
		default:
			err = p.tag()
		}
	}
	return err
}

func (r *mapReader) beginList() error {
	if r.lists++; r.lists > 1 && len(r.rows) > 0 && !r.rows[0].indexed() && r.untimed() {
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

// mapping reads a map: an event, or a wrapper that has the events in its field "history".
func (r *mapReader) mapping() error {
	e := row{index: noIndex, line: int32(r.line)}
	history, err := r.fields(&e)
	switch {
	case err != nil:
		return err
	case e.typed():
		r.add(e, r.p.spellings)
		return nil
	case !history.found:
		return errors.New("the operation has no :type; it must be :invoke, :ok, :fail or :info")
	}
	outer := r.p
	r.p = parser{text: outer.text[:history.to], at: history.from, json: outer.json}
	err = r.series()
	r.p = outer
	return err
}

// place is where the text has the value of a field.
type place struct {
	found    bool
	from, to int
}

// fields reads the fields of a map into e, and skips its field "history". Their names may be keywords or strings, in any letter case.
func (r *mapReader) fields(e *row) (history place, err error) {
	p := &r.p
	p.at++
	p.spellings = 0
	for {
		field, err := p.word()
		if err == errClosing && p.text[p.at] == '}' {
			p.at++
			return history, nil
		}
		if field = lower(field); err == nil && field == "history" {
			var text string
			text, err = p.skip()
			history = place{found: true, from: p.at - len(text), to: p.at}
		} else if err == nil {
			err = r.field(e, field)
		}
		switch {
		case err == io.EOF:
			return history, io.ErrUnexpectedEOF
		case err == errClosing:
			return history, fmt.Errorf("%c closes the bracket of a map, after the field %s without a value", p.text[p.at], field)
		case err != nil:
			return history, err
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

// field reads the value of a field.
func (r *mapReader) field(e *row, field string) (err error) {
	p, text := &r.p, ""
	switch field {
	case "value":
		text, err = p.skip()
		e.from, e.to = uint32(p.at-len(text)), uint32(p.at)
		return err
	case "key":
		text, err = p.skip()
		e.key = r.name(text)
		return err
	}
	seen := p.spellings // only those of keys and values count
	switch field {
	case "process", "type", "f", "error", "absent", "final?", "node", "time", "index":
		if text, err = p.word(); err == nil && text != "" {
			err = r.set(e, field, text)
		}
	case "k", "register", "reg", "object", "obj", "variable", "var": // without these fields, all keys would count as one
		text, err = p.skip()
		if first, known := r.keyLike[field]; !known {
			r.keyLike[field] = text
		} else if text != first && err == nil && r.otherKey == nil {
			r.otherKey = fmt.Errorf("line %d: the field %s has several values, and may name a key; if it does, call it key, and otherwise remove it", r.line, field)
		}
	default:
		_, err = p.skip()
	}
	p.spellings = seen
	return err
}

func (r *mapReader) set(e *row, field, text string) error {
	switch field {
	case "process":
		e.process = r.name(text)
	case "type":
		kind := slices.Index(types[:], Type(lower(strings.TrimSpace(text))))
		if kind < 0 {
			return fmt.Errorf("the type is %s, but must be :invoke, :ok, :fail or :info", short(text))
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
	case "node":
		e.node = r.name(text)
	case "index":
		n, err := strconv.Atoi(plainNumber(text))
		if e.index = n; err != nil {
			return fmt.Errorf("the field index is %s, but must be a whole number", short(text))
		}
	case "time": // Jepsen writes -1 for an unknown time
		if n, err := strconv.Atoi(plainNumber(text)); err == nil {
			e.time, e.atZero = time.Duration(max(n, 0)), n == 0
			return nil
		}
		x, err := strconv.ParseFloat(text, 64)
		if err != nil || !(x < math.MaxInt64) {
			return fmt.Errorf("the field time is %s, but must be a number", short(text))
		}
		n, fraction := math.Modf(max(x, 0))
		e.time, e.fraction = time.Duration(n), uint32(min(math.Round(fraction*1e9), 1e9-1))
	}
	return nil
}

// scale makes whole numbers of times with a fraction. They are seconds, as from Python's time.time(), unless they are too large for that.
func (t *table) scale() {
	var last time.Duration
	fractions := false
	for i := range t.rows {
		last, fractions = max(last, t.rows[i].time), fractions || t.rows[i].fraction != 0
	}
	if !fractions {
		return
	}
	unit := time.Second
	for unit > 1 && last >= math.MaxInt64/unit/2 {
		unit /= 1000
	}
	for i := range t.rows {
		r := &t.rows[i]
		r.time = r.time*unit + time.Duration(r.fraction)*unit/time.Second
	}
}
