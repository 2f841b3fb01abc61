package linearizability

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftlab/internal/history/advice"
	"raftlab/internal/history/memory"
	"raftlab/linearizability/internal/jepsen"
)

// FromJepsen converts a history of another tool. It supports the functions of registers (read, write, cas, delete; also get, put),
// mutexes (acquire, release), counters (add, increment, decrement, read), sets (add, read), lists (append, read), queues (enqueue,
// dequeue, drain), banks (transfer, read) and unique ids (generate), also with the tuples of jepsen.independent.
//
// If an acquire has a lease in milliseconds, as in an export of raftlab, it keeps the kind "acquire". Otherwise a mutex becomes a
// register with the initial value "free".
func FromJepsen(recorded jepsen.History) (History, error) {
	if err := memory.Room(int64(recorded.Len()) * operationBytes); err != nil {
		return History{}, fmt.Errorf("%w: %w", ErrHistory, err)
	}
	s, err := layoutOf(recorded)
	if err != nil {
		return History{}, fmt.Errorf("%w: %w", ErrHistory, cmp.Or(unknownFunctions(recorded), err))
	}
	f := &foreign{layout: s, untimed: true, processes: map[string]process{}, keys: map[string]string{}}
	for e := range recorded.EachEvent() {
		if f.untimed = e.Time == 0; !f.untimed {
			break
		}
	}
	h := History{Torn: recorded.Torn, Faults: faults(recorded.EachEvent()), Operations: slices.Grow([]Operation(nil), recorded.Len())}
	for c := range calls(recorded) {
		first := len(h.Operations)
		if h.Operations, err = f.appendOperations(h.Operations, c); err != nil {
			return History{}, fmt.Errorf("%w: %w", ErrHistory, cmp.Or(unknownFunctions(recorded), advice.At(c.Line, "%w", err)))
		}
		for i := first; i < len(h.Operations); i++ {
			op := &h.Operations[i]
			op.ID, op.Process = int64(i+1), f.process(c.Process, op)
			op.Client = op.Process
		}
	}
	if f.versioned && casWithNil(h.Operations) && slices.ContainsFunc(h.Operations, func(op Operation) bool { return op.Origin.ToNil }) {
		return History{}, fmt.Errorf("%w: versions cannot be checked in a history that has a cas with nil and deletes keys; record the values without versions", ErrHistory)
	}
	if f.mutex {
		h.Operations = append(h.Operations, initially("free", h.Operations)...)
	}
	return h, nil
}

// operationBytes is the memory for an Operation with its Origin and its values, and for the least that a checker needs for it.
const operationBytes = 400

// foreign converts the calls of one history. It copies the texts that it keeps, so that the file need not stay in memory.
type foreign struct {
	layout
	untimed bool

	keys      map[string]string
	processes map[string]process
	used      int // number of process ids given to operations so far
}

func (f *foreign) key(value any) string {
	text := jepsen.Text(value)
	key, known := f.keys[text]
	if !known {
		key = strings.Clone(text)
		f.keys[key] = key
	}
	return key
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

// writers are the functions whose completion repeats the value of the call.
var writers = []Kind{Put, CAS, "add", "append", "enqueue"}

// appendOperations appends the operation of a call. Only a drain has several: one dequeue for each element.
func (f *foreign) appendOperations(ops []Operation, c *call) ([]Operation, error) {
	op := Operation{Key: "x", Node: c.Node, Call: c.Time, Return: c.Return, Origin: &Origin{Function: c.F, Untimed: f.untimed}}
	op.Origin.Absent = c.Done != nil && c.Done.Absent
	op.Origin.Final = c.Final || c.Done != nil && c.Done.Final
	if f.lines {
		op.Origin.Line = c.Line
	}
	given, result := c.given, c.result
	if f.tuples {
		op.Key, given, result = f.key(given.(jepsen.List)[0]), second(given), second(result)
	} else if key := c.key(); key != nil {
		op.Key = f.key(key)
	}
	if f.versioned {
		given = given.(jepsen.List)[1]
		if pair, ok := result.(jepsen.List); ok && len(pair) == 2 && c.Outcome() == jepsen.OK {
			op.Origin.Revision, _ = strconv.ParseUint(jepsen.Text(pair[0]), 10, 64)
			result = pair[1]
		}
	}
	chosen := given
	if given == nil && (c.Outcome() == jepsen.OK || c.Outcome() == jepsen.Info && numeric(result)) { // other values may describe the error
		chosen = result // some clients choose the value during the call, and Knossos takes it from the completion
	}
	if err := f.call(&op, c.F, chosen); err != nil {
		return nil, err
	}
	op.Value, op.Expect = strings.Clone(op.Value), strings.Clone(op.Expect)
	if given != nil && result != nil && c.Outcome() == jepsen.OK && slices.Contains(writers, op.Kind) && !jepsen.Equal(given, result) {
		return nil, fmt.Errorf("the %s was called with %s, but returned with %s in line %d; a completion must repeat the value that was written. Are the lines in the right order?",
			c.F, jepsen.Text(given), jepsen.Text(result), c.Done.Line)
	}
	if c.F == "drain" && c.Outcome() != jepsen.Fail {
		dequeues, err := drained(op, c.Outcome(), result)
		return append(ops, dequeues...), err
	}
	f.outcome(&op, c, result)
	return append(ops, op), nil
}

func numeric(value any) bool {
	_, err := strconv.ParseFloat(jepsen.Text(value), 64)
	return err == nil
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
		op.Got = f.output(op.Kind, result)
		if op.Origin.Nil = op.Got == nil && (op.Kind == Get || op.Kind == "read"); op.Origin.Nil && op.Kind == "read" {
			op.Outcome = Unknown // the client may not have got the value; the package judge also tries the empty object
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
	return Value(strings.Clone(jepsen.Text(result)))
}

func numbers(elements []any) string {
	texts := make([]string, len(elements))
	for i, element := range elements {
		texts[i] = jepsen.Text(element)
	}
	return "[" + strings.Join(texts, ",") + "]"
}

// drained returns a dequeue for each element that a drain returned, and one that found the queue empty. All have the times of the
// drain, so Origin.Part keeps the order of a list.
func drained(drain Operation, outcome jepsen.Type, result any) ([]Operation, error) {
	elements, ok := result.(jepsen.List)
	set, isSet := result.(jepsen.Set)
	if isSet {
		elements, ok = jepsen.List(set), true
	}
	if outcome != jepsen.OK || !ok && result != nil {
		return nil, errors.New("a :drain must return the list of its elements; after an unknown outcome, it may have removed any number of them")
	}
	drain.Outcome = OK
	ops := slices.Repeat([]Operation{drain}, len(elements)+1)
	for i, element := range elements {
		ops[i].Got = Value(jepsen.Text(element))
		if !isSet {
			origin := *drain.Origin
			origin.Part = i + 1
			ops[i].Origin = &origin
		}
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
				Call: 1, Return: 1, Outcome: OK})
		}
	}
	return first
}

func (f *foreign) call(op *Operation, function string, value any) error {
	text := ""
	if function != "cas" {
		text = jepsen.Text(value)
	}
	switch function {
	case "read":
		op.Kind = "read"
		if f.registers {
			op.Kind = Get
		}
	case "get":
		op.Kind = Get
		if f.lists || f.adds && !f.registers {
			op.Kind = "read"
		}
	case "write", "put":
		op.Kind, op.Value = Put, text
		if value == nil {
			op.Kind, op.Value, op.Origin.ToNil = Delete, "", true
		}
	case "delete":
		op.Kind, op.Origin.ToNil = Delete, true
	case "cas":
		pair, _ := value.(jepsen.List)
		if len(pair) != 2 {
			return fmt.Errorf("the value of a :cas must be [expected new], not %s", jepsen.Text(value))
		}
		op.Kind, op.Expect, op.Value = CAS, jepsen.Text(pair[0]), jepsen.Text(pair[1])
		op.Origin.FromNil, op.Origin.ToNil = pair[0] == nil, pair[1] == nil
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
		return fmt.Errorf("the function :%s is not known", function)
	}
	return nil
}

const functions = ":read :write :cas :delete :get :put :append :add :broadcast :increment :decrement :enqueue :dequeue :drain :acquire :release :transfer :generate"

// unknownFunctions returns an error if the history has functions that no model has. It advises to ignore them only if something is left.
func unknownFunctions(recorded jepsen.History) error {
	var names []string
	line, known, left := 0, strings.Fields(functions), false
	for _, c := range recorded.EachCall() {
		if slices.Contains(known, ":"+c.F) {
			left = true
		} else if len(names) < unknownMax && !slices.Contains(names, c.F) {
			names, line = append(names, c.F), cmp.Or(line, c.Line)
		}
	}
	switch {
	case len(names) == 0:
		return nil
	case names[0] == "":
		return advice.At(line, "the call has no function in a field f; if another field has it, name this field with --map FIELD=op")
	case !left:
		return advice.At(line, "the function :%s is not known, and raftlab has no model for this workload; its models have %s", names[0], functions)
	}
	return advice.At(line, "the function :%s is not known; if it changes nothing, leave it out with --ignore FUNCTION", strings.Join(names, ", :"))
}

// unknownMax limits the names in an error.
const unknownMax = 20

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
