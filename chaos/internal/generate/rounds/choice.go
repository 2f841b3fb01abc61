package rounds

import (
	"iter"
	"math/bits"
	"math/rand/v2"
	"slices"
	"strings"

	"raftlab/internal/sets"
)

// choice has a value for each dimension, or nil.
type choice []*Value

func (c choice) equals(other choice) bool { return slices.Equal(c, other) }

// tuple has one to three values, in the order of their dimensions.
type tuple [3]*Value

func (t tuple) values() []*Value { return sets.Filter(t[:], func(v *Value) bool { return v != nil }) }

func (t tuple) String() string {
	var names []string
	for _, v := range t.values() {
		names = append(names, v.Name)
	}
	return strings.Join(names, " + ")
}

// tuples returns all of one size that a round with this choice covers.
func (c choice) tuples(size int) iter.Seq[tuple] {
	present := sets.Filter(c, func(v *Value) bool { return v != nil && !v.absent })

	return func(yield func(tuple) bool) {
		var extend func(t tuple, length int, rest []*Value) bool
		extend = func(t tuple, length int, rest []*Value) bool {
			if length == size {
				return yield(t)
			}
			for n, v := range rest {
				t[length] = v
				isRival := length > 0 && v.dimension == t[length-1].dimension
				if !isRival && !extend(t, length+1, rest[n+1:]) {
					return false
				}
			}
			return true
		}
		extend(tuple{}, 0, present)
	}
}

// valueSet has, for each dimension, one bit for each of its values.
type valueSet [ofEnd + 1]uint16

func (s *valueSet) add(v *Value) { s[v.dimension] |= 1 << v.position }

func (s *valueSet) remove(v *Value) { s[v.dimension] &^= 1 << v.position }

func (s *valueSet) has(v *Value) bool { return s[v.dimension]&(1<<v.position) != 0 }

// first returns the plainest value of a dimension that has one.
func (s *valueSet) first(dimension int) *Value {
	return Dimensions[dimension].Values[bits.TrailingZeros16(s[dimension])]
}

// space has the values that a round can still have.
type space struct {
	values valueSet
	beside map[*Value]valueSet // the values that can be in one round with each
}

// newSpace leaves no round that adds a removed node again, unless the store `rejoins`.
func newSpace(fits func(*Value) bool, rejoins bool) space {
	allows := func(a, b *Value) bool {
		bringsBack := a.vote == isRemoved && (b.vote == gainsVote || b.vote == needsVote)
		areRivals := a != b && a.dimension == b.dimension
		return !areRivals && a.allows(b) && (rejoins || !bringsBack)
	}

	s := space{beside: map[*Value]valueSet{}}
	for _, v := range named {
		if fits(v) {
			s.values.add(v)
		}

		var beside valueSet
		for _, other := range named {
			if allows(v, other) && allows(other, v) {
				beside.add(other)
			}
		}
		s.beside[v] = beside
	}
	return s
}

func (s space) of(dimension int) []*Value {
	return sets.Filter(Dimensions[dimension].Values, s.values.has)
}

func (s space) all() (all choice) {
	for d := range Dimensions {
		all = append(all, s.of(d)...)
	}
	return all
}

// with returns the values that a round can have beside some, or false if it can have none of a dimension.
func (s space) with(some ...*Value) (_ space, possible bool) {
	before := s.values
	for _, v := range some {
		for d, allowed := range s.beside[v] {
			s.values[d] &= allowed
		}
	}

	possible = !slices.Contains(s.values[:], 0)
	for d, left := range s.values {
		isForced := left != before[d] && bits.OnesCount16(left) == 1
		if possible && isForced {
			s, possible = s.with(s.values.first(d))
		}
	}
	return s, possible
}

// plainest returns the whole choice that has some values, and else the first that are possible. It is nil if there is none.
func (s space) plainest(some ...*Value) choice {
	s, possible := s.with(some...)
	if !possible {
		return nil
	}
	return s.extend(make(choice, 0, len(Dimensions)))
}

func (s space) extend(begun choice) choice {
	dimension := len(begun)
	if dimension == len(Dimensions) {
		return begun
	}

	for s.values[dimension] != 0 {
		v := s.values.first(dimension)
		rest, possible := s.with(v)
		s.values.remove(v)
		if !possible {
			continue
		}
		if whole := rest.extend(append(begun, v)); whole != nil {
			return whole
		}
	}
	return nil
}

// free are the dimensions whose values undo no other value.
var free = []int{ofCluster, ofSize, ofEnd, ofMessages, ofBlow}

// unusual counts the values that are neither plain nor free.
func (c choice) unusual() (count int) {
	for d, v := range c {
		if v != Dimensions[d].Values[0] && !slices.Contains(free, d) {
			count++
		}
	}
	return count
}

// unusualMax keeps a round short. In a longer one, later steps repair what earlier ones have broken.
const unusualMax = 3

// around returns a whole choice with some values, which must be possible together. It draws a few more by their weights.
func (s space) around(random *rand.Rand, some []*Value) choice {
	whole := s.plainest(some...)
	limit := max(unusualMax, whole.unusual())

	others := sets.Except(random.Perm(len(s.values)), free)
	for _, d := range slices.Concat(others, free) {
		rest, _ := s.with(some...)
		more := append(slices.Clone(some), draw(random, rest.of(d)))
		if next := s.plainest(more...); next != nil && next.unusual() <= limit {
			some = more
			whole = next
		}
	}
	return whole
}

func draw(random *rand.Rand, values []*Value) (drawn *Value) {
	total := 0
	for _, v := range values {
		total += v.weight
		if random.IntN(total) < v.weight {
			drawn = v
		}
	}
	return drawn
}
