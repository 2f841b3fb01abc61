package main

import (
	"fmt"
	"io"
)

// rare is the value that a stale read returns if values repeat. No write of it has an unknown outcome, since that would explain the read.
const rare = 1

// planter makes one read of a register stale: it returns the result of a write, although another write began after this one had returned,
// and returned before the read.
type planter struct {
	from     int   // the number of the first call that takes part; 0 if there is nothing to plant
	old      *call // the write whose result the read returns
	openRare int   // the writes of the rare value that have not returned
	after    int   // the number of calls when the last write of the old value had returned
	isStale  bool
}

func (s *store) writesRare(c *call) bool {
	return s.wrong && s.values > 0 && c.writes() && c.value == rare
}

func (c *call) writes() bool {
	return c.function != "read" && c.function != "get" && c.function != "dequeue"
}

// called may change a call: no client writes the rare value from the old write until the stale read has returned.
func (s *store) called(c *call) {
	switch {
	case s.writesRare(c) && s.old != nil:
		c.value++
	case s.writesRare(c):
		s.openRare++
	case !c.writes() && s.isStale && s.from > 0 && c.key == s.old.key:
		c.stale, s.from = s.old.leaves, 0
	}
}

func (s *store) returned(c *call) {
	if s.writesRare(c) {
		s.openRare--
		s.after = s.calls
	}
	if c.stale != "" {
		s.old = nil
	}
	if s.from == 0 || c.number < s.from || !c.writes() || c.outcome != "ok" {
		return
	}

	if s.old != nil && c.key > s.old.key { // the clients have left the key too soon
		s.old, s.isStale = nil, false
	}
	switch {
	case s.old == nil && (s.values == 0 || c.value == rare):
		s.old, s.after = c, s.calls
	case s.old != nil && s.openRare == 0 && c.number > s.after && c.key == s.old.key:
		s.isStale = true
	}
}

// staleTransaction writes two more writes of a new key, and then a read that returns the first of them.
func (s *store) staleTransaction(out io.Writer, index int) {
	key := s.calls + len(s.active)
	var all [3]*call
	for i, value := range []int{s.calls + 1, 0, s.calls + 2} {
		all[i] = &call{function: "txn", steps: []step{{key, value}}}
		s.execute(all[i])
	}
	for _, c := range []*call{all[0], all[2], all[1]} {
		for _, event := range [][2]string{{"invoke", s.given(c)}, {"ok", c.result}} {
			fmt.Fprintf(out, eventFormat, index, 1000*(index+1), event[0], 1<<30, c.function, event[1])
			index++
		}
	}
}
