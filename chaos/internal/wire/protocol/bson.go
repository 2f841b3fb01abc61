package protocol

import (
	"encoding/binary"
	"iter"
	"math"
)

// This file reads BSON 1.1 (bsonspec.org). MongoDB's library for Go refuses a document that is cut, as that of a large message is here.

const (
	bsonDouble   = 0x01
	bsonString   = 0x02
	bsonDocument = 0x03
	bsonArray    = 0x04
	bsonBinary   = 0x05
	bsonBoolean  = 0x08
	bsonNull     = 0x0a
	bsonRegex    = 0x0b
	bsonPointer  = 0x0c
	bsonCode     = 0x0d
	bsonSymbol   = 0x0e
	bsonScope    = 0x0f
	bsonInt32    = 0x10
	bsonInt64    = 0x12
)

// bsonSizes has the types of a fixed size. Those without a constant are ObjectId, date, timestamp and decimal.
var bsonSizes = [256]int{bsonDouble: 8, bsonBoolean: 1, bsonInt32: 4, bsonInt64: 8, 0x07: 12, 0x09: 8, 0x11: 8, 0x13: 16}

// bson is one value. The zero value stands for a missing field, and each method accepts it.
type bson struct {
	kind byte
	data fields // without the size
}

func (f *fields) bson(kind byte) bson {
	size := bsonSizes[kind]
	switch kind {
	case bsonDocument, bsonArray, bsonScope:
		size = f.littleEndian(4) - 4
	case bsonString, bsonCode, bsonSymbol:
		size = f.littleEndian(4)
	case bsonBinary:
		size = f.littleEndian(4) + 1
	case bsonPointer:
		size = f.littleEndian(4) + 12
	case bsonRegex:
		f.zeroTerminated()
		f.zeroTerminated()
	}
	return bson{kind, f.bytes(size)}
}

func (b bson) exists() bool { return b.kind != 0 }

// members returns the fields of a document, or the elements of an array.
func (b bson) members() iter.Seq2[string, bson] {
	return func(yield func(string, bson) bool) {
		if b.kind != bsonDocument && b.kind != bsonArray {
			return
		}

		rest := b.data
		for kind := rest.byte(); kind != 0; kind = rest.byte() {
			key := rest.zeroTerminated()
			if !yield(key, rest.bson(kind)) {
				return
			}
		}
	}
}

func (b bson) first() (string, bson) {
	for key, value := range b.members() {
		return key, value
	}
	return "", bson{}
}

func (b bson) hasMembers() bool {
	_, first := b.first()
	return first.exists()
}

func (b bson) field(name string) bson {
	for key, value := range b.members() {
		if key == name {
			return value
		}
	}
	return bson{}
}

// walk visits all values inside this one.
func (b bson) walk(visit func(key string, value bson)) {
	const depthMax = 100 // as in "MongoDB Limits and Thresholds"
	b.walkDown(depthMax, visit)
}

func (b bson) walkDown(levels int, visit func(string, bson)) {
	for key, value := range b.members() {
		visit(key, value)
		if levels > 0 {
			value.walkDown(levels-1, visit)
		}
	}
}

func (b bson) text() string {
	if b.kind != bsonString {
		return ""
	}
	return b.data.zeroTerminated()
}

// integer returns a whole number of any type, 1 for true, and else 0. JavaScript may send a whole number as a double.
func (b bson) integer() int64 {
	var data [8]byte
	copy(data[:], b.data)
	bits := binary.LittleEndian.Uint64(data[:])

	switch b.kind {
	case bsonBoolean, bsonInt64:
		return int64(bits)
	case bsonInt32:
		return int64(int32(bits))
	case bsonDouble:
		if number := math.Float64frombits(bits); number == math.Trunc(number) && math.Abs(number) < 1<<53 {
			return int64(number)
		}
	}
	return 0
}
