package linearizability

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftlab/linearizability/jepsen"
)

// FromJepsen converts a history of another tool. It supports the functions of registers (read, write, cas, delete; also get, put),
// mutexes (acquire, release), counters (add, increment, decrement, read), sets (add, read), lists (append, read), queues (enqueue,
// dequeue, drain), banks (transfer, read) and unique ids (generate), also with the tuples of jepsen.independent.
//
// If an acquire has a lease in milliseconds, as in an export of raftlab, it keeps the kind "acquire". Otherwise a mutex becomes a
// register with the initial value "free".
func FromJepsen(recorded jepsen.History) (History, error) {
	calls := make([]call, len(recorded.Calls))
	for i := range calls {
		c := &recorded.Calls[i]
		calls[i] = call{Call: c, given: c.Value()}
		if c.Done != nil {
			calls[i].result = c.Done.Value()
		}
	}
	f, err := newForeign(calls)
	if err != nil {
		return History{}, fmt.Errorf("%w: %w", ErrHistory, err)
	}
	f.untimed = !slices.ContainsFunc(recorded.Events, func(e jepsen.Event) bool { return e.Time != 0 })
	h := History{Torn: recorded.Torn, Faults: faults(recorded.Events)}
	for i := range calls {
		c := &calls[i]
		ops, err := f.operations(c)
		if err != nil {
			return History{}, fmt.Errorf("%w: line %d: %w", ErrHistory, c.Line, err)
		}
		for _, op := range ops {
			op.ID = int64(len(h.Operations) + 1)
			op.Process = f.process(c.Process, &op)
			op.Client = op.Process
			h.Operations = append(h.Operations, op)
		}
	}
	if f.mutex {
		h.Operations = append(h.Operations, initially("free", h.Operations)...)
	}
	return h, nil
}

// call is a call with the values of its two events.
type call struct {
	*jepsen.Call
	given, result any
}

// foreign describes what all calls of a history have in common, because a single call does not show it.
type foreign struct {
	tuples    bool // the values are tuples [key value] of jepsen.independent
	versioned bool // the values of a register are pairs [version value], as in Jepsen's test of etcd
	registers bool // a read returns the value of a register, not the elements of a set or list
	banks     bool // a read that returns a list returns balances, which are numbers
	mutex     bool // the locks are mutexes, without the leases and fencing tokens of raftlab
	lines     bool // each call has a line of its own
	untimed   bool

	processes map[string]process
	used      int // number of process ids given to operations so far
}

type process struct {
	id   int
	idle time.Duration // time from which the process can make its next call
}

// process returns the process id for an operation. After an unknown outcome, and if calls of one process overlap because the
// file has no processes, the operation gets a new id.
func (f *foreign) process(name string, op *Operation) int {
	p, known := f.processes[name]
	if !known || p.idle > op.Call {
		p.id = f.used
		f.used++
	}
	if p.idle = op.Return; isUnknown(*op) {
		p.idle = math.MaxInt64
	}
	f.processes[name] = p
	return p.id
}

func newForeign(calls []call) (*foreign, error) {
	f := &foreign{tuples: true, versioned: true, mutex: true, lines: true, processes: map[string]process{}}
	keyless, leases := true, false
	for i := range calls {
		c := &calls[i]
		f.tuples = f.tuples && tuple(c)
		keyless = keyless && unversioned(c.given)
		f.lines = f.lines && (i == 0 || c.Line != calls[i-1].Line)
		f.registers = f.registers || slices.Contains([]string{"write", "cas", "put"}, c.F)
		f.banks = f.banks || c.F == "transfer"
		f.mutex = f.mutex && (c.F == "acquire" || c.F == "release")
	}
	f.tuples = f.tuples && !keyless // otherwise each pair is [nil value]
	f.versioned = f.registers
	for i := range calls {
		value := f.value(calls[i].given)
		f.versioned = f.versioned && unversioned(value)
		_, err := strconv.Atoi(jepsen.Text(value))
		leases = leases || calls[i].F == "acquire" && err == nil
	}
	f.mutex = f.mutex && !leases
	return f, f.shapes(calls)
}

// shapes looks at the results of the reads. Without any write, they show whether the object is a register. In the history of
// registers, a read that returns a collection belongs to another test with the same functions.
func (f *foreign) shapes(calls []call) error {
	only := !slices.ContainsFunc(calls, func(c call) bool { return c.F != "read" })
	var read *call // the first read that returned a collection
	for i := range calls {
		c := &calls[i]
		given := f.value(c.given)
		switch {
		case f.versioned:
		case c.F == "read" && c.Outcome() == jepsen.OK && read == nil && collection(f.value(c.result)):
			read = c
		case c.F == "write" && collection(given):
			return nil
		}
	}
	if f.registers && read != nil {
		return fmt.Errorf("line %d: a :read returns a collection, but each :write writes a single value; no model has such functions", read.Done.Line)
	}
	f.registers = f.registers || only && read == nil
	return nil
}

func collection(value any) bool {
	switch value.(type) {
	case jepsen.List, jepsen.Set, jepsen.Map:
		return true
	}
	return false
}

// tuple reports whether the values of a call can be tuples [key value]. In the tuple of a cas, the value is itself a pair:
// [key [expected new]]. Some elements of a set or queue are pairs too, but a read then returns something else.
func tuple(c *call) bool {
	pair, _ := c.given.(jepsen.List)
	if len(pair) != 2 || c.Key != nil {
		return false
	}
	if _, nested := pair[1].(jepsen.List); c.F == "cas" && !nested {
		return false
	}
	if c.Outcome() != jepsen.OK || c.result == nil {
		return true
	}
	returned, _ := c.result.(jepsen.List)
	return len(returned) == 2 && jepsen.Text(returned[0]) == jepsen.Text(pair[0])
}

// unversioned reports whether a value is [nil value]: the call of a client that learns the version only from the reply.
func unversioned(value any) bool {
	pair, _ := value.(jepsen.List)
	return len(pair) == 2 && pair[0] == nil
}

// value returns the value without the key of a tuple.
func (f *foreign) value(value any) any {
	if pair, ok := value.(jepsen.List); f.tuples && ok && len(pair) == 2 {
		return pair[1]
	}
	return value
}

// writers are the functions whose completion repeats the value of the call.
var writers = []Kind{Put, CAS, "add", "append", "enqueue"}

// operations returns the operation of a call. Only a drain has several: one dequeue for each element.
func (f *foreign) operations(c *call) ([]Operation, error) {
	op := Operation{Key: "x", Node: c.Node, Call: c.Time, Return: c.Return, Origin: &Origin{Function: c.F, Untimed: f.untimed}}
	op.Origin.Absent = c.Done != nil && c.Done.Absent
	op.Origin.Final = c.Final || c.Done != nil && c.Done.Final
	if f.lines {
		op.Origin.Line = c.Line
	}
	if f.tuples {
		op.Key = jepsen.Text(c.given.(jepsen.List)[0])
	} else if c.Key != nil {
		op.Key = jepsen.Text(c.Key)
	}
	given, result := f.value(c.given), f.value(c.result)
	if f.versioned {
		given = given.(jepsen.List)[1]
		if pair, ok := result.(jepsen.List); ok && len(pair) == 2 && c.Outcome() == jepsen.OK {
			op.Origin.Revision, _ = strconv.ParseUint(jepsen.Text(pair[0]), 10, 64)
			result = pair[1]
		}
	}
	chosen := given
	if given == nil && c.Outcome() == jepsen.OK {
		chosen = result // some clients choose the value during the call, and Knossos takes it from the completion
	}
	if err := f.call(&op, c.F, chosen); err != nil {
		return nil, err
	}
	if given != nil && result != nil && c.Outcome() == jepsen.OK && slices.Contains(writers, op.Kind) && jepsen.Text(given) != jepsen.Text(result) {
		return nil, fmt.Errorf("the %s was called with %s, but returned with %s in line %d; a completion must repeat the value that was written. Are the lines in the right order?",
			c.F, jepsen.Text(given), jepsen.Text(result), c.Done.Line)
	}
	if c.F == "drain" && c.Outcome() != jepsen.Fail {
		return drained(op, c.Outcome(), result)
	}
	f.outcome(&op, c, result)
	return []Operation{op}, nil
}

func (f *foreign) outcome(op *Operation, c *call, result any) {
	refused := op.Kind == CAS && c.Outcome() == jepsen.Fail && c.Done.Error == "refused" // see WriteEDN
	switch {
	case refused:
		op.Outcome = OK
	case c.Outcome() == jepsen.Fail:
		op.Outcome, op.Error = Failed, c.Done.Error
	case c.Outcome() == jepsen.Info:
		op.Outcome = Unknown
		if c.Done != nil {
			op.Error = c.Done.Error
		}
	default:
		op.Outcome, op.Swapped = OK, op.Kind == CAS
		if op.Got = f.output(op.Kind, result); op.Kind == "read" && op.Got == nil {
			op.Outcome = Unknown // a set or counter is never nil, so the client did not get its value
		}
	}
}

// output returns the output of a successful operation, in the format of the package workload.
func (f *foreign) output(kind Kind, result any) *string {
	switch kind {
	case Get, "dequeue", "generate", "acquire":
	case "read":
		var elements []any
		switch v := result.(type) {
		case jepsen.List:
			elements = v
		case jepsen.Set:
			elements = v
		case jepsen.Map:
			return Value(object(v))
		default:
			if result == nil {
				return nil
			}
			return Value(jepsen.Text(result))
		}
		if f.banks {
			return Value(numbers(elements))
		}
		texts := make([]string, len(elements))
		for i, element := range elements {
			texts[i] = jepsen.Text(element)
		}
		encoded, _ := json.Marshal(texts) // cannot fail for strings
		return Value(string(encoded))
	case "transfer":
		if result != "refused" {
			return nil
		}
	default:
		return nil
	}
	if result == nil {
		return nil
	}
	return Value(jepsen.Text(result))
}

func numbers(elements []any) string {
	texts := make([]string, len(elements))
	for i, element := range elements {
		texts[i] = jepsen.Text(element)
	}
	return "[" + strings.Join(texts, ",") + "]"
}

// drained returns a dequeue for each element that a drain returned, and one that found the queue empty.
func drained(drain Operation, outcome jepsen.Type, result any) ([]Operation, error) {
	elements, ok := result.(jepsen.List)
	if set, isSet := result.(jepsen.Set); isSet {
		elements, ok = jepsen.List(set), true
	}
	if outcome != jepsen.OK || !ok && result != nil {
		return nil, errors.New("a :drain must return the list of its elements; after an unknown outcome, it may have removed any number of them")
	}
	drain.Outcome = OK
	ops := slices.Repeat([]Operation{drain}, len(elements)+1)
	for i, element := range elements {
		ops[i].Got = Value(jepsen.Text(element))
	}
	return ops, nil
}

// initially returns a write of the initial value for each key. They end before all other operations begin.
func initially(value string, ops []Operation) []Operation {
	var first []Operation
	seen := map[string]bool{}
	for i := range ops {
		if key := ops[i].Key; !seen[key] {
			seen[key] = true
			first = append(first, Operation{ID: int64(len(ops) + len(first) + 1), Process: -1 - len(first), Kind: Put, Key: key, Value: value,
				Call: 1, Return: 1, Result: Result{Outcome: OK}})
		}
	}
	return first
}

func (f *foreign) call(op *Operation, function string, value any) error {
	switch text := jepsen.Text(value); function {
	case "read":
		op.Kind = "read"
		if f.registers {
			op.Kind = Get
		}
	case "get":
		op.Kind = Get
	case "write", "put":
		op.Kind, op.Value = Put, text
		if value == nil {
			op.Kind, op.Value = Delete, ""
		}
	case "delete":
		op.Kind = Delete
	case "cas":
		pair, _ := value.(jepsen.List)
		if len(pair) != 2 {
			return fmt.Errorf("the value of a :cas must be [expected new], not %s", text)
		}
		op.Kind, op.Expect, op.Value = CAS, jepsen.Text(pair[0]), jepsen.Text(pair[1])
	case "acquire", "release":
		switch {
		case !f.mutex:
			op.Kind, op.Value = Kind(function), text
		case function == "acquire":
			op.Kind, op.Expect, op.Value = CAS, "free", "held"
		default:
			op.Kind, op.Expect, op.Value = CAS, "held", "free"
		}
	case "broadcast": // Maelstrom's name for adding a message to the set of all messages
		op.Kind, op.Value = "add", text
	case "add", "append", "enqueue":
		op.Kind, op.Value = Kind(function), text
	case "increment", "decrement":
		op.Kind, op.Value = "add", text
		if value == nil {
			op.Value = "1"
		}
		if function == "decrement" {
			op.Value = strings.TrimPrefix("-"+op.Value, "--")
		}
	case "transfer":
		op.Kind, op.Value = "transfer", text
		if fields, ok := value.(jepsen.Map); ok {
			op.Value = object(fields)
		}
	case "dequeue", "drain":
		op.Kind = "dequeue"
	case "generate":
		op.Kind = "generate"
	default:
		return fmt.Errorf("the function :%s is not known; it must be one of %s", function, functions)
	}
	return nil
}

const functions = ":read :write :cas :delete :get :put :append :add :broadcast :increment :decrement :enqueue :dequeue :drain :acquire :release :transfer :generate"

// object converts the flat map of a bank to JSON.
func object(m jepsen.Map) string {
	fields := make(map[string]json.RawMessage, len(m))
	for _, e := range m {
		value := json.RawMessage(jepsen.Text(e.Value))
		if !json.Valid(value) {
			value, _ = json.Marshal(jepsen.Text(e.Value)) // cannot fail for a string
		}
		fields[jepsen.Name(e.Key)] = value
	}
	text, _ := json.Marshal(fields) // cannot fail, because each field is valid JSON
	return string(text)
}
