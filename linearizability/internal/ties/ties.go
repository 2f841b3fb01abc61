// Package ties keeps the order of each client's calls if a coarse clock hides it.
//
// A client calls after its last reply, also if both have the same time. Such a time is a tie. The events of other clients at this time
// overlap all of the client's, so one order of the events can express the ties of one client exactly, but not those of two.
package ties

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"raftlab/internal/sorted"
)

// Call is an operation of a client.
type Call struct {
	From, To  time.Duration // To is zero if it never returned
	Client    int           // negative if the history does not name it
	Line      int32
	IsUnknown bool // its outcome
}

func (c Call) end() time.Duration { return max(c.From, c.To) }

// ties is what the clients' own order adds to the times. The call with the index i has the events 2i and 2i+1.
type ties struct {
	calls   []Call
	ranks   map[int]int // of the events at a tie of their client; they grow with its order
	clients map[time.Duration][]int
}

// Orders returns functions that give the calls distinct times, with which clients keep their own order. There are none without a tie.
//
// The first one has the order of all clients. It also orders different clients at a common tie, so only its PASS is certain.
// If there are such clients, each further one has the order of some clients without a common tie, so its FAIL is certain.
func Orders(calls []Call) (orders []func() []Call) {
	byClient := map[int][]int{}
	for i, c := range calls {
		if c.Client >= 0 {
			byClient[c.Client] = append(byClient[c.Client], i)
		}
	}

	found := ties{calls: calls, ranks: map[int]int{}, clients: map[time.Duration][]int{}}
	for client, indexes := range sorted.All(byClient) {
		found.add(client, indexes)
	}

	groups, count := found.groups()
	if count > 0 {
		orders = append(orders, func() []Call { return found.separate(func(int) bool { return true }) })
	}
	for group := 0; count > 1 && group < count; group++ {
		orders = append(orders, func() []Call { return found.separate(func(client int) bool { return groups[client] == group }) })
	}
	return orders
}

// add adds the ties of a client, unless two of its calls overlap: then several threads have shared its name.
func (t ties) add(client int, own []int) {
	byTimes := func(a, b int) int {
		return cmp.Or(cmp.Compare(t.calls[a].From, t.calls[b].From), cmp.Compare(t.calls[a].end(), t.calls[b].end()))
	}

	// Users of porcupine move the return of a call of unknown outcome to the end of the history. Such a call is not in the client's order.
	var lastCall time.Duration
	for _, i := range own {
		lastCall = max(lastCall, t.calls[i].From)
	}
	own = slices.DeleteFunc(own, func(i int) bool {
		c := t.calls[i]
		return c.IsUnknown && c.From < lastCall && lastCall < c.To
	})

	// Only the lines can order calls that begin and end at one time, and only if they agree with the times elsewhere.
	slices.SortStableFunc(own, func(a, b int) int { return cmp.Compare(t.calls[a].Line, t.calls[b].Line) })
	linesCount := slices.IsSortedFunc(own, byTimes)
	slices.SortStableFunc(own, byTimes)

	isTie := map[time.Duration]bool{}
	for n := 1; n < len(own); n++ {
		from := t.calls[own[n]].From
		switch end := t.calls[own[n-1]].end(); {
		case from < end:
			return
		case from == end:
			isTie[from] = true
		}
	}
	for _, at := range slices.Sorted(maps.Keys(isTie)) {
		t.clients[at] = append(t.clients[at], client)
	}

	rank := 0
	for n, i := range own {
		if n == 0 || linesCount || byTimes(own[n-1], i) != 0 {
			rank = len(t.ranks)
		}
		if isTie[t.calls[i].From] {
			t.ranks[2*i] = 2 * rank
		}
		if isTie[t.calls[i].To] {
			t.ranks[2*i+1] = 2*rank + 1
		}
	}
}

// groups divides the clients into few groups, in which no two have a common tie.
func (t ties) groups() (groups map[int]int, count int) {
	timesOf := map[int][]time.Duration{}
	for at, clients := range sorted.All(t.clients) {
		for _, client := range clients {
			timesOf[client] = append(timesOf[client], at)
		}
	}

	groups = map[int]int{}
	for client, times := range sorted.All(timesOf) {
		isTaken := make([]bool, count+1)
		for _, at := range times {
			for _, other := range t.clients[at] {
				group, hasOne := groups[other]
				isTaken[group] = isTaken[group] || hasOne
			}
		}
		groups[client] = slices.Index(isTaken, false)
		count = max(count, groups[client]+1)
	}
	return groups, count
}

// separate moves events apart, by nanoseconds, so that some clients keep their order. At a tie, their events follow the other calls and
// precede the other returns.
func (t ties) separate(keeps func(client int) bool) []Call {
	type event struct {
		at   *time.Duration
		rank int
	}
	calls := slices.Clone(t.calls)
	events := make([]event, 0, 2*len(calls))
	for i := range calls {
		for side, e := range []event{{&calls[i].From, math.MinInt}, {&calls[i].To, math.MaxInt}} {
			rank, isTied := t.ranks[2*i+side]
			if isTied && keeps(calls[i].Client) {
				e.rank = rank
			}
			if *e.at != 0 {
				events = append(events, e)
			}
		}
	}
	slices.SortStableFunc(events, func(a, b event) int { return cmp.Or(cmp.Compare(*a.at, *b.at), cmp.Compare(a.rank, b.rank)) })

	var now time.Duration
	for _, e := range events {
		now = max(now+1, *e.at)
		*e.at = now
	}
	return calls
}
