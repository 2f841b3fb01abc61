package transactions

import (
	"slices"

	"github.com/crillab/gophersat/solver"
)

// pairs are pairs of free versions of one key. Each pair is a variable of the SAT solver. Pairs that no clauses connect belong to
// different problems, and a long history has many small ones.
type pairs struct {
	variables map[[2]int32]*variable // by the two versions, the lower one first
	of        map[int32][]*variable  // by version
	changed   []*problem             // the problems with new clauses
	bytes     int64                  // an estimate of the memory
}

// variable is the order of two versions.
type variable struct {
	order   [2]int32 // the order that is tried now
	problem *problem
	number  int // for the solver
}

// problem is a set of clauses that share variables.
type problem struct {
	variables []*variable
	clauses   []clause
	changed   bool
}

// clause excludes all orders in which the first version of each pair comes before the second one.
type clause struct {
	pairs [][2]int32
	cycle []link // the cycle that such an order has; nil if the pairs themselves form a circle
}

func unordered(pair [2]int32) [2]int32 { return [2]int32{min(pair[0], pair[1]), max(pair[0], pair[1])} }

// forbid adds a clause with at least one pair.
func (p *pairs) forbid(c clause) {
	p.bytes += int64(clauseBytes + pairBytes*len(c.pairs) + linkBytes*len(c.cycle))

	var joint *problem
	for _, pair := range c.pairs {
		x := p.variables[unordered(pair)]
		if x == nil {
			x = &variable{order: pair}
			x.problem = &problem{variables: []*variable{x}}
			p.variables[unordered(pair)] = x
			p.of[pair[0]] = append(p.of[pair[0]], x)
			p.of[pair[1]] = append(p.of[pair[1]], x)
		}
		joint = join(joint, x.problem)
	}

	joint.clauses = append(joint.clauses, c)
	if !joint.changed {
		joint.changed = true
		p.changed = append(p.changed, joint)
	}
}

// forbidden reports whether one of the last clauses about these pairs has exactly these pairs. The search finds a cycle from each of its
// transactions.
func (p *pairs) forbidden(pairs [][2]int32) bool {
	x := p.variables[unordered(pairs[0])]
	return x != nil && slices.ContainsFunc(x.problem.clauses[max(0, len(x.problem.clauses)-16):], func(c clause) bool {
		return len(c.pairs) == len(pairs) && !slices.ContainsFunc(pairs, func(pair [2]int32) bool { return !slices.Contains(c.pairs, pair) })
	})
}

// join moves the smaller problem into the larger one, and returns the larger one.
func join(a, b *problem) *problem {
	if a == nil || a == b {
		return b
	}
	if len(a.variables) < len(b.variables) {
		a, b = b, a
	}

	for _, x := range b.variables {
		x.problem = a
	}
	a.variables = append(a.variables, b.variables...)
	a.clauses = append(a.clauses, b.clauses...)
	*b = problem{}
	return a
}

// solve chooses an order for the pairs of each changed problem, and returns a version of each pair that it has swapped. If every order of a
// problem is excluded, solve returns this problem.
func (p *pairs) solve(steps *int) (swapped []int32, unsolvable *problem) {
	for _, q := range p.changed {
		if !q.changed {
			continue // it has joined another problem
		}

		q.changed = false
		for i, x := range q.variables {
			x.number = i + 1
		}

		// A variable is false for the present order, because the solver prefers false and so changes as little as possible.
		clauses := make([][]int, len(q.clauses))
		for i, c := range q.clauses {
			for _, pair := range c.pairs {
				x := p.variables[unordered(pair)]
				*steps -= literalSteps
				literal := x.number
				if x.order != pair {
					literal = -literal
				}
				if !slices.Contains(clauses[i], literal) {
					clauses[i] = append(clauses[i], literal)
				}
			}
		}

		s := solver.New(solver.ParseSliceNb(clauses, len(q.variables)))
		if s.Solve() != solver.Sat {
			return swapped, q
		}
		for i, swap := range s.Model() {
			if x := q.variables[i]; swap {
				x.order[0], x.order[1] = x.order[1], x.order[0]
				swapped = append(swapped, x.order[0])
			}
		}
	}

	p.changed = p.changed[:0]
	return swapped, nil
}

// arrange changes the order of a group, whose first version is `first`, as little as needed to agree with the pairs. If pairs form
// circles, arrange forbids them and returns false.
func (p *pairs) arrange(order []int32, first int32) ([]int32, bool) {
	const open, done = 1, 2
	state := make([]uint8, len(order))
	sorted := make([]int32, 0, len(order))
	var path []int32
	var circles []clause

	var visit func(int32)
	visit = func(v int32) {
		path = append(path, v)
		state[v-first] = open

		for _, x := range p.of[v] {
			switch before := x.order[0]; {
			case before == v:
			case state[before-first] == open:
				var circle clause
				members := path[slices.Index(path, before):]
				for i, version := range members {
					circle.pairs = append(circle.pairs, [2]int32{members[(i+1)%len(members)], version})
				}
				circles = append(circles, circle)
			case state[before-first] == 0:
				visit(before)
			}
		}

		path = path[:len(path)-1]
		state[v-first] = done
		sorted = append(sorted, v)
	}

	for _, v := range order {
		if state[v-first] == 0 {
			visit(v)
		}
	}
	for _, circle := range circles {
		p.forbid(circle)
	}
	return sorted, circles == nil
}
