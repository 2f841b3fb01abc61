package traffic

import (
	"bytes"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
)

const (
	fieldsMax = 8
	nameMax   = 24
	spansMax  = 16
)

// Body is what a message says in a JSON object, or in protobuf.
type Body struct {
	Fields  []Field `json:"fields,omitempty"`
	Entries []Span  `json:"entries,omitempty"`
}

// Field is a whole number, a boolean or an enum of protobuf at the top level of a body.
type Field struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// Span is a series of log entries with one term.
type Span struct {
	Term  uint64 `json:"term"`
	First uint64 `json:"first,omitempty"` // its first index; zero if the message does not tell it
	Count uint64 `json:"count"`
}

// IsBoolean reports whether the value is true or false.
func (f Field) IsBoolean() bool { return f.Value == "true" || f.Value == "false" }

// Is reports whether the field has one of these names, in any style: prevlogindex stands for prevLogIndex and prev_log_index.
func (f Field) Is(names ...string) bool {
	return slices.Contains(names, strings.ToLower(strings.ReplaceAll(f.Name, "_", "")))
}

// Value returns the value of the first field with one of these names, or an empty string.
func (b Body) Value(names ...string) string {
	for _, f := range b.Fields {
		if f.Is(names...) {
			return f.Value
		}
	}
	return ""
}

// Accepts reports whether a reply says so, with `success` as in Figure 2 of the Raft paper, or with `ok`.
func (b Body) Accepts() bool { return b.Value("success", "ok") == "true" }

// Refuses reports whether a reply says the opposite. Many replies say neither.
func (b Body) Refuses() bool { return b.Value("success", "ok") == "false" }

// bodyOf reads a message that is a JSON object, or has one after a head of HTTP/1. It returns nothing unless the object is complete.
func bodyOf(message []byte) (b Body) {
	if !bytes.HasPrefix(message, []byte("{")) {
		_, message, _ = bytes.Cut(message, []byte("\r\n\r\n"))
		message = bytes.TrimLeft(message, "0123456789abcdefABCDEF\r\n") // the size of a chunk
	}
	if !bytes.HasPrefix(message, []byte("{")) {
		return Body{}
	}

	var entries json.RawMessage
	decoder := json.NewDecoder(bytes.NewReader(message))
	decoder.Token() // the brace
	for decoder.More() {
		var value json.RawMessage
		key, _ := decoder.Token()
		name, isName := key.(string)
		if !isName || decoder.Decode(&value) != nil {
			return Body{}
		}

		f := Field{Name: name, Value: string(value)}
		_, err := strconv.ParseInt(f.Value, 10, 64)
		fits := len(b.Fields) < fieldsMax && len(name) <= nameMax
		if fits && (err == nil || f.IsBoolean()) {
			b.Fields = append(b.Fields, f)
		}
		if f.Is("entries") {
			entries = value
		}
	}
	if _, err := decoder.Token(); err != nil {
		return Body{}
	}

	b.Entries = b.spansOf(entries)
	return b
}

// spansOf reads the argument `entries` of AppendEntries. An entry without an index of its own follows prevLogIndex.
func (b Body) spansOf(list json.RawMessage) (spans []Span) {
	var entries []struct{ Term, Index *uint64 }
	if json.Unmarshal(list, &entries) != nil {
		return nil
	}
	previous, unknown := strconv.ParseUint(b.Value("prevlogindex", "previndex"), 10, 64)

	for i, e := range entries {
		if e.Term == nil || len(spans) > spansMax {
			return nil
		}

		var index uint64
		if e.Index != nil {
			index = *e.Index
		} else if unknown == nil {
			index = previous + 1 + uint64(i)
		}

		if len(spans) == 0 || !spans[len(spans)-1].continuesWith(*e.Term, index) {
			spans = append(spans, Span{Term: *e.Term, First: index})
		}
		spans[len(spans)-1].Count++
	}
	return spans
}

func (s Span) continuesWith(term, index uint64) bool {
	if s.First == 0 {
		return s.Term == term && index == 0
	}
	return s.Term == term && index == s.First+s.Count
}
