// Package leaves finds the texts and numbers in a value of any type, such as the input of an operation or the state of a model.
package leaves

import (
	"math"
	"reflect"
	"strings"

	"github.com/cespare/xxhash/v2"
)

// Leaf is a text or a number. A bool is 0 or 1.
type Leaf struct {
	Field
	Text   string
	Number uint64
}

// Field is the place of a leaf in its value. All elements of a slice have the same.
type Field struct {
	Path   uint64 // a hash of the struct fields and map keys that lead there
	IsText bool
}

// IsZero reports whether the leaf has the value of a field that was never set.
func (l Leaf) IsZero() bool { return l.Text == "" && l.Number == 0 }

// Hash returns a hash of the leaf and its place, which is the same in each process.
func (l Leaf) Hash() uint64 {
	if l.IsText {
		return mix(l.Path, xxhash.Sum64String(l.Text))
	}
	return mix(l.Path, l.Number)
}

func mix(a, b uint64) uint64 {
	const odd = 0x9e3779b97f4a7c15
	hash := (a*odd + b + 1) * odd
	return (hash ^ hash>>32) * odd
}

// Backward visits the leaves of a value from its end. If visit returns false, it skips the rest of the slice that has this leaf.
func Backward(value any, visit func(Leaf) bool) { walk(reflect.ValueOf(value), 0, 0, visit) }

// depthMax ends the walk through a linked structure.
const depthMax = 8

func walk(v reflect.Value, path uint64, depth int, visit func(Leaf) bool) (goesOn bool) {
	number := func(n uint64) bool { return visit(Leaf{Path: path, Number: n}) }
	text := func(s string) bool { return visit(Leaf{Path: path, IsText: true, Text: s}) }

	switch kind := v.Kind(); {
	case v.CanInt():
		return number(uint64(v.Int()))
	case v.CanUint():
		return number(v.Uint())
	case v.CanFloat():
		return number(math.Float64bits(v.Float()))
	case kind == reflect.Bool && v.Bool():
		return number(1)
	case kind == reflect.Bool:
		return number(0)
	case kind == reflect.String:
		return text(v.String())
	case kind == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8:
		return text(string(v.Bytes()))
	case depth == depthMax:
	case kind == reflect.Pointer && hasLock(v.Elem()):
	case kind == reflect.Pointer || kind == reflect.Interface:
		return walk(v.Elem(), path, depth+1, visit)
	case kind == reflect.Struct:
		goesOn = true
		for i := v.NumField() - 1; i >= 0; i-- {
			goesOn = walk(v.Field(i), mix(path, uint64(i)), depth+1, visit) && goesOn
		}
		return goesOn
	case kind == reflect.Slice || kind == reflect.Array:
		for i := v.Len() - 1; i >= 0; i-- {
			if !walk(v.Index(i), path, depth+1, visit) {
				break
			}
		}
	case kind == reflect.Map:
		walkMap(v, path, depth+1, visit)
	}
	return true
}

// walkMap gives each key a field of its own, so the random order of a map does not change the order within a field.
func walkMap(v reflect.Value, path uint64, depth int, visit func(Leaf) bool) {
	for entries := v.MapRange(); entries.Next(); {
		keyed := path
		walk(entries.Key(), path, depth, func(l Leaf) bool {
			keyed += l.Hash()
			return true
		})

		visit(Leaf{Path: mix(keyed, 0), Number: 1}) // all that a set has
		walk(entries.Value(), keyed, depth, visit)
	}
}

// hasLock reports whether a struct has a mutex or an atomic field. Other goroutines may then be writing to it.
func hasLock(v reflect.Value) bool {
	if v.Kind() != reflect.Struct {
		return false
	}
	for i := range v.NumField() {
		field := v.Field(i).Type()
		if field.Kind() == reflect.Pointer {
			field = field.Elem()
		}
		if strings.HasPrefix(field.PkgPath(), "sync") {
			return true
		}
	}
	return false
}
