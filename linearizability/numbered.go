package linearizability

import (
	"slices"
	"sort"

	"github.com/anishathalye/porcupine"
)

// version is what the replies say about one version of a key.
type version struct {
	write  int32    // position among the operations; -1 for a gap, which a write of unknown outcome must fill
	holds  *content // nil if no reply shows the value
	latest int64    // the write cannot take effect later
}

// orderNumbered orders the writes of a key by their versions. The values need not be unique. The verdict is Undecided if the key has a
// delete, which resets the versions, or an acknowledged write without a version. The order ignores refused cas and reads without a
// version, so it may be wrong although another order is correct.
func orderNumbered(ops []porcupine.Operation, start *content) (Verdict, []placed) {
	var highest uint64
	for i := range ops {
		s := ops[i].Input.(*step)
		if s.kind == Delete || writes(s) && !s.unknown && revisionOf(s.op) == 0 {
			return Undecided, nil
		}
		if numbered(s) {
			highest = max(highest, revisionOf(s.op))
		}
	}
	if highest > uint64(len(ops)) {
		return Fail, nil
	}
	versions := slices.Repeat([]version{{write: -1, latest: never}}, int(highest)+2)
	versions[0].holds = start
	for i := range ops {
		s := ops[i].Input.(*step)
		if !numbered(s) {
			continue
		}
		n := revisionOf(s.op)
		v := &versions[n]
		if v.latest = min(v.latest, ops[i].Return); s.kind == Get {
			if !v.show(s.got) {
				return Fail, nil
			}
		} else if v.write >= 0 || !v.show(s.value) || s.kind == CAS && !versions[n-1].show(s.expect) {
			return Fail, nil
		} else {
			v.write = int32(i)
		}
	}
	for n := highest; n > 0; n-- {
		versions[n].latest = min(versions[n].latest, versions[n+1].latest)
	}
	for i := range ops {
		s := ops[i].Input.(*step)
		if !numbered(s) {
			continue
		}
		n := revisionOf(s.op)
		if s.kind == Get {
			n++ // the read must begin before the next write takes effect
		}
		if ops[i].Call > versions[n].latest {
			return Fail, nil
		}
	}
	if verdict := fillGaps(ops, versions[:highest+1]); verdict != Pass {
		return verdict, nil
	}
	line := make([]placed, highest)
	for n := range line {
		line[n] = placed{versions[n+1].write, versions[n+1].latest}
	}
	return Pass, line
}

// numbered reports whether the result of the operation belongs to one version. An absent key has the version 0.
func numbered(s *step) bool {
	return !s.unknown && !s.refused() && (revisionOf(s.op) > 0 || s.kind == Get && !s.got.present)
}

// show records the value of the version, and returns false if it has another one.
func (v *version) show(c *content) bool {
	if v.holds == nil {
		v.holds = c
	}
	return v.holds == c
}

// effect is what a write does. The field `expect` is nil for a put.
type effect struct{ expect, value *content }

// gaps assigns writes of unknown outcome to the versions that no acknowledged write has.
type gaps struct {
	ops      []porcupine.Operation
	versions []version
	numbers  []int                // the versions without a write
	unused   map[effect][]int32   // the writes, in the order of their calls
	offers   map[*content][]offer // by the expected value, in the order of the first calls
	surplus  map[*content]int     // how many writes of a value no gap is known to need
	tries    int                  // how many more assignments may be tried
}

type offer struct {
	value *content
	call  int64
}

// fillGaps sets the write of each version that has none. The verdict is Undecided if too many assignments have failed.
func fillGaps(ops []porcupine.Operation, versions []version) Verdict {
	g := gaps{ops: ops, versions: versions, unused: map[effect][]int32{}, offers: map[*content][]offer{}, surplus: map[*content]int{}, tries: 1<<16 + 4*len(ops)}
	writers := map[*content][]int32{}
	for i := range ops {
		if s := ops[i].Input.(*step); s.unknown {
			e := effect{s.expect, s.value}
			if g.unused[e] == nil {
				g.offers[s.expect] = append(g.offers[s.expect], offer{s.value, ops[i].Call})
			}
			g.unused[e], writers[s.value] = append(g.unused[e], int32(i)), append(writers[s.value], int32(i))
			g.surplus[s.value]++
		}
	}
	for n := len(versions) - 1; n > 0; n-- {
		if versions[n].write >= 0 {
			continue
		}
		g.numbers = append(g.numbers, n)
		if only := writers[versions[n].holds]; len(only) == 1 {
			if s := ops[only[0]].Input.(*step); s.kind == CAS && !versions[n-1].show(s.expect) {
				return Fail
			}
		}
	}
	slices.Reverse(g.numbers)
	for _, n := range g.numbers {
		if v := versions[n]; v.holds != nil {
			if len(writers[v.holds]) == 0 || ops[writers[v.holds][0]].Call > v.latest {
				return Fail
			}
			writers[v.holds] = writers[v.holds][1:]
			g.surplus[v.holds]--
		}
	}
	switch {
	case g.fill(0):
		return Pass
	case g.tries < 0:
		return Undecided
	}
	return Fail
}

// fill assigns writes to the gaps from the i-th on. It prefers a cas, because a put can fill more gaps later.
func (g *gaps) fill(i int) bool {
	if i == len(g.numbers) {
		return true
	}
	v, before := &g.versions[g.numbers[i]], g.versions[g.numbers[i]-1].holds
	if v.holds != nil {
		if e := (effect{before, v.holds}); g.ready(e, v) {
			return g.try(i, e)
		}
		return g.try(i, effect{nil, v.holds})
	}
	for _, expect := range []*content{before, nil} {
		offers := g.offers[expect]
		for _, o := range slices.Backward(offers[:sort.Search(len(offers), func(i int) bool { return offers[i].call > v.latest })]) {
			if g.surplus[o.value] == 0 {
				continue
			}
			g.surplus[o.value]--
			if v.holds = o.value; g.try(i, effect{expect, o.value}) {
				return true
			}
			g.surplus[o.value]++
			if v.holds = nil; g.tries < 0 {
				return false
			}
		}
	}
	return false
}

func (g *gaps) ready(e effect, v *version) bool {
	return len(g.unused[e]) > 0 && g.ops[g.unused[e][0]].Call <= v.latest
}

// try fills the i-th gap with the earliest unused write that has the effect, and then the remaining gaps.
func (g *gaps) try(i int, e effect) bool {
	v, unused := &g.versions[g.numbers[i]], g.unused[e]
	if g.tries--; g.tries < 0 || !g.ready(e, v) {
		return false
	}
	if v.write, g.unused[e] = unused[0], unused[1:]; g.fill(i + 1) {
		return true
	}
	g.unused[e] = unused
	return false
}
