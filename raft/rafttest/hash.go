package rafttest

import (
	"reflect"

	"raftlab/raft"
)

// Hash returns a hash of a value and everything in it, except for strings and the options in a raft.Config. The hash does
// not depend on the order of IDs and members in lists, except for the removed members of a configuration. If `rename` is not nil,
// Hash replaces every ID by rename(id).
func Hash(value any, rename func(raft.ID) raft.ID) uint64 {
	if rename == nil {
		rename = func(id raft.ID) raft.ID { return id }
	}
	return hasher(rename).hash(reflect.ValueOf(value))
}

// Scramble is the finalizer of SplitMix64. To hash a set, add the scrambled hashes of its elements.
func Scramble(z uint64) uint64 {
	z += 0x9e3779b97f4a7c15
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

type hasher func(raft.ID) raft.ID

func (as hasher) hash(v reflect.Value) (sum uint64) {
	add := func(word uint64) { sum = Scramble(sum ^ word) }
	switch v.Kind() {
	case reflect.Bool:
		if v.Bool() {
			add(1)
		}
	case reflect.Int:
		add(uint64(v.Int()))
	case reflect.Uint8, reflect.Uint64:
		if v.Type() == reflect.TypeFor[raft.ID]() && v.Uint() != 0 {
			return Scramble(uint64(as(raft.ID(v.Uint()))))
		}
		add(v.Uint())
	case reflect.Pointer, reflect.Interface:
		if !v.IsNil() {
			add(1 + as.hash(v.Elem()))
		}
	case reflect.Map:
		for i := v.MapRange(); i.Next(); {
			sum += Scramble(as.hash(i.Key()) + 3*as.hash(i.Value()))
		}
	case reflect.Slice:
		element := v.Type().Elem()
		set := element == reflect.TypeFor[raft.ID]() || element == reflect.TypeFor[raft.Member]()
		add(uint64(v.Len()))
		for i := range v.Len() {
			if h := as.hash(v.Index(i)); set {
				sum += Scramble(h)
			} else {
				add(h)
			}
		}
	case reflect.Struct:
		return as.fields(v)
	}
	return sum
}

func (as hasher) fields(v reflect.Value) (sum uint64) {
	switch v.Type() {
	case reflect.TypeFor[raft.Config]():
		return as.hash(v.FieldByName("ID"))
	case reflect.TypeFor[raft.Configuration](): // the order of the removals is in the bytes of an entry, which log matching compares
		sum = as.hash(v.FieldByName("Members"))
		for _, id := range v.FieldByName("Removed").Seq2() {
			sum = Scramble(sum + 3*as.hash(id))
		}
		return sum
	case reflect.TypeFor[raft.Entry]():
		var c raft.Configuration
		if data := v.FieldByName("Data"); c.UnmarshalBinary(data.Bytes()) == nil { // decode a configuration, to rename its IDs
			return Scramble(as.hash(v.FieldByName("Term"))+3*as.hash(v.FieldByName("Index"))) + as.hash(reflect.ValueOf(c))
		}
	}
	for i := range v.NumField() {
		sum = Scramble(sum + 3*as.hash(v.Field(i))) // xor could cancel out a field that is itself a result of Scramble
	}
	return sum
}
