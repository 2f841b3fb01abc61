package linearizability

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"
	"unicode/utf8"
)

// Kind is the function that a client called, such as "enqueue". A workload may use any name as Kind.
type Kind string

const (
	Get    Kind = "get"
	Put    Kind = "put"
	Delete Kind = "delete"
	CAS    Kind = "cas" // compare-and-set: write Value if the key holds Expect
)

// Outcome says whether an operation took effect. If the client cannot be sure, the outcome is Unknown.
type Outcome string

const (
	OK      Outcome = "ok"      // certainly happened, between call and return
	Failed  Outcome = "failed"  // certainly did not happen, and never will
	Unknown Outcome = "unknown" // may have happened or may still happen, at any time after the call
)

// NothingSent is the start of Result.Error if the client has sent no byte of a failed operation. The server cannot have executed
// such an operation.
const NothingSent = "nothing was sent"

// FinalReads is the Operation.Phase of the reads that a run sends to every node after its last heal.
const FinalReads = "final reads"

// Operation is a call of a client, together with its return if the call returned. The times of all operations come from one
// monotonic clock that starts at the beginning of the history.
type Operation struct {
	ID      int64  `json:"id"`              // 1 for the first call, 2 for the next one
	Process int    `json:"process"`         // process id, as in Jepsen: after an unknown outcome, the client continues with a new id
	Client  int    `json:"client"`          // number of the client that made the call
	Node    string `json:"node"`            // the node that received the call
	Phase   string `json:"phase,omitempty"` // phase of the run in which the client made the call, such as "fault 2"

	Kind   Kind   `json:"kind"`
	Key    string `json:"key"`              // name of the object, such as a key, a queue or a lock
	Value  string `json:"value,omitempty"`  // input of the function; JSON if it has several parts
	Expect string `json:"expect,omitempty"` // CAS: the value that the key must hold
	// Once is an idempotency key. A write with an idempotency key may be sent several times, but must take effect only
	// once. Call is then the time of the first request, and Return the time of the last response.
	Once string `json:"once,omitempty"`

	Call   time.Duration `json:"call_ns"`
	Return time.Duration `json:"return_ns,omitempty"` // zero if the call never returned
	Result
	Origin *Origin `json:"-"` // nil if a Recorder wrote the history
}

// Origin describes an operation that another tool has recorded.
type Origin struct {
	Function string // as in the file, such as "write" for a Put
	Line     int    // line of the call; 0 if several calls share a line
	Part     int    // place of a dequeued element in the list that a drain returned, from 1; otherwise 0
	Revision uint64 // number of writes to the key so far, as the store reported it; see revisions.go
	Absent   bool   // the file says that a read of nil found no value; see WriteEDN
	Final    bool   // the file marks the operation with :final?
	Nil      bool   // a successful read returned nil; unless it read a register, its outcome is Unknown
	// FromNil means that a cas expects an absent key, and ToNil that the operation deletes the key.
	FromNil, ToNil bool
	Untimed        bool // the file has no times, so Call and Return show only the order
}

// Result is what the client received.
type Result struct {
	Outcome Outcome `json:"outcome,omitempty"`
	Got     *string `json:"got,omitempty"`     // output of the function; nil without output, such as a read of an absent key
	Swapped bool    `json:"swapped,omitempty"` // true if the outcome is OK and a CAS wrote Value
	// Index is the log index that the server reported. For a write, it is the index of its entry. For a read, it is the index of
	// the last entry that the read could see. Index is zero if the server reported none. Term is the term of the entry at Index.
	Index uint64 `json:"index,omitempty"`
	Term  uint64 `json:"term,omitempty"`
	// If a Get returned a value, or a refused CAS found one, Version is the index of the write of this value. If the server did
	// not report this index, Version is zero.
	Version uint64 `json:"version,omitempty"`
	// NoEffect means that a Delete found no key. If NoEffect is true, Index is the last log entry that the Delete could
	// see.
	NoEffect bool   `json:"no_effect,omitempty"`
	ServedBy string `json:"served_by,omitempty"`
	Error    string `json:"error,omitempty"`
	Marks    Marks  `json:"marks,omitzero"`
	// Starting means that the client program was still starting when the operation was called. The
	// availability check does not count the time that such an operation took.
	Starting bool `json:"starting,omitempty"`
	// Bug means that the node reported an internal error, or that it or the library of the Trail broke its documented rules. Bug does not
	// change the outcome of the operation.
	Bug bool `json:"bug,omitempty"`
	// If the client sent more than one request for the operation, Attempts is the number of requests.
	Attempts int `json:"attempts,omitempty"`
	// Exchange is nil unless a description of the store gave the reply its meaning, as the field http does.
	Exchange *Exchange `json:"exchange,omitempty"`
	// Trail is nil unless the client has recorded the attempts of the operation.
	Trail *Trail `json:"trail,omitempty"`
}

// Marks say what a client knows about a failure. Checks read them, and only quote Result.Error.
type Marks struct {
	Provoked bool `json:"provoked,omitempty"` // the client caused the failure, for example with a timeout of a millisecond
	AnyNode  bool `json:"any_node,omitempty"` // the client chose its nodes itself, so the failure says nothing about Operation.Node
	NoReply  bool `json:"no_reply,omitempty"` // the request was sent, but no complete reply arrived
	Handover bool `json:"handover,omitempty"` // the node refused the request because it was handing over its leadership
	Follower bool `json:"follower,omitempty"` // the node refused as a follower, and the user has declared that only the leader serves
}

// Exchange is the evidence for a Result, for reports to quote. No checker reads it. Its texts are masked, and cut off after a few hundred bytes.
type Exchange struct {
	Request string `json:"request"` // such as "GET /kv/k1"
	Reply   string `json:"reply"`   // such as "status 404 no such key"; after a redirect, the last reply
	// Line is the line of the description that the reply matched, such as "missing: 404". It is empty if the reply matched none.
	Line string `json:"line,omitempty"`
}

// Header is the first line of a history.
type Header struct {
	Started time.Time         `json:"started"` // wall-clock time at which the history began
	Seed    int64             `json:"seed"`
	Meta    map[string]string `json:"meta,omitempty"` // notes for readers of the file
}

// History contains the recorded operations in the order of their calls.
type History struct {
	Header     Header
	Operations []Operation
	Faults     []Window // only if another tool recorded the history
	// Torn describes the incomplete last line, if the recorder was killed while it wrote. The history is valid without
	// this line. If it was a call, the client had not sent it. If it was a return, the outcome of the operation is Unknown.
	Torn string
}

// Counts contains the number of operations by outcome. The field Operations is the total.
type Counts struct {
	Operations int `json:"operations"`
	OK         int `json:"ok"`
	Failed     int `json:"failed"`
	Unknown    int `json:"unknown"`
}

// Count returns the number of operations by outcome. Operations that never returned count as Unknown.
func Count(ops []Operation) (c Counts) {
	for i := range ops {
		if ops[i].Process >= 0 { // not an initial value
			c.Add(ops[i].Outcome)
		}
	}
	return c
}

// Add counts one more operation. An operation that never returned has an empty outcome, and counts as Unknown.
func (c *Counts) Add(o Outcome) {
	c.Operations++
	switch o {
	case OK:
		c.OK++
	case Failed:
		c.Failed++
	default:
		c.Unknown++
	}
}

// Value returns a pointer to s, for Result.Got.
func Value(s string) *string { return &s }

func (op *Operation) validCall() error {
	if op.Kind == "" {
		return errors.New("the kind is empty: it must name the function that was called")
	}
	if op.ID <= 0 {
		return fmt.Errorf("id %d is not positive", op.ID)
	}
	for _, s := range []string{string(op.Kind), op.Key, op.Value, op.Expect, op.Node, op.Phase} {
		if !utf8.ValidString(s) {
			return fmt.Errorf("%q is not valid UTF-8", s)
		}
	}
	return nil
}

func (r Result) valid() error {
	switch r.Outcome {
	case OK, Failed, Unknown:
		return nil
	}
	return fmt.Errorf("the outcome is %q, but must be ok, failed or unknown", r.Outcome)
}

// wellFormed checks the requirements that apply to the history of every workload.
func wellFormed(ops []Operation) error {
	var ids map[int64]bool // nil while the ids increase
	for i := range ops {
		op := &ops[i]
		if err := op.wellFormed(); err != nil {
			return fmt.Errorf("operation %d: %w", op.ID, err)
		}
		if ids == nil && (i == 0 || ops[i-1].ID < op.ID) {
			continue
		}
		if ids == nil {
			ids = make(map[int64]bool, len(ops))
			for j := range i {
				ids[ops[j].ID] = true
			}
		}
		if ids[op.ID] {
			return fmt.Errorf("operation %d occurs twice", op.ID)
		}
		ids[op.ID] = true
	}
	return oneAtATime(ops)
}

func (op *Operation) wellFormed() error {
	if err := op.validCall(); err != nil {
		return err
	}
	if op.Outcome != "" {
		if err := op.Result.valid(); err != nil {
			return err
		}
	}
	switch {
	case op.Call <= 0:
		return fmt.Errorf("the time of the call is %d ns, but must be above 0", op.Call)
	case op.Return == 0 && !isUnknown(*op):
		return fmt.Errorf("it has the outcome %s but never returned", op.Outcome)
	case op.Return != 0 && op.Return < op.Call:
		return fmt.Errorf("it returns %v before its call", op.Call-op.Return)
	case op.Return != 0 && op.Outcome == "":
		return fmt.Errorf("it returned without an outcome")
	}
	return nil
}

// registerHistory returns an error if ops are not a valid history of registers.
func registerHistory(ops []Operation) error {
	if err := wellFormed(ops); err != nil {
		return err
	}
	for i := range ops {
		if err := ops[i].register(); err != nil {
			return fmt.Errorf("operation %d: %w", ops[i].ID, err)
		}
	}
	return nil
}

// uniqueValues returns an error if two operations write the same value, because the value of a read would then not identify
// the write.
func uniqueValues(ops []Operation) error {
	writers := make(map[string]int64, len(ops)/2)
	for i := range ops {
		op := &ops[i]
		if op.Kind != Put && op.Kind != CAS {
			continue
		}
		if first, ok := writers[op.Value]; ok {
			return fmt.Errorf("operations %d and %d both write %q: values must be unique", first, op.ID, op.Value)
		}
		if op.Kind == CAS && op.Expect == op.Value {
			return fmt.Errorf("operation %d expects and writes the same value %q: values must be unique", op.ID, op.Value)
		}
		writers[op.Value] = op.ID
	}
	return nil
}

func (op *Operation) onRegister() bool {
	return op.Kind == Get || op.Kind == Put || op.Kind == Delete || op.Kind == CAS
}

func (op *Operation) register() error {
	switch {
	case !op.onRegister():
		return fmt.Errorf("the kind is %q, but must be get, put, delete or cas", op.Kind)
	case op.Key == "":
		return errors.New("the key is empty")
	case (op.Kind == Get || op.Kind == Delete) && op.Value+op.Expect != "":
		return fmt.Errorf("a %s cannot have a value to write or an expected value", op.Kind)
	case op.Kind == Put && op.Expect != "":
		return errors.New("a put cannot have an expected value; use cas")
	case op.Kind == Get && op.Once != "":
		return errors.New("a get changes nothing, so it needs no idempotency key")
	case op.Swapped && (op.Kind != CAS || op.Outcome != OK):
		return fmt.Errorf("a %s with the outcome %s cannot have the field swapped", op.Kind, op.Outcome)
	case op.NoEffect && (op.Kind != Delete || op.Outcome != OK):
		return fmt.Errorf("a %s with the outcome %s cannot have the field no_effect", op.Kind, op.Outcome)
	case op.Got != nil && (op.Kind != Get || op.Outcome != OK):
		return fmt.Errorf("a %s with the outcome %s cannot return a value", op.Kind, op.Outcome)
	}
	return nil
}

// oneAtATime checks that each process has only one open call at a time, and makes no call after an operation of unknown
// outcome.
func oneAtATime(ops []Operation) error {
	sorted := make([]*Operation, len(ops)) // pointers, because operations are large
	for i := range ops {
		sorted[i] = &ops[i]
	}
	byCall := func(a, b *Operation) int { return cmp.Compare(a.Call, b.Call) }
	if !slices.IsSortedFunc(sorted, byCall) {
		slices.SortStableFunc(sorted, byCall)
	}
	last := map[int]*Operation{}
	for _, b := range sorted {
		a := last[b.Process]
		last[b.Process] = b
		switch {
		case a == nil:
		case isUnknown(*a):
			return fmt.Errorf("process %d calls operation %d after the outcome of operation %d was unknown: the client must continue with a new process id", b.Process, b.ID, a.ID)
		case b.Call < a.Return:
			return fmt.Errorf("process %d calls operation %d while operation %d is open", b.Process, b.ID, a.ID)
		}
	}
	return nil
}

// ByKey splits a history by key, because linearizability can be checked for each object separately (Herlihy and Wing, 1990). Keys
// are sorted by name, operations by the time of their call.
func ByKey(ops []Operation) [][]Operation {
	positions := positionsByKey(ops)
	keys := make([][]Operation, len(positions))
	for i := range keys {
		keys[i] = appendAt(nil, ops, positions[i])
	}
	return keys
}

// positionsByKey is like ByKey, but returns positions in ops, because operations are large.
func positionsByKey(ops []Operation) [][]int {
	var keys [][]int
	numbers := map[string]int{}
	for i := range ops {
		n, known := numbers[ops[i].Key]
		if !known {
			n, numbers[ops[i].Key], keys = len(keys), len(keys), append(keys, nil)
		}
		keys[n] = append(keys[n], i)
	}
	byCall := func(a, b int) int { return cmp.Compare(ops[a].Call, ops[b].Call) }
	for _, list := range keys {
		if !slices.IsSortedFunc(list, byCall) {
			slices.SortStableFunc(list, byCall)
		}
	}
	slices.SortFunc(keys, func(a, b []int) int { return cmp.Compare(ops[a[0]].Key, ops[b[0]].Key) })
	return keys
}

// gather returns the operations at the given positions. The result is a part of ops or of the buffer, so the caller must not change it.
func gather(buffer *[]Operation, ops []Operation, positions []int) []Operation {
	if first, last := positions[0], positions[len(positions)-1]; last-first+1 == len(positions) && slices.IsSorted(positions) {
		return ops[first : last+1]
	}
	*buffer = appendAt((*buffer)[:0], ops, positions)
	return *buffer
}

func appendAt(list, ops []Operation, positions []int) []Operation {
	list = slices.Grow(list, len(positions))
	for _, at := range positions {
		list = append(list, ops[at])
	}
	return list
}

// inFlight returns the highest number of operations that were open at the same time. The search time grows exponentially
// with the number of open operations.
func inFlight(h *keyHistory) int {
	returns := make([]int64, len(h.search))
	for i := range h.search {
		returns[i] = h.search[i].Return
	}
	slices.Sort(returns)
	most, returned := 0, 0
	for i := range h.search {
		// If a call and a return have equal times, the two operations overlap, as in porcupine.
		for returns[returned] < h.search[i].Call {
			returned++
		}
		most = max(most, i+1-returned)
	}
	return most
}
