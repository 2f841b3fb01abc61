package reveal

import (
	"cmp"
	"math/rand/v2"
	"reflect"
	"slices"

	"raftlab/linearizability/internal/leaves"
)

// table is the inputs or the outputs of a history. A sample of them shows what each field is for.
//
// A field with few values selects a kind of operation or of result, and these fields together are the shape of a row. Any other field may
// hold values, except in the shapes in which it never changes: there it is unused, like the value in the input of a get.
type table struct {
	row    func(op int) any
	sample []int

	distinct map[leaves.Field]int // the number of values in the sample
	varied   []leaves.Field       // the fields that may hold values, those with most first
	shapes   []uint64             // a hash for each row
	columns  map[column]usage
}

// column is a field in the rows of one shape.
type column struct {
	shape uint64
	leaves.Field
}

// usage is what the sample has in a column.
type usage struct {
	last     leaves.Leaf
	count    int
	isVaried bool
}

const (
	sampleRows        = 512
	selectorValuesMax = 6
)

func newTable(rows int, row func(op int) any, spend func(leaves int)) *table {
	t := &table{row: row, distinct: map[leaves.Field]int{}, columns: map[column]usage{}}
	spend(rows / 8)
	t.sample = rand.New(rand.NewPCG(1, 1)).Perm(rows)[:min(rows, sampleRows)] // a fixed stride could meet only the reads

	isSeen := map[leaves.Leaf]bool{}
	for _, op := range t.sample {
		spend(t.ends(op, func(l leaves.Leaf) {
			if isSeen[l] {
				return
			}
			isSeen[l] = true
			t.distinct[l.Field]++
			if t.distinct[l.Field] == selectorValuesMax+1 {
				t.varied = append(t.varied, l.Field)
			}
		}))
	}
	slices.SortFunc(t.varied, func(a, b leaves.Field) int { return cmp.Or(t.distinct[b]-t.distinct[a], cmp.Compare(a.Path, b.Path)) })
	return t
}

// ends visits the leaves of a row, but only the last element of each slice. It returns their number.
func (t *table) ends(op int, visit func(leaves.Leaf)) (count int) {
	leaves.Backward(t.row(op), func(l leaves.Leaf) bool {
		count++
		visit(l)
		return false
	})
	return count
}

// classify adds the shape of each row to the given hashes, and fills the columns.
func (t *table) classify(shapes []uint64, spend func(leaves int)) {
	t.shapes = shapes
	for op := range shapes {
		shape := leaves.Leaf{Path: shapes[op], IsText: true}
		if t.row(op) != nil {
			shape.Text = reflect.TypeOf(t.row(op)).String()
		}
		shapes[op] = shape.Hash()
		spend(t.ends(op, func(l leaves.Leaf) {
			if !slices.Contains(t.varied, l.Field) {
				shapes[op] += l.Hash()
			}
		}))
	}

	for _, op := range t.sample {
		spend(t.ends(op, func(l leaves.Leaf) {
			c := column{shapes[op], l.Field}
			u := t.columns[c]
			t.columns[c] = usage{last: l, count: u.count + 1, isVaried: u.isVaried || u.count > 0 && u.last != l}
		}))
	}
}

// values visits the values that a row has in some fields, as leaves.Backward does. It returns the number of leaves that it has read.
func (t *table) values(op int, fields []leaves.Field, visit func(leaves.Leaf) bool) (count int) {
	leaves.Backward(t.row(op), func(l leaves.Leaf) bool {
		count++
		if !slices.Contains(fields, l.Field) || l.IsText && l.IsZero() {
			return true
		}

		u := t.columns[column{t.shapes[op], l.Field}]
		isUnused := !u.isVaried && (l.IsZero() || u.count > 1 && l == u.last)
		return isUnused || visit(l)
	})
	return count
}
