package leaves

import (
	"bytes"
	"reflect"
)

// Identical reports whether two values have the same leaves in the same places, and how many it has read. Unlike reflect.DeepEqual, it
// does not look behind a lock, or very deep. There, two values are identical only if they share their memory.
func Identical(a, b any) (areIdentical bool, read int) {
	var c comparison
	areIdentical = c.identical(reflect.ValueOf(a), reflect.ValueOf(b), 0)
	return areIdentical, c.leaves
}

// ShareMemory reports whether two values are the same pointer, map or slice.
func ShareMemory(a, b any) bool {
	v, w := reflect.ValueOf(a), reflect.ValueOf(b)
	if reflect.TypeOf(a) != reflect.TypeOf(b) {
		return false
	}
	hasOneExtent := v.Kind() == reflect.Pointer || v.Kind() == reflect.Map || v.Kind() == reflect.Slice && v.Len() == w.Len()
	return hasOneExtent && v.UnsafePointer() == w.UnsafePointer()
}

// comparison is one run of Identical.
type comparison struct{ leaves int }

// comparedDepthMax ends the comparison of two cycles.
const comparedDepthMax = 64

func (c *comparison) identical(a, b reflect.Value, depth int) bool {
	c.leaves++
	if !a.IsValid() || !b.IsValid() {
		return a.IsValid() == b.IsValid()
	}
	if a.Type() != b.Type() || depth == comparedDepthMax {
		return false
	}

	switch a.Kind() {
	case reflect.Interface:
		return c.identical(a.Elem(), b.Elem(), depth)
	case reflect.Pointer:
		return a.UnsafePointer() == b.UnsafePointer() || !hasLock(a.Elem()) && c.identical(a.Elem(), b.Elem(), depth+1)
	case reflect.Slice:
		return a.Len() == b.Len() && a.IsNil() == b.IsNil() && (a.UnsafePointer() == b.UnsafePointer() || c.elements(a, b, depth+1))
	case reflect.Map:
		return a.Len() == b.Len() && a.IsNil() == b.IsNil() && (a.UnsafePointer() == b.UnsafePointer() || c.entries(a, b, depth+1))
	case reflect.Array:
		return c.elements(a, b, depth)
	case reflect.Struct:
		for i := range a.NumField() {
			if !c.identical(a.Field(i), b.Field(i), depth) {
				return false
			}
		}
		return true
	case reflect.Func:
		return a.IsNil() && b.IsNil()
	}
	return a.Equal(b)
}

func (c *comparison) elements(a, b reflect.Value, depth int) bool {
	memory, areNumbers := bytesOfNumbers(a)
	if areNumbers {
		other, _ := bytesOfNumbers(b)
		c.leaves += len(memory) / bytesPerLeaf
		return bytes.Equal(memory, other)
	}

	for i := range a.Len() {
		if !c.identical(a.Index(i), b.Index(i), depth) {
			return false
		}
	}
	return true
}

func (c *comparison) entries(a, b reflect.Value, depth int) bool {
	for entries := a.MapRange(); entries.Next(); {
		c.leaves++
		if !c.identical(entries.Value(), b.MapIndex(entries.Key()), depth) {
			return false
		}
	}
	return true
}
