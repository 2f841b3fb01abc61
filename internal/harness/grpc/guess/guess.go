// Package guess proposes the gRPC requests of a key-value store from the names in its schema. A proposal is only a guess until a trial
// has seen its effect.
package guess

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"raftlab/internal/harness/grpc"
	"raftlab/linearizability"
)

// words returns an expression for whole names, in the form that `matches` gives them.
func words(alternatives string) *regexp.Regexp { return regexp.MustCompile("^(" + alternatives + ")$") }

// matches compares a name in lower case and without underscores.
func matches[Name ~string](expression *regexp.Regexp, name Name) bool {
	return expression.MatchString(strings.ToLower(strings.ReplaceAll(string(name), "_", "")))
}

// verb returns an expression for the name of an operation, as in Put, SetValue, KVPut or OP_TYPE_PUT.
func verb(alternatives string) *regexp.Regexp {
	return words("(kv|raw|client|handle|op|operation|cmd|command|request|type)*(" + alternatives + ")(key|val|value|kv|data|item|op|request)*")
}

var verbs = map[linearizability.Kind]*regexp.Regexp{
	linearizability.Get:    verb("get|read|query|lookup|range"),
	linearizability.Put:    verb("put|set|write|store|upsert"),
	linearizability.Delete: verb("del|delete|remove|erase|deleterange"),
	linearizability.CAS:    verb("cas|compareandswap|compareandset"),
}

// These match the names of fields.
var (
	keyName       = words("key|k")
	valueName     = words("(new)?(value|val)|v|new|data|desired")
	expectName    = words("(expect|expected|old|prev|previous|compare)(value|val)?")
	clientName    = words("(client|clerk|session)(id|uuid)|client|cid")
	requestName   = words("(request|req|command|cmd|op)(id|seq|num|number|no)|(client)?(seq|sequence|serial)(id|num|number|no)?")
	operationName = words("op|operation|optype|type|cmd|command|commandtype|action|method")
	strongName    = words(".*(linearizable|strong)(read)?|consistent")
	negatedName   = words(".*(non|not|no|un)(linearizable|strong)(read)?")
	deletionName  = words("(is)?(deleted?|tombstone)")
	termName      = words("(current|raft)?term")
)

func asksForStrongRead[Name ~string](name Name) bool {
	return matches(strongName, name) && !matches(negatedName, name)
}

// Requests returns the requests that may perform an operation, such as `KV/Get {"key":"{key}"}`. Those with a method of its own come first.
func Requests(schema grpc.Schema, kind linearizability.Kind) []string {
	var own, shared []string
	for _, m := range schema {
		if !m.IsUnary() || isAmongPeers(m) {
			continue
		}

		// A string that selects the operation has no declared values.
		isOwn := matches(verbs[kind], m.Name())
		word := string(kind)
		for _, spelling := range []string{strings.ToUpper(word), word, strings.ToUpper(word[:1]) + word[1:]} {
			b := builder{request: m.Input(), kind: kind, spelling: spelling, isOwn: isOwn}
			line := schema.NameOf(m) + " " + b.object(m.Input(), 0)
			switch {
			case !b.isComplete() || slices.Contains(own, line) || slices.Contains(shared, line):
			case isOwn:
				own = append(own, line)
			case b.selects:
				shared = append(shared, line)
			}
		}
	}
	return append(own, shared...)
}

// isAmongPeers reports whether a method belongs to Raft itself. The lab must not call it.
func isAmongPeers(m grpc.Method) bool { return fieldNamed(m.Input(), termName) != nil }

func fieldNamed(message protoreflect.MessageDescriptor, name *regexp.Regexp) protoreflect.FieldDescriptor {
	for _, field := range grpc.Fields(message) {
		if matches(name, field.Name()) && field.Message() == nil && !field.IsList() {
			return field
		}
	}
	return nil
}

// depthMax is the deepest level of a message at which a field is looked for.
const depthMax = 2

// builder writes the body of a request.
type builder struct {
	request  protoreflect.MessageDescriptor
	kind     linearizability.Kind
	spelling string // of the operation in a string
	isOwn    bool   // the name of the method says the operation

	selects bool     // a field says the operation
	placed  []string // the names of the placeholders
}

// needed returns the placeholders that the operation requires.
func (b *builder) needed() []string {
	switch b.kind {
	case linearizability.Put:
		return []string{"key", "value"}
	case linearizability.CAS:
		return []string{"key", "value", "expect"}
	}
	return []string{"key"}
}

func (b *builder) isComplete() bool {
	return !slices.ContainsFunc(b.needed(), func(name string) bool { return !slices.Contains(b.placed, name) })
}

func (b *builder) object(message protoreflect.MessageDescriptor, depth int) string {
	var members []string
	for _, field := range grpc.Fields(message) {
		if value := b.value(field, depth); value != "" {
			members = append(members, fmt.Sprintf("%q:%s", field.Name(), value))
		}
	}
	return "{" + strings.Join(members, ",") + "}"
}

// value returns an empty string for a field that keeps its default.
func (b *builder) value(field protoreflect.FieldDescriptor, depth int) string {
	switch {
	case field.IsList() || field.IsMap():
		return ""
	case field.Message() != nil:
		return b.nested(field, depth)
	case field.Enum() != nil:
		return b.choice(grpc.ValuesOf(field.Enum()))
	case field.Kind() == protoreflect.BoolKind:
		return b.flag(field)
	case field.Kind() == protoreflect.StringKind && !b.isOwn && matches(operationName, field.Name()):
		b.selects = true
		return `"` + b.spelling + `"`
	}
	return b.placeholder(field)
}

// flag sets a field that asks for a linearizable read, or that turns a put into a delete.
func (b *builder) flag(field protoreflect.FieldDescriptor) string {
	deletes := b.kind == linearizability.Delete && matches(deletionName, field.Name())
	if deletes || b.kind == linearizability.Get && asksForStrongRead(field.Name()) {
		b.selects = b.selects || deletes
		return "true"
	}
	return ""
}

// nested fills a message inside the request. One that is named after an operation selects it.
func (b *builder) nested(field protoreflect.FieldDescriptor, depth int) string {
	for kind, name := range verbs {
		if kind != b.kind && matches(name, field.Name()) {
			return ""
		}
	}
	isSelector := matches(verbs[b.kind], field.Name())
	isOtherChoice := field.ContainingOneof() != nil && !field.ContainingOneof().IsSynthetic() && !isSelector
	if depth == depthMax || isOtherChoice {
		return ""
	}

	object := b.object(field.Message(), depth+1)
	if object == "{}" {
		return ""
	}
	b.selects = b.selects || isSelector
	return object
}

// choice returns the value of an enum that names the operation, or that asks for a linearizable read.
func (b *builder) choice(values []string) string {
	for _, value := range values {
		isOperation := matches(verbs[b.kind], value)
		if isOperation || b.kind == linearizability.Get && asksForStrongRead(value) {
			b.selects = b.selects || isOperation
			return `"` + value + `"`
		}
	}
	return ""
}

var placeholders = []struct {
	name  string
	field *regexp.Regexp
}{{"key", keyName}, {"value", valueName}, {"expect", expectName}, {"client", clientName}, {"id", requestName}}

func (b *builder) placeholder(field protoreflect.FieldDescriptor) string {
	for _, p := range placeholders {
		isNumber := p.name == "client" || p.name == "id"
		isWanted := isNumber || slices.Contains(b.needed(), p.name) && !slices.Contains(b.placed, p.name)
		isOnlyField := p.name == "key" && b.isOwn && field.ContainingMessage() == b.request && b.request.Fields().Len() == 1
		if !isWanted || !matches(p.field, field.Name()) && !isOnlyField {
			continue
		}

		text := fmt.Sprintf("{%s}", p.name)
		switch {
		case field.Kind() == protoreflect.StringKind:
			text = `"` + text + `"`
		case field.Kind() == protoreflect.BytesKind:
			text = fmt.Sprintf(`"{%s64}"`, p.name)
		case !isNumber:
			return ""
		}
		b.placed = append(b.placed, p.name)
		return text
	}
	return ""
}
