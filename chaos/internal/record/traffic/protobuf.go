package traffic

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
)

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
