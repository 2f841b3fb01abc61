package linearizability

import (
	"math"
	"slices"

	"github.com/anishathalye/porcupine"
)

// The times before and after all operations.
const (
	dawn  int64 = math.MinInt64
	never int64 = math.MaxInt64
)

// span is the time from the call of an operation to its return.
type span struct{ call, ret int64 }

func spanOf(op *porcupine.Operation) span {
	if op.Input.(*step).unknown {
		return span{op.Call, never}
	}
	return span{op.Call, op.Return}
}

// tenure describes the time in which the key holds one value. A value that is written only once has a single tenure.
type tenure struct {
	write    int32 // position of the write among the operations, or -1
	next     int32 // the value of the cas that certainly replaced this value, or 0
	certain  bool  // the key certainly held the value
	earliest int64 // the tenure cannot begin earlier
	latest   int64 // the tenure cannot begin later
	lastRead int64 // the tenure cannot end earlier
}

// chain is a put and the cas that certainly built on it, or a delete. No other write can take effect inside a chain.
//
// If `latest` is before `settled`, the chain occupies the key between these times: it is a forward zone in the terms of Golab, Li and
// Shah, "Analyzing consistency properties for fun and profit" (2011). Otherwise it fits into any instant between them.
type chain struct {
	write    int32 // position of the put or the delete among the operations
	value    int32 // the value of the put; 0 for a delete
	earliest int64 // the chain cannot begin earlier
	latest   int64 // the chain cannot begin later
	settled  int64 // no other write can follow the chain earlier
	// optional marks a put of unknown outcome whose value no operation saw. Its `latest` is the call of the last cas that expected the
	// value and was refused. From then on, all such puts are alike.
	optional bool
	slot     int32 // position among the open chains of a sweep
}

// chains contains the operations on a key whose values are unique, grouped by what must be adjacent in every order.
type chains struct {
	ops      []porcupine.Operation
	tenures  []tenure          // by content.id
	refusals map[int32][]span  // the refused cas that expected a value
	spare    map[int32][]int32 // the values of cas of unknown outcome that expected a value, if no operation saw them
	all      []chain
	absent   []span  // the reads that found nothing
	deletes  []int32 // positions of the deletes of unknown outcome, in the order of their calls
}

// newChains groups the operations. The verdict is Undecided if a value is written twice, and Fail if the values alone contradict
// each other. Pass means that a sweep must decide.
func newChains(ops []porcupine.Operation, values int) (*chains, Verdict) {
	c := &chains{ops: ops, tenures: make([]tenure, values), refusals: map[int32][]span{}, spare: map[int32][]int32{}}
	for i := range c.tenures {
		c.tenures[i] = tenure{write: -1, latest: never, lastRead: dawn}
	}
	for i := range ops {
		s, during := ops[i].Input.(*step), spanOf(&ops[i])
		switch {
		case s.kind == Get && !s.got.present:
			c.absent = append(c.absent, during)
		case s.kind == Get:
			t := &c.tenures[s.got.id]
			t.certain, t.latest, t.lastRead = true, min(t.latest, during.ret), max(t.lastRead, during.call)
		case s.kind == Delete && s.unknown:
			c.deletes = append(c.deletes, int32(i))
		case s.kind == Delete:
			c.all = append(c.all, chain{write: int32(i), earliest: during.call, latest: during.ret, settled: during.call})
		case s.refused():
			c.refusals[s.expect.id] = append(c.refusals[s.expect.id], during)
		case c.tenures[s.value.id].write >= 0:
			return nil, Undecided
		default:
			t := &c.tenures[s.value.id]
			t.write, t.certain, t.earliest, t.latest = int32(i), t.certain || !s.unknown, during.call, min(t.latest, during.ret)
		}
	}
	if !c.link() || !c.collect() {
		return nil, Fail
	}
	return c, Pass
}

// link connects each value that the key certainly held to the value that its cas replaced. It returns false if such a value has
// no write, or if two cas replaced the same value.
func (c *chains) link() bool {
	for first := range c.tenures {
		for v := int32(first); c.tenures[v].certain; {
			if c.tenures[v].write < 0 {
				return false
			}
			s := c.ops[c.tenures[v].write].Input.(*step)
			if s.kind != CAS || c.tenures[s.expect.id].next == v {
				break
			}
			old := &c.tenures[s.expect.id]
			if old.next != 0 {
				return false
			}
			old.certain, old.next, v = true, v, s.expect.id
		}
	}
	return true
}

// collect makes a chain of each put. It returns false if a value belongs to no chain, because some cas form a circle, or if a
// value was seen before its chain can have begun.
func (c *chains) collect() bool {
	var members []int32
	loose := 0
	for v, t := range c.tenures {
		if t.certain {
			loose++
		}
		if t.write < 0 {
			continue
		}
		s := c.ops[t.write].Input.(*step)
		ch := chain{write: t.write, value: int32(v), earliest: t.earliest, latest: t.earliest, settled: t.earliest, optional: !t.certain}
		switch {
		case s.kind == CAS && !t.certain:
			c.spare[s.expect.id] = append(c.spare[s.expect.id], int32(v))
			continue
		case s.kind == CAS:
			continue
		case ch.optional:
			for _, refusal := range c.refusals[ch.value] {
				ch.latest = max(ch.latest, refusal.call)
			}
		default:
			members = members[:0]
			for m := ch.value; m != 0; m = c.tenures[m].next {
				t := &c.tenures[m]
				t.earliest = max(t.earliest, ch.settled)
				ch.settled = max(t.earliest, t.lastRead)
				members = append(members, m)
			}
			ch.latest = never
			for _, member := range slices.Backward(members) {
				t := &c.tenures[member]
				t.latest = min(t.latest, ch.latest)
				ch.latest = t.latest
			}
			if loose -= len(members); ch.latest < ch.earliest {
				return false
			}
		}
		c.all = append(c.all, ch)
	}
	return loose == 0
}

// expiry returns the time at which a value must be gone if its tenure begins at `begin`: each cas that expected the value and was
// called later must find another value before it returns.
func (c *chains) expiry(value int32, begin int64) int64 {
	end := never
	for _, refusal := range c.refusals[value] {
		if refusal.call > begin {
			end = min(end, refusal.ret)
		}
	}
	return end
}

// run begins a chain at the given time and lets each cas take effect as late as possible, because a later tenure contradicts fewer
// refusals. It returns the time at which another write must follow, and false if the chain cannot begin at this time. If place is
// not nil, it receives each write and its time.
func (c *chains) run(ch *chain, at int64, place func(placed)) (int64, bool) {
	for v := ch.value; ; {
		t := &c.tenures[v]
		if at < t.earliest {
			return 0, false
		}
		if place != nil {
			place(placed{t.write, at})
		}
		if at = c.expiry(v, at); t.next == 0 {
			return c.prolong(v, at, place), at >= ch.settled
		}
		v = t.next
		at = min(at, c.tenures[v].latest)
	}
}

// prolong replaces a value that expires with the best sequence of spare cas, and returns the new time of expiry.
func (c *chains) prolong(value int32, expiry int64, place func(placed)) int64 {
	best, end := int32(0), expiry
	for _, v := range c.spare[value] {
		if end != never && c.tenures[v].earliest <= expiry {
			if e := c.prolong(v, c.expiry(v, expiry), nil); e > end {
				best, end = v, e
			}
		}
	}
	if place != nil && best != 0 {
		place(placed{c.tenures[best].write, expiry})
		c.prolong(best, c.expiry(best, expiry), place)
	}
	return end
}
