package grpc

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"raftlab/internal/sets"
	"raftlab/internal/text/suggest"
)

// Schema has the methods of a server, in the order of their definitions.
type Schema []Method

// Method is a method of a service.
type Method struct {
	protoreflect.MethodDescriptor

	incomplete error // its request or reply needs an import that is missing
}

// with adds the methods of a file. A project may have several copies of one.
func (s Schema) with(methods []Method) Schema {
	for _, m := range methods {
		if !slices.ContainsFunc(s, func(other Method) bool { return other.FullName() == m.FullName() }) {
			s = append(s, m)
		}
	}
	return s
}

func (s Schema) named(name string) []Method {
	return sets.Filter(s, func(m Method) bool { return m.path() == "/"+name || m.shortName() == name })
}

// NameOf returns a name such as KV/Get. It has the package only if the name is ambiguous without it.
func (s Schema) NameOf(m Method) string {
	if len(s.named(m.shortName())) > 1 {
		return m.path()[1:]
	}
	return m.shortName()
}

// Find returns the unary method with a name such as KV/Get or mystore.v1.KV/Get.
func (s Schema) Find(name string) (Method, error) {
	found := s.named(name)
	if exact := slices.IndexFunc(found, func(m Method) bool { return m.path() == "/"+name }); exact >= 0 {
		found = found[exact : exact+1]
	}

	switch {
	case len(found) == 0:
		var known []string
		for _, m := range s {
			known = append(known, s.NameOf(m))
		}
		return Method{}, fmt.Errorf("there is no method %s; %s", name, suggest.Hint(name, known, ""))
	case len(found) > 1:
		return Method{}, fmt.Errorf("several packages have %s; write %s or %s", name, s.NameOf(found[0]), s.NameOf(found[1]))
	case !found[0].IsUnary():
		return Method{}, fmt.Errorf("%s is a streaming method, but the lab makes only unary calls; use another method, or a client program", name)
	}
	return found[0], found[0].incomplete
}

// AtPath returns the method with a path such as /mystore.v1.KV/Get, or nil if it is unknown or the type of its request or reply is.
func (s Schema) AtPath(path string) protoreflect.MethodDescriptor {
	name := protoreflect.FullName(strings.ReplaceAll(strings.TrimPrefix(path, "/"), "/", "."))
	for _, m := range s {
		if _, lacksTypes := m.MethodDescriptor.(methodWithoutTypes); m.FullName() == name && !lacksTypes {
			return m
		}
	}
	return nil
}

// IsUnary reports whether the method takes one message and returns one.
func (m Method) IsUnary() bool { return !m.IsStreamingClient() && !m.IsStreamingServer() }

func (m Method) path() string      { return fmt.Sprintf("/%s/%s", m.Parent().FullName(), m.Name()) }
func (m Method) shortName() string { return fmt.Sprintf("%s/%s", m.Parent().Name(), m.Name()) }

// Encode returns the binary form of a request in JSON.
func (m Method) Encode(request string) ([]byte, error) {
	message := dynamicpb.NewMessage(m.Input())
	if err := protojson.Unmarshal([]byte(request), message); err != nil {
		return nil, m.explain(plain(err))
	}
	return proto.MarshalOptions{Deterministic: true}.Marshal(message)
}

// decode returns a reply in JSON, with the field names of the .proto file. It writes out zero values, because success is often the zero
// of an enum.
func (m Method) decode(reply []byte) ([]byte, error) {
	message := dynamicpb.NewMessage(m.Output())
	if err := proto.Unmarshal(reply, message); err != nil {
		return nil, plain(err)
	}
	text, err := protojson.MarshalOptions{UseProtoNames: true, EmitUnpopulated: true}.Marshal(message)
	if err != nil {
		return nil, plain(err)
	}

	var compact bytes.Buffer // protojson varies its spaces from one build to the next
	err = json.Compact(&compact, text)
	return compact.Bytes(), err
}

// libraryPrefix matches the beginning of an error of the protobuf library, whose space also varies between builds.
var libraryPrefix = regexp.MustCompile(`proto:[ \x{a0}](\(line \d+:\d+\): )?`)

func plain(err error) error { return errors.New(libraryPrefix.ReplaceAllString(err.Error(), "")) }

var (
	unknownField = regexp.MustCompile(`^unknown field "(.*)"`)
	invalidValue = regexp.MustCompile(`^invalid value for (enum|bytes) field (\w+): "?([^"]*)`)
)

// explain adds to an error about a request what the user can write instead.
func (m Method) explain(err error) error {
	fields := fieldsBelow(m.Input(), map[protoreflect.FullName]bool{})
	if parts := unknownField.FindStringSubmatch(err.Error()); parts != nil {
		return noField(m.Input().Name(), parts[1], fields)
	}

	parts := invalidValue.FindStringSubmatch(err.Error())
	for _, field := range fields {
		switch {
		case parts == nil || field.JSONName() != parts[2] || field.Kind().String() != parts[1]:
		case field.Kind() == protoreflect.BytesKind:
			return fmt.Errorf("the field %s has the type bytes, so it takes Base64, such as {key64} or {value64}", field.Name())
		default:
			return fmt.Errorf("the field %s has no value %q; use %s", field.Name(), parts[3], strings.Join(ValuesOf(field.Enum()), ", "))
		}
	}
	return fmt.Errorf("this is no %s: %w", m.Input().Name(), err)
}

// CheckPath returns an error unless the reply has a field with the first name, that field one with the second, and so on.
func (m Method) CheckPath(names []string) error {
	message := m.Output()
	for _, name := range names {
		field := message.Fields().ByName(protoreflect.Name(name))
		if field == nil {
			return noField(message.Name(), name, Fields(message))
		}
		if field.Message() == nil || field.IsList() || hasOwnNames(field) {
			return nil
		}
		message = field.Message()
	}
	return nil
}

// CheckName returns an error if no reply can have a field with this name.
func (s Schema) CheckName(name string) error {
	var fields []protoreflect.FieldDescriptor
	for _, m := range s {
		fields = append(fields, fieldsBelow(m.Output(), map[protoreflect.FullName]bool{})...)
	}

	mayHaveName := func(field protoreflect.FieldDescriptor) bool {
		return string(field.Name()) == name || hasOwnNames(field)
	}
	if slices.ContainsFunc(fields, mayHaveName) {
		return nil
	}
	return noField("the reply", name, fields)
}

// hasOwnNames reports whether the JSON of a field can have names that are not in the schema.
func hasOwnNames(field protoreflect.FieldDescriptor) bool {
	return field.IsMap() || field.Message() != nil && field.Message().ParentFile().Package() == "google.protobuf"
}

func noField(message protoreflect.Name, name string, fields []protoreflect.FieldDescriptor) error {
	var known []string
	for _, field := range fields {
		known = sets.Union(known, []string{string(field.Name())})
	}

	known = sets.Except(known, []string{name}) // it may exist at another level
	if len(known) == 0 {
		return fmt.Errorf("%s has no field %q, and no other", message, name)
	}
	return fmt.Errorf("%s has no field %q; %s", message, name, suggest.Hint(name, known, ""))
}

// Fields returns the fields of a message, in the order of their definitions.
func Fields(message protoreflect.MessageDescriptor) (fields []protoreflect.FieldDescriptor) {
	for i := range message.Fields().Len() {
		fields = append(fields, message.Fields().Get(i))
	}
	return fields
}

func fieldsBelow(message protoreflect.MessageDescriptor, seen map[protoreflect.FullName]bool) []protoreflect.FieldDescriptor {
	seen[message.FullName()] = true
	fields := Fields(message)
	for _, field := range Fields(message) {
		if field.Message() != nil && !seen[field.Message().FullName()] {
			fields = append(fields, fieldsBelow(field.Message(), seen)...)
		}
	}
	return fields
}

// ValuesOf returns the names of the values of an enum.
func ValuesOf(enum protoreflect.EnumDescriptor) (names []string) {
	for i := range enum.Values().Len() {
		names = append(names, string(enum.Values().Get(i).Name()))
	}
	return names
}
