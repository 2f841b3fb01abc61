package jepsen

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Type says whether an event is a call or its completion.
type Type string

const (
	Invoke Type = "invoke" // the call
	OK     Type = "ok"     // the operation took effect
	Fail   Type = "fail"   // the operation did not take effect, and never will
	Info   Type = "info"   // the outcome is unknown; all events of the nemesis have this type too
)

// Event is one entry of a history.
type Event struct {
	Line    int    // line in the file, from 1
	Index   int    // position in the history, from 0
	Process string // empty if the file has no processes
	Type    Type
	F       string        // the function, without a colon, such as "read"
	Key     any           // the field :key, which porcupine's histories of a key-value store have
	Time    time.Duration // zero if the file has no times
	Error   string
	Node    string
	Absent  bool // only exports of raftlab have this field: a read of nil found no value
	Final   bool // the field :final?, with which Maelstrom marks the reads after the system has settled

	value string // as written in the file; it is valid
	json  bool
}

// Value returns the value. Each call reads it again from the text of the file, because the values of a long history take several times the
// memory of their text.
func (e *Event) Value() any { return new(Values).Of(e) }

// Values reads the values of many events in the same memory.
type Values struct{ parser parser }

// Of returns the value of an event. It is valid until the next call of Of.
func (v *Values) Of(e *Event) any {
	v.parser = parser{text: e.value, json: e.json, open: v.parser.open[:0], closed: v.parser.closed[:0]}
	value, _ := v.parser.next() // it ends at once if there is no value
	return value
}

// Nemesis reports whether the event belongs to the process that injects faults.
func (e *Event) Nemesis() bool { return e.Process == "nemesis" }

// sample is the number of events after which their mean length shows how many events a text has.
const sample = 1000

// events reads a series of maps, or a vector with maps. The text begins in the given line of the file. If the text ends within a map,
// events describes this in `torn`.
func events(text string, json bool, line int) (all []Event, torn string, err error) {
	p := parser{text: text, json: json}
	counted, open, lists := 0, 0, 0
	for {
		p.space()
		line += strings.Count(text[counted:p.at], "\n")
		counted = p.at
		if p.at == len(text) {
			if open > 0 {
				torn = fmt.Sprintf("line %d: the last bracket is not closed", line)
			}
			return all, torn, nil
		}
		var e Event
		var more []Event
		switch text[p.at] { // the vector is not a value, so that the events need no second copy in memory
		case '[', '(':
			if open == 0 {
				lists++
			}
			open++
			p.at++
		case ']', ')':
			open--
			p.at++
		case '{':
			if e, more, err = p.event(line); err != nil && e.Line == 0 {
				return nil, "", err // it has its line already
			}
		default:
			err = p.tag()
		}
		switch {
		case errors.Is(err, io.ErrUnexpectedEOF) && len(all) > 0:
			return all, fmt.Sprintf("line %d is cut off and was dropped", line), nil
		case err == nil && open < 0:
			err = errClosing
		case more != nil: // from an object that contains a whole history
			lists++
		}
		if err == nil && lists > 1 && len(all) > 0 && all[0].Index < 0 && untimed(all) {
			err = errors.New("a second list of operations begins, as in joined files, " + orderless)
		}
		if err != nil {
			return nil, "", fmt.Errorf("line %d: %w", line, unfinished(err))
		}
		if len(all) == sample { // growing step by step would take more memory
			all = slices.Grow(all, int(float64(len(text))/float64(p.at)*sample))
		}
		if e.Type != "" {
			all = append(all, e)
		}
		all = append(all, more...)
	}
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
	if _, err := p.next(); err != nil {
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

// event reads an operation. The names of its fields may be keywords or strings, in any letter case. If the map is no operation, but has
// the field "history", event returns the events in this field.
func (p *parser) event(line int) (e Event, all []Event, err error) {
	e = Event{Index: -1, json: p.json, Line: line}
	start, history, from := p.at, "", 0
	p.at++
	for {
		name, err := p.word()
		if err == errClosing && p.text[p.at] == '}' {
			p.at++
			if e.Type == "" && history != "" {
				all, _, err = events(history, p.json, line+strings.Count(p.text[start:from], "\n"))
				return Event{}, all, err
			}
			return e, nil, e.Type.valid()
		}
		text := ""
		switch name = strings.ToLower(name); {
		case err != nil:
		case name == "value":
			e.value, err = p.skip()
		case name == "key":
			e.Key, err = p.next()
		case slices.Contains(fields, name):
			text, err = p.word()
		default:
			if text, err = p.skip(); name == "history" {
				history, from = text, p.at-len(text)
			}
		}
		if err == nil && text != "" {
			err = e.set(name, text)
		}
		switch {
		case err == io.EOF:
			return e, nil, io.ErrUnexpectedEOF
		case err == errClosing:
			return e, nil, fmt.Errorf("%c closes the bracket of a map, after the field %s without a value", p.text[p.at], name)
		case err != nil:
			return e, nil, err
		}
	}
}

// fields are the names that set knows.
var fields = []string{"process", "type", "f", "error", "absent", "final?", "node", "time", "index"}

func (e *Event) set(name, text string) error {
	switch name {
	case "process":
		e.Process = text
	case "type":
		e.Type = Type(strings.ToLower(strings.TrimSpace(text)))
	case "f":
		e.F = strings.ToLower(text)
	case "error":
		e.Error = text
	case "absent":
		e.Absent = text == "true"
	case "final?":
		e.Final = text == "true"
	case "node":
		e.Node = text
	case "time", "index":
		n, err := strconv.ParseInt(strings.TrimSuffix(text, ".0"), 10, 64) // spreadsheets and scripts write 5 as 5.0
		switch {
		case err != nil:
			return fmt.Errorf("the field %s is %s, but must be a whole number", name, short(text))
		case name == "time":
			e.Time = time.Duration(max(n, 0)) // Jepsen writes -1 for an unknown time
		default:
			e.Index = int(n)
		}
	}
	return nil
}

func (t Type) valid() error {
	switch t {
	case Invoke, OK, Fail, Info:
		return nil
	case "":
		return errors.New("the operation has no :type; it must be :invoke, :ok, :fail or :info")
	}
	return fmt.Errorf("the type is %s, but must be :invoke, :ok, :fail or :info", short(string(t)))
}

func short(text string) string {
	if len(text) > 60 {
		return strconv.Quote(text[:40]) + fmt.Sprintf("... (%d bytes)", len(text))
	}
	return text
}
