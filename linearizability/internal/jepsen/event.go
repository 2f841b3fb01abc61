package jepsen

import (
	"fmt"
	"strconv"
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
	exact bool // see History.Exactly
	twins map[string]bool
}

// Value returns the value. Each call reads it again from the text of the file, because the values of a long history take several times the
// memory of their text.
func (e *Event) Value() any {
	p := parser{text: e.value, json: e.json, exact: e.exact, twins: e.twins}
	value, _ := p.next() // it ends at once if there is no value
	return value
}

// Values reads the values of many events in the same memory.
type Values struct{ parser parser }

// Of returns the value of an event. It is valid until the next call of Of.
func (v *Values) Of(e *Event) any {
	p := &v.parser
	if p.boxes == nil {
		p.boxes = new(boxes)
	}
	p.text, p.at, p.depth, p.json, p.exact, p.open, p.closed = e.value, 0, 0, e.json, e.exact, p.open[:0], p.closed[:0]
	p.twins = e.twins
	value, _ := p.next()
	return value
}

// Nemesis reports whether the event belongs to the process that injects faults.
func (e *Event) Nemesis() bool { return e.Process == "nemesis" }

func short(text string) string {
	if len(text) > 60 {
		return strconv.Quote(text[:40]) + fmt.Sprintf("... (%d bytes)", len(text))
	}
	return text
}
