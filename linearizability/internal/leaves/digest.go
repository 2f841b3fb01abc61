package leaves

import (
	"math"
	"reflect"
	"unsafe"

	"github.com/cespare/xxhash/v2"
)

// HasReferences reports whether a value of a type can refer to memory that may change.
func HasReferences(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map, reflect.Interface:
		return true
	case reflect.Array:
		return HasReferences(t.Elem())
	case reflect.Struct:
		for field := range t.Fields() {
			if HasReferences(field.Type) {
				return true
			}
		}
	}
	return false
}

// Digest returns a hash of all that a value refers to, at any depth, and the number of leaves that it has read. A long text counts as
// several. It cannot see into a function, a channel, or a struct with a lock. If isSet, the order of the outermost slice does not count.
func Digest(value any, isSet bool) (digest uint64, read int) {
	var d digester
	v := reflect.ValueOf(value)
	if isSet && v.Kind() == reflect.Slice {
		for i := range v.Len() {
			digest += mix(0, d.of(v.Index(i), 0))
		}
	} else {
		digest = d.of(v, 0)
	}

	for i := 0; i < len(d.deep); i++ {
		digest += mix(uint64(uintptr(d.deep[i].UnsafePointer())), d.behind(d.deep[i], inlineDepth))
	}
	return digest, d.leaves
}

// digester is one run of Digest.
type digester struct {
	leaves int

	deep   []reflect.Value // the references beyond inlineDepth, each once
	isDeep map[reference]bool
}

// inlineDepth is the number of references in a row that are simply followed. A deeper one counts by its address, and what it refers to is
// read later, and only once. That ends cycles, and keeps the stack small.
const inlineDepth = 3

// reference identifies the memory behind a pointer, a slice or a map.
type reference struct {
	address unsafe.Pointer
	length  int
	of      reflect.Type
}

const bytesPerLeaf = 64

// of returns the hash of a value that lies behind `depth` references.
func (d *digester) of(v reflect.Value, depth int) (hash uint64) {
	d.leaves++
	switch kind := v.Kind(); {
	case v.CanInt():
		return uint64(v.Int())
	case v.CanUint():
		return v.Uint()
	case v.CanFloat():
		return math.Float64bits(v.Float())
	case v.CanComplex():
		return mix(math.Float64bits(real(v.Complex())), math.Float64bits(imag(v.Complex())))
	case kind == reflect.Bool && v.Bool():
		return 1
	case kind == reflect.String:
		d.leaves += v.Len() / bytesPerLeaf
		return xxhash.Sum64String(v.String())
	case kind == reflect.Interface:
		return d.of(v.Elem(), depth)
	case kind == reflect.Struct:
		for i := range v.NumField() {
			hash = mix(hash, d.of(v.Field(i), depth))
		}
	case kind == reflect.Array:
		return d.ofElements(v, depth)
	case kind == reflect.Pointer || kind == reflect.Slice || kind == reflect.Map:
		return d.ofReference(v, depth)
	}
	return hash
}

func (d *digester) ofElements(v reflect.Value, depth int) (hash uint64) {
	for i := range v.Len() {
		hash = mix(hash, d.of(v.Index(i), depth))
	}
	return hash
}

func (d *digester) ofReference(v reflect.Value, depth int) uint64 {
	if v.IsNil() {
		return 0
	}
	if depth < inlineDepth {
		return d.behind(v, depth+1)
	}

	to := reference{address: v.UnsafePointer(), of: v.Type()}
	if v.Kind() == reflect.Slice {
		to.length = v.Len()
	}
	if d.isDeep == nil {
		d.isDeep = map[reference]bool{}
	}
	if !d.isDeep[to] {
		d.isDeep[to] = true
		d.deep = append(d.deep, v)
	}
	return mix(uint64(uintptr(to.address)), uint64(to.length))
}

// behind returns the hash of what a pointer, a slice or a map refers to.
func (d *digester) behind(v reflect.Value, depth int) (hash uint64) {
	switch kind := v.Kind(); {
	case kind == reflect.Pointer && hasLock(v.Elem()):
		return 0
	case kind == reflect.Pointer:
		return mix(0, d.of(v.Elem(), depth))
	case kind == reflect.Map:
		for entries := v.MapRange(); entries.Next(); {
			hash += mix(mix(0, d.of(entries.Key(), depth)), d.of(entries.Value(), depth))
		}
		return hash
	}

	memory, areNumbers := bytesOfNumbers(v)
	if areNumbers {
		d.leaves += len(memory) / bytesPerLeaf
		return xxhash.Sum64(memory)
	}
	return d.ofElements(v, depth)
}

// bytesOfNumbers returns the memory of a slice of numbers or bools, which is much faster to read than its elements.
func bytesOfNumbers(v reflect.Value) (memory []byte, areNumbers bool) {
	element := v.Type().Elem()
	if v.Kind() != reflect.Slice || element.Kind() > reflect.Complex128 {
		return nil, false
	}
	return unsafe.Slice((*byte)(v.UnsafePointer()), v.Len()*int(element.Size())), true
}
