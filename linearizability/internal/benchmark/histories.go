package main

import (
	"bufio"
	"cmp"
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
	values       int    // how many different values there are; with 0, each value is written once
	versions     bool   // replies have versions
	appends      bool   // the keys hold texts, and 19 of 20 writes are appends
	queue        bool   // the clients enqueue and dequeue; a stale dequeue returns an element a second time
	effect       string // calls take effect "on arrival" or "on reply"; by default, at a random moment between the two
	conditional  bool   // each client reads, and then puts with the version that it has read; the file has the records of MIT's labs
	perKey       int    // operations after which the clients take a new key; 0 for a single key
	transactions string // "w" for transactions on registers, "append" for transactions on lists
	wrong        bool   // the history has one stale read
	seed         uint64
}

// call is an operation on a register, or a transaction.
type call struct {
	function           string
	key, value, expect int
	steps              []step
	outcome, result    string // empty until the call has taken effect
	number             int    // 1 for the first call
	index              int    // of its first event
	version            int    // that a conditional put expects, or a get has returned
	leaves             string // the result of a read directly after a write
	wasExecuted        bool   // although its outcome is unknown
	stale              string // if not empty, the result of this read
}

// step is a part of a transaction. A read has the value 0.
type step struct{ key, value int }

// cell is the content of a key. The value 0 means that it is empty.
type cell struct {
	value, version int
	list           []byte
}

// store executes each call between its invocation and its completion.
type store struct {
	workload
	random  *rand.Rand
	cells   map[int]*cell
	calls   int
	active  [10]step // the keys of transactions, each with its last value
	retired int
	queued  []int
	planter
}

// writeFile writes a history in Jepsen's format. It keeps little in memory, because the peak memory of a process
// also counts for the programs that it starts.
func (w workload) writeFile(path string, size int) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	out := bufio.NewWriter(file)
	w.write(out, size)
	return errors.Join(out.Flush(), file.Close())
}

func (w workload) write(out io.Writer, size int) {
	s := store{workload: w, random: rand.New(rand.NewPCG(w.seed, 1)), cells: map[int]*cell{}}
	if w.wrong && w.transactions == "" {
		s.planter.from = size/2 + w.perKey/10
	}
	for i := range s.active {
		s.active[i].key = i
	}
	open, processes := make([]*call, w.clients), make([]int, w.clients)
	last := make([]*call, w.clients)
	for index := 0; index < 2*size; {
		client := s.random.IntN(w.clients)
		event := func(kind string, c *call, value string) {
			process := client + processes[client]*w.clients
			if !w.conditional {
				fmt.Fprintf(out, eventFormat, index, 1000*(index+1), kind, process, c.function, value)
			} else if kind != "invoke" {
				s.writeRecord(out, c, process, index, value)
			}
			index++
		}
		switch c := open[client]; {
		case c == nil && s.calls < size:
			open[client] = s.choose()
			open[client].index = index
			if w.conditional {
				open[client].follow(last[client])
				last[client] = open[client]
			}
			s.called(open[client])
			event("invoke", open[client], s.given(open[client]))
			if w.effect == onArrival {
				s.serve(open[client])
			}
		case c == nil:
		case c.outcome == "" && w.effect != onReply:
			s.serve(c)
		default:
			if c.outcome == "" {
				s.serve(c)
			}
			s.returned(c)
			event(c.outcome, c, cmp.Or(c.stale, c.result))
			if open[client] = nil; c.outcome == "info" {
				processes[client]++
			}
		}
	}
	if w.wrong && w.transactions != "" {
		s.staleTransaction(out, 2*size)
	}
}

const onArrival, onReply = "on arrival", "on reply"

// serve gives a call its outcome.
func (s *store) serve(c *call) {
	isUnknown := s.random.IntN(100) < s.unknown && c.stale == "" && !s.writesRare(c)
	if !isUnknown || s.random.IntN(2) == 0 {
		s.execute(c)
	}
	if isUnknown {
		c.wasExecuted = c.outcome != ""
		c.outcome = "info"
		c.result = s.given(c)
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
	c := &call{function: []string{"read", "write"}[s.random.IntN(2)], value: s.calls, number: s.calls}
	if s.perKey > 0 {
		c.key = (s.calls - 1) / s.perKey
	}
	if s.values > 0 {
		c.value = 1 + s.random.IntN(s.values)
	}
	if s.appends {
		c.function = map[string]string{"read": "get", "write": "append"}[c.function]
	}
	if s.queue {
		c.function = map[string]string{"read": "dequeue", "write": "enqueue"}[c.function]
	}
	if c.function == "append" && s.random.IntN(20) == 0 {
		c.function = "put"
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
	if s.appends {
		return s.text(c, "nil")
	}
	text := number(got)
	switch c.function {
	case "write", "enqueue":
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

// text returns the value of an event on a text, and its key.
func (s *store) text(c *call, got string) string {
	if c.function != "get" {
		got = fmt.Sprintf(`"%d "`, c.value)
	}
	return fmt.Sprintf(`%s, :key "%d"`, got, c.key)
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
	if s.queue {
		s.executeOnQueue(c)
		return
	}
	held := s.cell(c.key)
	if s.appends {
		s.executeOnText(c, held)
		return
	}
	if s.conditional {
		executeConditional(c, held)
		return
	}
	switch {
	case c.function == "cas" && held.value != c.expect:
		c.outcome, c.result = "fail", s.given(c)
		return
	case c.function != "read":
		held.value, held.version = c.value, held.version+1
	}
	c.result = s.wrap(c, held.value, held.version)
	c.leaves = s.wrap(&call{function: "read", key: c.key}, held.value, held.version)
}

func (s *store) executeOnQueue(c *call) {
	switch {
	case c.function == "enqueue":
		s.queued = append(s.queued, c.value)
		c.result = number(c.value)
		c.leaves = c.result
	case len(s.queued) == 0:
		c.result = "nil"
	default:
		c.result = number(s.queued[0])
		s.queued = s.queued[1:]
	}
}

func (s *store) executeOnText(c *call, held *cell) {
	if c.function == "put" {
		held.list = nil
	}
	if c.function != "get" {
		held.list = fmt.Appendf(held.list, "%d ", c.value)
	}
	got := strconv.Quote(string(held.list))
	c.result, c.leaves = s.text(c, got), s.text(&call{function: "get", key: c.key}, got)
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
