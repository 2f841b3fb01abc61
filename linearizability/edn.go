package linearizability

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftlab/linearizability/internal/jepsen"
)

// WriteEDN writes a history in the format of Jepsen's history.edn, one map per line, so that Knossos or jepsen.checker can
// check it. WriteEDN writes registers as the operations of Jepsen's register workload:
//
//	{:index 0, :time 1000000, :process 0, :type :invoke, :f :write, :value ["k1" 5]}
//
// Each value is a tuple of key and value for jepsen.independent. A whole number is written as a number, because the models of Knossos
// compare it with numbers. In Jepsen's format, a delete is a write of nil, and a read
// of an absent key returns nil, with the additional field :absent. A refused cas is :fail with :error :refused, because Jepsen has no type for it. An
// operation of unknown outcome is written as :info. An operation that never returned has no completion, which Jepsen treats
// like :info. A read of a list or set returns a vector. WriteEDN writes each Window as an operation of the process :nemesis.
//
// If key is not empty, WriteEDN writes only the operations on that key. Their values are then not tuples, because Knossos'
// cas-register does not expect tuples.
func WriteEDN(w io.Writer, ops []Operation, key string, windows []Window) error {
	var events []ednEvent
	for i := range ops {
		op := &ops[i]
		if key != "" && op.Key != key {
			continue
		}
		events = append(events, ednEvent{op.Call, 0, op.edn("invoke", key == "")})
		if op.Return != 0 {
			events = append(events, ednEvent{op.Return, 1, op.edn(ednType(op), key == "")})
		}
	}
	for _, window := range windows {
		for at, f := range map[time.Duration]string{window.From: "start", window.To: "stop"} {
			if at > 0 {
				events = append(events, ednEvent{at, 0, fmt.Sprintf(":process :nemesis, :type :info, :f :%s, :value %s", f, ednString(window.Name))})
			}
		}
	}
	// If a call and a return have equal times, the call comes first, so that the two operations overlap.
	slices.SortStableFunc(events, func(a, b ednEvent) int { return cmp.Or(cmp.Compare(a.at, b.at), a.ending-b.ending) })
	out := bufio.NewWriter(w)
	for i, e := range events {
		fmt.Fprintf(out, "{:index %d, :time %d, %s}\n", i, e.at.Nanoseconds(), e.text)
	}
	return out.Flush()
}

type ednEvent struct {
	at     time.Duration
	ending int // 1 for the return of an operation, otherwise 0
	text   string
}

func ednType(op *Operation) string {
	switch {
	case op.Outcome == OK && op.Kind == CAS && !op.Swapped, op.Outcome == Failed:
		return "fail"
	case op.Outcome == OK:
		return "ok"
	default:
		return "info"
	}
}

func (op *Operation) edn(kind string, tuple bool) string {
	f, value := string(op.Kind), ednValue(op.Value)
	switch op.Kind {
	case Put:
		f = "write"
	case Get:
		f, value = "read", "nil"
		if kind == "ok" && op.Got != nil {
			value = ednValue(*op.Got)
		}
	case Delete:
		f, value = "write", "nil"
	case CAS:
		expect := ednValue(op.Expect)
		if op.Origin != nil && op.Origin.FromNil {
			expect = "nil"
		}
		if op.Origin != nil && op.Origin.ToNil {
			value = "nil"
		}
		value = "[" + expect + " " + value + "]"
	default:
		switch {
		case kind == "ok" && op.Got != nil && op.Kind == "read":
			value = ednCollection(*op.Got)
		case kind == "ok" && op.Got != nil:
			value = ednValue(*op.Got)
		case op.Kind == "transfer":
			value = ednCollection(op.Value)
		case op.Value == "", kind == "ok" && op.Kind == "acquire": // an acquire returns nothing if the lock is held
			value = "nil"
		}
	}
	if tuple {
		value = "[" + ednValue(op.Key) + " " + value + "]"
	}
	text := fmt.Sprintf(":process %d, :type :%s, :f %s, :value %s", op.Process, kind, jepsen.Keyword(f), value)
	switch {
	case kind == "fail" && op.Outcome == OK:
		text += ", :error :refused"
	case kind != "invoke" && kind != "ok" && op.Error != "":
		text += ", :error " + ednString(op.Error)
	}
	if kind == "ok" && op.Kind == Get && op.Got == nil {
		text += ", :absent true"
	}
	if op.Node != "" {
		text += ", :node " + ednString(op.Node)
	}
	return text
}

// ednString quotes a string for EDN, which has the same escapes as JSON.
func ednString(s string) string {
	quoted, _ := json.Marshal(s) // Marshal cannot fail for a string
	return string(quoted)
}

// ednValue writes a whole number as a number, and any other text as a string.
func ednValue(s string) string {
	if n, err := strconv.ParseInt(s, 10, 64); err == nil && strconv.FormatInt(n, 10) == s {
		return s
	}
	return ednString(s)
}

// ednCollection converts a JSON array to a vector, and a JSON object to a map whose keys are keywords. Any other text is a single value.
func ednCollection(text string) string {
	var elements []any
	var fields map[string]any
	switch {
	case json.Unmarshal([]byte(text), &elements) == nil && elements != nil:
		all := make([]string, len(elements))
		for i, element := range elements {
			all[i] = ednElement(element)
		}
		return "[" + strings.Join(all, " ") + "]"
	case json.Unmarshal([]byte(text), &fields) == nil && fields != nil:
		all := make([]string, 0, len(fields))
		for _, name := range slices.Sorted(maps.Keys(fields)) {
			key := ednValue(name)
			if name != "" && !strings.ContainsFunc(name, func(r rune) bool { return r < 'a' || r > 'z' }) {
				key = ":" + name
			}
			all = append(all, key+" "+ednElement(fields[name]))
		}
		return "{" + strings.Join(all, ", ") + "}"
	}
	return ednValue(text)
}

func ednElement(element any) string {
	switch e := element.(type) {
	case nil:
		return "nil"
	case string:
		return ednValue(e)
	}
	text, _ := json.Marshal(element) // it came from JSON
	return ednCollection(string(text))
}
