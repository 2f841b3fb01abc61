package jepsen

import (
	"encoding/json"
	"slices"
	"strings"
)

// The value of an operation is nil, a string, or one of these types.
type (
	Atom  string  // a number, keyword, symbol, boolean or character, as written in the file
	List  []any   // a vector or list of EDN, or an array of JSON
	Set   []any   // in the order of the file
	Map   []Entry // in the order of the file
	Entry struct{ Key, Value any }
)

// Name returns the text of a keyword or string without the colon of a keyword. EDN writes :read where JSON writes "read".
func Name(value any) string {
	switch v := value.(type) {
	case Atom:
		return strings.TrimPrefix(string(v), ":")
	case string:
		return strings.TrimPrefix(v, ":")
	}
	return ""
}

// Text returns a text that is equal for equal values. The order of the elements of a Set or a Map does not matter, and a number in quotes
// equals the number. The strings "true" and "false" keep their quotes, because they are not the booleans.
func Text(value any) string {
	switch v := value.(type) {
	case string:
		if word := strings.Trim(v, `"`); word == "true" || word == "false" {
			return `"` + v + `"`
		}
		return v
	case Atom:
		return string(v)
	case nil:
		return "nil"
	}
	return comparing.text(value)
}

// Equal reports whether two values have the same Text, and needs no memory for a list.
func Equal(a, b any) bool {
	first, isList := a.(List)
	if second, both := b.(List); isList && both {
		return slices.EqualFunc(first, second, func(a, b any) bool { return (a == nil) == (b == nil) && Equal(a, b) })
	}
	return Text(a) == Text(b)
}

// purpose says why a value is written.
type purpose bool

const comparing, exporting purpose = true, false

func (p purpose) write(b *strings.Builder, value any) {
	switch v := value.(type) {
	case nil:
		b.WriteString("nil")
	case string:
		if p == comparing && numeral(v) {
			b.WriteString(v)
			return
		}
		quoted, _ := json.Marshal(v) // cannot fail for a string
		b.Write(quoted)
	case Atom:
		b.WriteString(string(v))
	case tagged:
		if p == exporting {
			b.WriteString(strings.Join(v.tags, " ") + " ")
		}
		p.write(b, v.value)
	case List:
		join(b, "[", p.texts(v), "]")
	case Set:
		elements := p.texts(v)
		slices.Sort(elements)
		join(b, "#{", elements, "}")
	case Map:
		entries := make([]string, len(v))
		for i, e := range v {
			entries[i] = p.text(e.Key) + " " + p.text(e.Value)
		}
		slices.Sort(entries)
		join(b, "{", entries, "}")
	}
}

func (p purpose) text(value any) string {
	var b strings.Builder
	p.write(&b, value)
	return b.String()
}

func (p purpose) texts(values []any) []string {
	all := make([]string, len(values))
	for i, v := range values {
		all[i] = p.text(v)
	}
	return all
}

func join(b *strings.Builder, open string, parts []string, end string) {
	b.WriteString(open)
	for i, part := range parts {
		if i > 0 {
			b.WriteByte(' ')
		}
		b.WriteString(part)
	}
	b.WriteString(end)
}
