package traffic

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"raftlab/chaos/internal/wire/protocol"
)

// Schema is a system that knows its methods of gRPC.
type Schema interface {
	// GRPCMethod returns the method with a path such as /raft.Raft/RequestVote, or nil.
	GRPCMethod(path string) protoreflect.MethodDescriptor
}

// namedBody reads the whole numbers, booleans and enums at the top level of a message whose type is known. Protobuf doesn't send a
// zero, so a field that a whole message lacks is shown as zero, if there is room for it.
func namedBody(message protocol.Protobuf, messageType protoreflect.MessageDescriptor) (b Body) {
	var numbers []byte
	for rest := message.Data; len(rest) > 0; {
		_, kind, size := protowire.ConsumeField(rest)
		if size < 0 { // the rest is in another frame
			break
		}
		if kind != protowire.BytesType {
			numbers = append(numbers, rest[:size]...)
		}
		rest = rest[size:]
	}

	decoded := dynamicpb.NewMessage(messageType)
	if (proto.UnmarshalOptions{AllowPartial: true}).Unmarshal(numbers, decoded) != nil {
		return protobufBody(message.Data)
	}

	roomForZeros := fieldsMax
	for range decoded.Range {
		roomForZeros--
	}
	for i := range messageType.Fields().Len() {
		field := messageType.Fields().Get(i)
		if field.IsList() || slices.Contains(unshownKinds, field.Kind()) || len(b.Fields) == fieldsMax {
			continue
		}

		if !decoded.Has(field) {
			isZero := message.IsWhole && !field.HasPresence()
			if !isZero || roomForZeros <= 0 {
				continue
			}
			roomForZeros--
		}
		b.Fields = append(b.Fields, Field{Name: string(field.Name()), Value: valueText(field, decoded.Get(field))})
	}
	return b
}

var unshownKinds = []protoreflect.Kind{
	protoreflect.StringKind, protoreflect.BytesKind, protoreflect.MessageKind, protoreflect.GroupKind, protoreflect.FloatKind,
	protoreflect.DoubleKind,
}

func valueText(field protoreflect.FieldDescriptor, value protoreflect.Value) string {
	if field.Enum() != nil {
		if known := field.Enum().Values().ByNumber(value.Enum()); known != nil {
			return string(known.Name())
		}
	}
	return value.String()
}

// protobufBody reads the numbers at the top level of a message of gRPC. Without the schema, a field has its number as its name, such as #1,
// and true is 1. Proto3 does not send a field that is zero or false. See protobuf.dev/programming-guides/encoding.
func protobufBody(message []byte) (b Body) {
	for len(message) > 0 && len(b.Fields) < fieldsMax {
		number, kind, size := protowire.ConsumeField(message)
		if size < 0 { // the rest is in another frame
			break
		}
		_, _, tagSize := protowire.ConsumeTag(message)
		value, isNumber := protobufNumber(kind, message[tagSize:size])
		message = message[size:]

		name := fmt.Sprint("#", number)
		isRepeated := slices.ContainsFunc(b.Fields, func(f Field) bool { return f.Name == name })
		if isNumber && !isRepeated {
			b.Fields = append(b.Fields, Field{Name: name, Value: strconv.FormatInt(value, 10)})
		}
	}
	return b
}

func protobufNumber(kind protowire.Type, encoded []byte) (value int64, isNumber bool) {
	switch kind {
	case protowire.VarintType:
		v, _ := protowire.ConsumeVarint(encoded)
		return int64(v), true
	case protowire.Fixed64Type:
		v, _ := protowire.ConsumeFixed64(encoded)
		return int64(v), true
	case protowire.Fixed32Type:
		v, _ := protowire.ConsumeFixed32(encoded)
		return int64(int32(v)), true
	}
	return 0, false
}

// IsNumbered reports whether the field is one of protobuf, whose name is not known.
func (f Field) IsNumbered() bool { return strings.HasPrefix(f.Name, "#") }
