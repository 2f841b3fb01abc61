package httpkv

import (
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"sync"

	"raftlab/harness"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// doubts collects the 2xx replies that the description does not cover, and whose meaning could change the verdict. Some come only under
// faults, where no trial sees them. The run then ends with the line to add, and without a verdict.
type doubts struct {
	mu    sync.Mutex
	first error

	marksReads   bool                // an item of Confirmed has matched a read of a written value
	goodReads    map[string][]string // by the shape of undeclared reads of written values: their numbers, with "" for those that vary
	strangeReads map[string]reply    // the other undeclared reads, by their shape and their numbers
	refusal      *reply              // an undeclared 2xx to a write

	writes   map[linearizability.Kind]*tally
	hasValue map[string]bool // by key, according to the latest read or confirmed delete

	// tasks has an item for each undeclared 2xx, by the request of the task. It is nil once a 2xx to that request was declared.
	tasks map[string][]string
}

// tally counts the writes of one kind that take effect after an undeclared 2xx. The checker cannot find the loss of such a write.
type tally struct {
	confirmed, applied int
	appliedReply       reply

	// These are about the writes since the last confirmed one.
	unconfirmed   map[effect]reply
	appliedInARow int
}

// effect is a key with the hash of its value, which is empty after a delete.
type effect struct {
	key   string
	value uint64
}

const (
	// appliedMax is the number of writes in a row that may take effect after an undeclared 2xx. A few are timeouts around an election.
	appliedMax = 10
	// keptMax bounds each set of replies.
	keptMax = 1000
)

var valueSeed = maphash.MakeSeed()

func hashOf(value string) uint64 { return maphash.String(valueSeed, value) }

func keep[K comparable, V any](set *map[K]V, key K, value V) {
	if *set == nil {
		*set = map[K]V{}
	}
	_, isKept := (*set)[key]
	if isKept || len(*set) < keptMax {
		(*set)[key] = value
	}
}

func (d *doubts) raise(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.first == nil {
		d.first = err
	}
}

func (d *doubts) raised() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.first
}

func (in *interpreter) noteWrite(op linearizability.Operation, it item, got reply) {
	d := &in.doubts
	d.mu.Lock()
	defer d.mu.Unlock()

	if d.writes[op.Kind] == nil {
		keep(&d.writes, op.Kind, &tally{})
	}
	t := d.writes[op.Kind]
	isDelete := op.Kind == linearizability.Delete

	switch {
	case it.meaning == confirmed:
		t.confirmed++
		t.unconfirmed = nil
		t.appliedInARow = 0
		if isDelete {
			delete(d.hasValue, op.Key)
		}
	case it.meaning == undeclared && got.status < 300:
		d.refusal = &got
		if !isDelete || d.hasValue[op.Key] {
			keep(&t.unconfirmed, effect{op.Key, hashOf(op.Value)}, got)
		}
	}
}

// noteEffect notes what a get has found. The value of a missing key is empty.
func (in *interpreter) noteEffect(key, value string) {
	d := &in.doubts
	d.mu.Lock()
	defer d.mu.Unlock()

	keep(&d.hasValue, key, value != "")
	found := effect{key, hashOf(value)}
	for _, kind := range slices.Sorted(maps.Keys(d.writes)) {
		t := d.writes[kind]
		got, isOpen := t.unconfirmed[found]
		if !isOpen {
			continue
		}

		delete(t.unconfirmed, found)
		t.applied++
		t.appliedInARow++
		t.appliedReply = got
		// If the reply to a success has changed its form, as it may after a failover, the run would look like a stall.
		if t.appliedInARow >= appliedMax && d.first == nil {
			d.first = in.askAboutWrites(kind, got)
		}
	}
}

// noteRead notes a 2xx to a get. `it` is an item of Confirmed, or the zero item.
func (in *interpreter) noteRead(it item, got reply, raw, value string) {
	_, isWritten := in.store.written.Load(hashOf(value))
	d := &in.doubts
	d.mu.Lock()
	defer d.mu.Unlock()

	if it.meaning == confirmed {
		d.marksReads = d.marksReads || isWritten
		return
	}

	shape, numbers := got.split(raw)
	if !isWritten || d.marksReads {
		keep(&d.strangeReads, fmt.Sprint(shape, numbers), got)
		return
	}
	for i, earlier := range d.goodReads[shape] {
		if numbers[i] != earlier {
			numbers[i] = ""
		}
	}
	keep(&d.goodReads, shape, numbers)
}

// isLikeGoodRead reports whether a reply differs from the reads of written values only where these differ from each other.
func (in *interpreter) isLikeGoodRead(got reply) bool {
	raw, _ := in.valueIn(got)
	shape, numbers := got.split(raw)
	good, exists := in.doubts.goodReads[shape]
	return exists && slices.EqualFunc(good, numbers, func(constant, number string) bool { return constant == "" || constant == number })
}

// noteTask notes the reply to a task. If the lab misses the confirmations of tasks, it cannot check the members against them.
func (in *interpreter) noteTask(t harness.Task, request string, it item, got reply, nodes []string) {
	d := &in.doubts
	d.mu.Lock()
	defer d.mu.Unlock()

	items, isKnown := d.tasks[request]
	isSettled := isKnown && items == nil
	switch {
	case got.status >= 300 || it.meaning == notExecuted || isSettled:
	case it.meaning != undeclared:
		keep(&d.tasks, request, nil)
	case !noLeader.Match(got.body):
		keep(&d.tasks, request, sets.Union(items, []string{string(t) + " " + got.taskPattern(nodes)}))
	}
}

// checkEnd returns the doubts that only a whole run can settle.
func (in *interpreter) checkEnd() error {
	d := &in.doubts
	d.mu.Lock()
	defer d.mu.Unlock()

	// A value that nobody wrote is a violation, unless the reply is unlike any good read, or the store is known to refuse in such a reply.
	isRefusal := func(it item) bool { return it.status < 300 && it.meaning.in("get") == notExecuted }
	refusesLikeRead := in.valuePath == "" && slices.ContainsFunc(in.items, isRefusal) || d.refusal != nil && in.isLikeGoodRead(*d.refusal)
	for _, form := range slices.Sorted(maps.Keys(d.strangeReads)) {
		got := d.strangeReads[form]
		if d.marksReads || refusesLikeRead || !in.isLikeGoodRead(got) {
			return in.ask("get", got, "this undeclared reply to a get counts as a read, and may be a violation, unless it is a refusal", notExecuted, confirmed)
		}
	}

	for _, kind := range slices.Sorted(maps.Keys(d.writes)) {
		t := d.writes[kind]
		if t.applied >= max(appliedMax, t.confirmed) {
			return in.askAboutWrites(kind, t.appliedReply)
		}
	}

	// No effect shows whether the store had committed a change when it replied. Many reply as soon as they begin it.
	items := slices.Concat(slices.Collect(maps.Values(d.tasks))...)
	if len(items) == 0 {
		return nil
	}
	slices.Sort(items)
	return in.store.wrong(string(confirmed), "the replies to membership changes or leadership transfers are not declared · if a reply means that the change is "+
		"committed, the lab checks that it is never lost: %s · if it means only that the change has begun, or if it is a refusal, write %s",
		in.store.lineWith(confirmed, items...), in.store.lineWith(unknown, items...))
}

func (in *interpreter) askAboutWrites(kind linearizability.Kind, got reply) error {
	return in.ask(string(kind), got, fmt.Sprintf("a %s takes effect, but its reply is not declared", kind), confirmed, unknown)
}

// ask returns the error for a reply that may have either of two meanings.
func (in *interpreter) ask(operation string, got reply, why string, either, or meaning) error {
	written := operation + " " + got.loosePattern(nil)
	return in.store.wrong(string(either), "%s: %s · depending on what this reply means, write %s · or %s", why, got,
		in.store.lineWith(either, written), in.store.lineWith(or, written))
}
