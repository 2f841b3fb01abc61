package grpc

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// This file says how the JSON of a reply shows the fields that the server has not set.

func (m Method) replyFields() []protoreflect.FieldDescriptor {
	return fieldsBelow(m.Output(), map[protoreflect.FullName]bool{})
}

// WritesAllFields reports whether the JSON of each message in a reply has all its fields. It lacks the unset ones of a oneof, which include
// the optional fields of proto3.
func (m Method) WritesAllFields() bool {
	return !slices.ContainsFunc(m.replyFields(), func(field protoreflect.FieldDescriptor) bool { return field.ContainingOneof() != nil })
}

// ZeroEnums returns texts such as "err":"OK", with which the JSON of a reply shows an enum that is not set.
func (m Method) ZeroEnums() (texts []string) {
	for _, field := range m.replyFields() {
		if field.Enum() != nil && !field.HasPresence() {
			texts = append(texts, fmt.Sprintf("%q:%q", field.Name(), field.Enum().Values().Get(0).Name()))
		}
	}
	return texts
}
