// Package workload defines the operations that clients execute on a system under test, and names the checkers of package
// linearizability/judge for the recorded history.
//
// A Workload contains the functions that clients call, a Generator that chooses the next call, and the checkers that decide
// whether the answers were correct. Only the Workload interprets the input and output of an operation. To test a queue, a lock service or a database, write a Workload
// and a harness.Client that executes its functions.
//
// Begin with [Find], which returns a ready-made workload by its name, or with [Workload] for your own.
//
// # Tolerances and gaps of the checkers
//
//   - queue: A dequeue whose outcome is unknown may have taken an element, so each such dequeue can hide one lost element.
//   - watch: A stream hangs if it withholds an event for 30 seconds in which its node acknowledges changes, or in which all faults are
//     healed.
//   - versions: The checker does not notice if reads disagree on whether a change with an unknown outcome took effect. And such a delete
//     can hide each later loss of its key.
//   - lease and lock: The time counts from the call that has granted or refreshed it. The checker allows a hundredth of this time for the
//     drift of clocks. A key is late only if it stays 10 seconds too long, and the store has demonstrably worked meanwhile. A wrong wall
//     clock (clock-skew) excuses nothing.
//   - trees: Each reply has a log index. These indexes must agree with real time, and a replay of the updates in their order must give each
//     reply.
package workload

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/anishathalye/porcupine"

	"raftlab/internal/history/models"
	"raftlab/linearizability"
	"raftlab/linearizability/judge"
	"raftlab/linearizability/transactions"
)

// Workload describes the operations of clients and the checkers for their results. The fields Optional, Reads, Repeats and Apply are optional.
type Workload struct {
	Name  string // one word, as in `raftlab run --workload queue`
	About string // one line for `raftlab list`
	// Functions are the values of Operation.Kind that the generator uses. The clients of a system must support all
	// functions of the workload. The coverage check requires a successful call of each function during the run.
	Functions []linearizability.Kind
	// Optional are further functions. The generator uses one only if Config.Functions names it, and then the coverage check requires it too.
	Optional []linearizability.Kind
	// Reads are the functions whose results can show that a node has missed earlier operations. The coverage check requires such calls at
	// a leader that was isolated or paused. If Reads is nil, every function that returns a value counts.
	Reads []linearizability.Kind
	// If Repeats is true, the generator gives writes an idempotency key (Operation.Once). Clients repeat a write with an idempotency
	// key until the write is answered, and the system must execute the write only once. A workload with Repeats can run only on a
	// system that implements harness.SessionKeeper.
	Repeats bool
	// New returns a generator for one run.
	New func(Config) (Generator, error)
	// Apply executes an operation on one object (Operation.Key) and returns the new state and the output. The state of a
	// new object is empty. A workload with Apply also runs on systems that have only registers with compare-and-set: each
	// object is then the value of one register. Apply must depend only on its arguments.
	Apply func(state string, op linearizability.Operation) (next string, got *string)
	// Level is the isolation level that the system promises to transactions. Set it with Promising. Empty means strict serializability.
	Level string
	// Promise is the model that the system promises, if it is weaker than the usual one of the workload, such as "eventual-set". Set it with
	// JudgedBy.
	Promise string
	// Checkers check the history after the run. The worst verdict of the checkers counts.
	Checkers []Checker
}

// All returns every workload of raftlab. The first workload in the list is the default.
func All() []Workload {
	return []Workload{Registers, Sessions, Lists, Sets, Queues, Locks, IDs, Banks, Transactions, RegisterTransactions, LongFork, WriteSkew, Watches, Leases, Versions}
}

// Find returns the workload with that name.
func Find(name string) (Workload, error) {
	var names []string
	for _, w := range append(All(), Counters, trees, mixedRoles) {
		if w.Name == name {
			return w, nil
		}
		names = append(names, w.Name)
	}
	return Workload{}, fmt.Errorf("workload %q is not known; use one of %s", name, strings.Join(names, ", "))
}

// Of returns the first workload that supports every function in the recorded history.
func Of(history []linearizability.Operation) (Workload, error) {
	used := map[linearizability.Kind]bool{}
	for _, op := range history {
		used[op.Kind] = true
	}
	var known []string
	for _, w := range All() {
		missing := maps.Clone(used)
		maps.DeleteFunc(missing, func(function linearizability.Kind, _ bool) bool {
			return slices.Contains(w.Functions, function) || slices.Contains(w.Optional, function)
		})
		if len(missing) == 0 {
			return w, nil
		}
		known = append(known, fmt.Sprintf("%s %v", w.Name, w.Functions))
	}
	return Workload{}, fmt.Errorf("no workload has all of the functions %v; the workloads are %s",
		slices.Sorted(maps.Keys(used)), strings.Join(known, ", "))
}

// Model converts Apply to a model for linearizability.CheckModel. The model compares outputs as text, so JSON outputs must have the
// format that Apply returns.
func (w Workload) Model() porcupine.Model {
	return porcupine.Model{
		Init: func() any { return "" },
		Step: func(state, input, output any) (bool, any) {
			next, got := w.Apply(state.(string), input.(linearizability.Operation))
			result := output.(linearizability.Result)
			if result.Outcome != linearizability.OK {
				return true, next
			}
			return (got == nil) == (result.Got == nil) && (got == nil || *got == *result.Got), next
		},
	}
}

// Config contains the settings of a generator. A field that is zero has the default value of the workload.
type Config struct {
	Keys   int    // number of registers, queues, banks or other objects in use at the same time
	Prefix string // start of the key names, so that they differ from the other keys in the store
	// Functions are the functions that the system supports. If Functions is nil, the system supports every function that
	// the workload needs. If the list lacks a function that the workload needs, New returns an error.
	Functions []linearizability.Kind
}

// Generator chooses operations. The operations depend only on the random source and on the results that the generator has
// observed, never on a clock. The methods of Generator are safe for concurrent use.
type Generator interface {
	// Next returns the next operation of a client, with Kind, Key and the input fields set. If the client has nothing to do
	// now, Next returns false, and the client calls Next again later.
	Next(r *rand.Rand, client int) (linearizability.Operation, bool)
	// Observe gives the generator the result of an operation that it returned.
	Observe(op linearizability.Operation)
	// Final returns the next operation that a node must execute after all faults are healed, such as a read of a key. The
	// lab repeats each final operation until it succeeds, and then calls Final again. Final returns false when the node
	// has executed all final operations.
	Final(node string) (linearizability.Operation, bool)
}

// Rereader is a Generator that can read an object directly before and after a write. After a write, a replica is most likely to
// return a stale value. The clients therefore send this read to a different node than the write.
type Rereader interface {
	// Reread returns a read of the object that op has changed, or false if there is nothing to read.
	Reread(op linearizability.Operation) (linearizability.Operation, bool)
	// ReadFirst returns a read of the object that op will change, or false if op is a read. The clients send this read before op if a
	// restarted node may have lost the object.
	ReadFirst(op linearizability.Operation) (linearizability.Operation, bool)
}

// Reader is a Generator for a workload in which a client can do without writes. Queues, locks and ids have none.
type Reader interface {
	// NextRead is like Generator.Next, but the operation changes nothing.
	NextRead(r *rand.Rand, client int) (linearizability.Operation, bool)
}

// Checker checks one property of a history.
type Checker struct {
	Name string // what a user reads in the report, such as "linearizable"
	// Check returns the verdict Undecided if it can neither prove nor exclude a violation. When ctx ends, Check must return soon.
	Check func(ctx context.Context, history []linearizability.Operation) linearizability.Finding
}

// checkersOf returns the checkers that package judge has for a workload, with the strictest level and the default limits.
func checkersOf(name string) []Checker {
	checkers, err := checkersWith(name, judge.Options{})
	if err != nil {
		panic(err) // cannot happen, because the names are constants
	}
	return checkers
}

func checkersWith(name string, o judge.Options) (checkers []Checker, err error) {
	found, err := judge.Checkers(name, o)
	for _, c := range found {
		checkers = append(checkers, Checker(c))
	}
	return checkers, err
}

// JudgedBy returns the workload with the checkers of package judge for o.Model, o.Level and o.Limits. Without the first two, those of
// the workload stay. The workload must have transactions, or the name of one of All.
func (w Workload) JudgedBy(o judge.Options) (Workload, error) {
	if o.Level = cmp.Or(o.Level, w.Level); o.Level != "" && !w.transactional() {
		return w, fmt.Errorf("the workload %s has no transactions, so no level changes its checks; leave out the level, or use %s, %s, %s, %s or %s",
			w.Name, Transactions.Name, RegisterTransactions.Name, LongFork.Name, WriteSkew.Name, Banks.Name)
	}
	name := w.Name
	if slices.Contains(w.Functions, Txn) {
		name = Transactions.Name
	}
	o.Model = cmp.Or(models.Name(o.Model), w.Promise)
	checkers, err := checkersWith(name, o)
	if err != nil {
		return w, err
	}
	if o.Model == models.Usual(name) {
		o.Model = ""
	}
	if o.Model == models.EventualRegisters {
		w.New = newRegisters(brief, w.Repeats)
	}
	w.Promise = o.Model
	w.Level, w.Checkers = o.Level, checkers
	if level, err := transactions.ParseLevel(o.Level); level == transactions.StrictSerializable {
		w.Level = ""
	} else if err == nil {
		w.Level = level.String()
	}
	return w, nil
}

func (c Config) require(functions ...linearizability.Kind) error {
	for _, function := range functions {
		if c.Functions != nil && !slices.Contains(c.Functions, function) {
			return fmt.Errorf("the system lacks the function %s, which the workload needs", function)
		}
	}
	return nil
}

// offers reports whether the system has an optional function.
func (c Config) offers(function linearizability.Kind) bool {
	return slices.Contains(c.Functions, function)
}

// keys returns c.Keys, or its default.
func (c Config) keys() (int, error) {
	if c.Keys < 0 {
		return 0, fmt.Errorf("workload: Keys is %d, it must not be negative", c.Keys)
	}
	return cmp.Or(c.Keys, 10), nil
}

// decode reads JSON text. For an empty text, decode returns the zero value.
func decode[T any](text string) (value T, err error) {
	if text != "" {
		err = json.Unmarshal([]byte(text), &value)
	}
	return value, err
}

func encode(value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err) // cannot happen, because the values contain only strings and numbers
	}
	return string(text)
}
