package jepsen

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"raftlab/linearizability/internal/mapping"
)

// cell is a field of one record. The zero value is a missing field.
type cell struct {
	*field
	text string // as in the file
	word string // without quotes; empty for null
}

func (c cell) given() bool { return c.field != nil }

func (c cell) isNull() bool { return c.word == "" && c.text != `""` }

// isZero reports whether the cell has what Go writes for a field that was not set.
func (c cell) isZero() bool { return c.word == "" || c.text == "0" || c.text == "false" }

func (c cell) isBoolean() bool { return c.text == "true" || c.text == "false" }

func (c cell) isTrue() bool {
	return c.word != "" && slices.Contains([]string{"true", "1", "yes"}, lower(c.word))
}

func (c cell) isFalse() bool {
	return c.word != "" && slices.Contains([]string{"false", "0", "no"}, lower(c.word))
}

// contradicts reports whether an earlier cell of the record has the same name and another value.
func (c cell) contradicts(earlier cell) bool {
	return earlier.given() && earlier.text != c.text && strings.EqualFold(earlier.path, c.path)
}

// wordRule returns the rule that gives the word of the cell a meaning.
func (c cell) wordRule(meaning string) mapping.Rule {
	return mapping.Rule{Field: c.path, Word: c.word, Meaning: meaning}
}

// record is a whole operation.
type record struct {
	all          []cell // in the order of the file
	f            string // the function in Jepsen's words
	cells        [roles]cell
	keys, errors []cell // the roles that several fields can have
	unclear      error  // describes the first field that could be misread
}

// errWrapper means that a map is no record, but has the history in one of its fields.
var errWrapper = errors.New("the map contains a history")

// read reads the map at which the parser stands.
func (m *mapper) read(p *parser, r *record) error {
	*r = record{all: r.all[:0], keys: r.keys[:0], errors: r.errors[:0]}
	err := m.readCells(p, &m.root, r)
	if err != nil {
		return err
	}

	for _, c := range r.all {
		if c.role == functionRole && r.f == "" {
			r.f = m.functionIn(c)
		}
	}
	for _, c := range r.all {
		as := m.roleOfCell(c, r.f)
		if r.unclear == nil && !m.isCSV && as.isUsed() && c.contradicts(r.cells[as]) { // two columns may share a name, and fill each other's gaps
			r.unclear = fmt.Errorf("the field %s occurs twice, with %s and %s", c.path, short(r.cells[as].text), short(c.text))
		}
		err := r.set(c, as)
		if r.unclear == nil {
			r.unclear = err
		}
	}
	return nil
}

func (m *mapper) readCells(p *parser, outer *field, r *record) error {
	var f *field
	return p.eachField(func(name string) error {
		f = m.find(outer, f, name)
		if f.role == unknownRole && outer == &m.root && p.atHistory(f.inEvents) {
			return errWrapper
		}
		if (f.opens != topLevel || f.hasRulesIn) && p.atMap() {
			return m.readCells(p, f, r)
		}

		text, err := p.skip()
		if err == nil {
			r.all = append(r.all, cell{f, text, wordOf(text, p.json)})
		}
		return err
	})
}

func (p *parser) atMap() bool {
	p.space()
	return strings.HasPrefix(p.text[p.at:], "{")
}

// wordOf returns a valid value without its quotes. A collection stays as it is.
func wordOf(text string, json bool) string {
	if text == "" || text[0]-'0' <= 9 || text[0] == '[' || text[0] == '(' || text[0] == '{' {
		return text
	}
	if text[0] == '"' && !strings.Contains(text, `\`) {
		return withoutColon(text[1 : len(text)-1])
	}
	p := parser{text: text, json: json}
	word, _ := p.word()
	return word
}

// roleOfCell returns the role of the field, unless the value cannot have it.
func (m *mapper) roleOfCell(c cell, f string) role {
	r := c.roleFor(f)
	switch {
	case r == functionRole && c.word != "" && m.functionIn(c) == "": // Jepsen's :type
		return statusRole
	case r == returnRole && c.isBoolean(): // such as "completed"
		return okRole
	case c.role == resultRole && r != resultRole && r.isUsed() && c.namesOutcome(f):
		return resultRole
	}
	return r
}

func (r *record) set(c cell, as role) error {
	earlier := r.cells[as]
	if earlier.word == "" {
		r.cells[as] = c
	}

	differs := earlier.word != "" && earlier.word != c.word
	switch {
	case !as.isUsed() || as == clientRole || c.word == "":
	case as == errorRole:
		r.errors = append(r.errors, c)
	case as == keyRole && (earlier.word == "" || c.isDeclared("") || earlier.isDeclared("")):
		r.keys = append(r.keys, c)
	case as.isFlag() && !c.isTrue() && !c.isFalse():
		return c.ask("", "the field %s is %s, but must be true or false", c.path, short(c.text))
	case differs && as == keyRole:
		return c.ask("", "the fields %s and %s both seem to name the key", earlier.path, c.path)
	case differs:
		return c.ask("", "the fields %s and %s seem to mean the same, but differ", earlier.path, c.path)
	}
	return nil
}

// cellOf returns the cell of a field, whatever its role.
func (r *record) cellOf(f *field) cell {
	for _, c := range r.all {
		if c.field == f {
			return c
		}
	}
	return cell{}
}

// key returns the text of the key, or nothing.
func (r *record) key() string {
	switch {
	case len(r.keys) > 1:
		return joinKeys(r.keys)
	case r.cells[keyRole].isNull():
		return ""
	}
	return r.cells[keyRole].text
}

// hasKeyParts reports whether the record has several fields for its key, of which the user has declared one.
func (r *record) hasKeyParts() bool {
	parts, isDeclared := 0, false
	for _, c := range r.all {
		if c.roleFor(r.f) == keyRole {
			parts++
			isDeclared = isDeclared || c.isDeclared("")
		}
	}
	return parts > 1 && isDeclared
}

// joinKeys returns the parts of a key as a list.
func joinKeys(parts []cell) string {
	slices.SortFunc(parts, func(a, b cell) int { return cmp.Compare(a.path, b.path) })
	text := "["
	for _, c := range parts {
		text += c.text + ","
	}
	return text + "]"
}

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
func (r *record) argument() cell {
	next := r.cells[newRole]
	if r.f == "cas" && next.word != "" || !r.cells[valueRole].given() {
		return next
	}
	return r.cells[valueRole]
}

// isConditional reports whether the operation writes only if its key has a certain version.
func (r *record) isConditional() bool {
	return !isRead(r.f) && whole(r.cells[expectedVersionRole].word)
}

// isOperation reports whether a map is a whole operation, and not an event.
func (r *record) isOperation() bool {
	status := r.cells[statusRole]
	isTyped := status.given() && lower(status.name) == "type"
	switch {
	case !r.cells[callRole].given(), lower(status.word) == string(Invoke), r.cells[clientRole].word == "nemesis":
		return false
	case isTyped:
		return r.cells[returnRole].given()
	}
	return true
}

func isRead(f string) bool {
	return f == "get" || f == "read" || f == "dequeue" || f == "drain" || f == "generate"
}

func isWrite(f string) bool { return f == "put" || f == "write" }

func isStep(f string) bool { return f == "add" || f == "increment" || f == "decrement" }

// changesKey reports whether the function changes the value of a register, a text or a counter.
func changesKey(f string) bool {
	return isWrite(f) || isStep(f) || f == "cas" || f == "delete" || f == "append"
}
