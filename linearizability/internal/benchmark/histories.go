package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
)

// workload describes the clients of a correct store.
type workload struct {
	clients      int
	unknown      int    // how many of 100 operations have an unknown outcome; half of them take effect
	cas          bool   // a third of the operations are cas, which expect the value that the key had at their call
	versions     bool   // replies have versions, and there are only five values; otherwise each value is written once
	perKey       int    // operations after which the clients take a new key; 0 for a single key
	transactions string // "w" for transactions on registers, "append" for transactions on lists
	wrong        bool   // the history ends with a stale read
}

// call is an operation on a register, or a transaction.
type call struct {
	function           string
	key, value, expect int
	steps              []step
	outcome, result    string // empty until the call has taken effect
}

// step is a part of a transaction. A read has the value 0.
type step struct{ key, value int }

// cell is the content of a key. The value 0 means that it is empty.
type cell struct {
	value, version int
	list           []byte
}

// store executes each call at a random moment between its invocation and its completion.
type store struct {
	workload
	random  *rand.Rand
	cells   map[int]*cell
	calls   int
	active  [10]step // the keys of transactions, each with its last value
	retired int
}

// writeFile writes a history in Jepsen's format, and returns its size. It keeps little in memory, because the peak memory of a process
// also counts for the programs that it starts.
func (w workload) writeFile(path string, size int) (int64, error) {
	file, err := os.Create(path)
	if err != nil {
		return 0, err
	}
	out := bufio.NewWriter(file)
	w.write(out, size)
	err = out.Flush()
	bytes, seekErr := file.Seek(0, io.SeekCurrent)
	return bytes, errors.Join(err, seekErr, file.Close())
}

func (w workload) write(out io.Writer, size int) {
	s := store{workload: w, random: rand.New(rand.NewPCG(1, 1)), cells: map[int]*cell{}}
	for i := range s.active {
		s.active[i].key = i
	}
	open, processes := make([]*call, w.clients), make([]int, w.clients)
	for index := 0; index < 2*size; {
		client := s.random.IntN(w.clients)
		event := func(kind string, c *call, value string) {
			fmt.Fprintf(out, eventFormat, index, 1000*(index+1), kind, client+processes[client]*w.clients, c.function, value)
			index++
		}
		switch c := open[client]; {
		case c == nil && s.calls < size:
			open[client] = s.choose()
			event("invoke", open[client], s.given(open[client]))
		case c == nil:
		case c.outcome == "" && s.random.IntN(100) < w.unknown:
			if s.random.IntN(2) == 0 {
				s.execute(c)
			}
			c.outcome, c.result = "info", s.given(c)
		case c.outcome == "":
			s.execute(c)
		default:
			event(c.outcome, c, c.result)
			if open[client] = nil; c.outcome == "info" {
				processes[client]++
			}
		}
	}
	if w.wrong {
		s.staleRead(out, 2*size)
	}
}

// staleRead writes two more writes, and then a read that returns the first of them.
func (s *store) staleRead(out io.Writer, index int) {
	key := 0
	if s.perKey > 0 || s.transactions != "" {
		key = s.calls + len(s.active) // a new one
	}
	var all [3]*call
	for i, value := range []int{s.calls + 1, 0, s.calls + 2} {
		c := &call{function: "write", key: key, value: value}
		if s.transactions != "" {
			c = &call{function: "txn", steps: []step{{key, value}}}
		} else if value == 0 {
			c.function = "read"
		}
		s.execute(c)
		all[i] = c
	}
	for _, c := range []*call{all[0], all[2], all[1]} {
		for _, event := range [][2]string{{"invoke", s.given(c)}, {"ok", c.result}} {
			fmt.Fprintf(out, eventFormat, index, 1000*(index+1), event[0], 1<<30, c.function, event[1])
			index++
		}
	}
}

const eventFormat = "{:index %d, :time %d, :type :%s, :process %d, :f :%s, :value %s}\n"

func (s *store) cell(key int) *cell {
	if s.cells[key] == nil {
		s.cells[key] = &cell{}
		delete(s.cells, key-1000) // no call is open for so long
	}
	return s.cells[key]
}

// choose returns the next call. A transaction has one to four steps on ten keys, and a key is replaced after 32 writes, as in Elle.
func (s *store) choose() *call {
	s.calls++
	if s.transactions != "" {
		c := &call{function: "txn"}
		for range 1 + s.random.IntN(4) {
			active := &s.active[s.random.IntN(len(s.active))]
			if s.random.IntN(2) == 0 {
				c.steps = append(c.steps, step{key: active.key})
				continue
			}
			active.value++
			if c.steps = append(c.steps, *active); active.value == 32 {
				*active = step{key: len(s.active) + s.retired}
				s.retired++
			}
		}
		return c
	}
	c := &call{function: []string{"read", "write"}[s.random.IntN(2)], value: s.calls}
	if s.perKey > 0 {
		c.key = (s.calls - 1) / s.perKey
	}
	if s.versions {
		c.value = 1 + s.random.IntN(5)
	}
	if c.expect = s.cell(c.key).value; s.cas && c.expect != 0 && s.random.IntN(3) == 0 {
		c.function = "cas"
	}
	return c
}

// given returns the value of the invocation.
func (s *store) given(c *call) string {
	if c.function == "txn" {
		return s.steps(c, func(step) string { return "nil" })
	}
	return s.wrap(c, 0, 0)
}

// steps returns the text of a transaction. The function `run` gets each step, and returns the result if it is a read.
func (s *store) steps(c *call, run func(step) string) string {
	var parts []string
	for _, st := range c.steps {
		if result := run(st); st.value == 0 {
			parts = append(parts, fmt.Sprintf("[:r %d %s]", st.key, result))
		} else {
			parts = append(parts, fmt.Sprintf("[:%s %d %d]", s.transactions, st.key, st.value))
		}
	}
	return "[" + strings.Join(parts, " ") + "]"
}

// wrap returns the value of an event on a register, with its version and its key if the workload has them.
func (s *store) wrap(c *call, got, version int) string {
	text := number(got)
	switch c.function {
	case "write":
		text = number(c.value)
	case "cas":
		text = fmt.Sprintf("[%d %d]", c.expect, c.value)
	}
	if s.versions {
		text = fmt.Sprintf("[%s %s]", number(version), text)
	}
	if s.perKey > 0 || s.versions {
		text = fmt.Sprintf("[%d %s]", c.key, text)
	}
	return text
}

func number(n int) string {
	if n == 0 {
		return "nil"
	}
	return strconv.Itoa(n)
}

func (s *store) execute(c *call) {
	c.outcome = "ok"
	if c.function == "txn" {
		c.result = s.steps(c, s.run)
		return
	}
	held := s.cell(c.key)
	switch {
	case c.function == "cas" && held.value != c.expect:
		c.outcome, c.result = "fail", s.given(c)
		return
	case c.function != "read":
		held.value, held.version = c.value, held.version+1
	}
	c.result = s.wrap(c, held.value, held.version)
}

func (s *store) run(st step) string {
	held := s.cell(st.key)
	switch {
	case st.value != 0:
		held.value, held.list = st.value, fmt.Appendf(held.list, " %d", st.value)
		return ""
	case s.transactions == "append" && held.value != 0:
		return "[" + string(held.list[1:]) + "]"
	}
	return number(held.value)
}
