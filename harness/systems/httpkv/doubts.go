package httpkv

import (
	"cmp"
	"fmt"
	"hash/maphash"
	"maps"
	"net/http"
	"slices"
	"sync"

	"raftlab/harness"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// doubts collects the replies that the description does not cover, and whose meaning could change the verdict. Some come only under
// faults, where no trial sees them. The run then ends with the line to add, and without a verdict.
type doubts struct {
	mu    sync.Mutex
	first error

	marksReads   bool                // an item of Confirmed has matched a read of a written value
	goodReads    map[string][]string // by the shape of undeclared reads of written values: their numbers, with "" for those that vary
	strangeReads map[string]reply    // the other undeclared reads, by their shape and their numbers

	strangeWrite *exchange // the first write with an undeclared 2xx; the checker could not find its loss
	maybeMissing *reply    // an undeclared error of a get that may mean that the key is gone

	// The trial is in no history, so its read of a value that nobody wrote must not pass, unless the checker gets such a read too.
	trialRead     *exchange
	readUnwritten bool

	// tasks has an item for each undeclared 2xx, by the request of the task. It is nil once a 2xx to that request was declared.
	tasks map[string][]string
}

// keptMax bounds each set of replies.
const keptMax = 1000

var valueSeed = maphash.MakeSeed()

func hashOf(value string) uint64 { return maphash.String(valueSeed, value) }

func (s *System) hasWritten(value string) bool {
	_, isWritten := s.written.Load(hashOf(value))
	return isWritten
}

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

// noteUndeclared notes a reply that matches no item, and that is not a read.
func (in *interpreter) noteUndeclared(op linearizability.Operation, got reply) {
	d := &in.doubts
	d.mu.Lock()
	defer d.mu.Unlock()

	switch isRead := op.Kind == linearizability.Get; {
	case isRead && in.mayMeanMissing(got.status):
		d.maybeMissing = &got
	case !isRead && got.status < 300:
		d.strangeWrite = cmp.Or(d.strangeWrite, &exchange{op: op, reply: &got})
	}
}

// mayMeanMissing reports whether HTTP or the description uses a status for a missing key. An item with exceptions has settled its status.
func (in *interpreter) mayMeanMissing(status int) bool {
	i := slices.IndexFunc(in.items, func(it item) bool { return it.meaning == missing && it.status == status && it.appliesTo("get") })
	if i >= 0 {
		return len(in.items[i].lacks) == 0
	}
	return status == http.StatusNotFound || status == http.StatusGone
}

// noteRead notes a 2xx to a get. `it` is an item of Confirmed, or the zero item.
func (in *interpreter) noteRead(it item, got reply, raw, value string) {
	isWritten := in.store.hasWritten(value)
	d := &in.doubts
	d.mu.Lock()
	defer d.mu.Unlock()

	d.readUnwritten = d.readUnwritten || !isWritten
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

	if d.strangeWrite != nil {
		return in.askAboutWrite(*d.strangeWrite, nil)
	}

	// A value that nobody wrote is a violation, unless the reply is unlike any good read, or the store is known to refuse in such a reply.
	isRefusal := func(it item) bool { return it.status < 300 && it.meaning.in("get") == notExecuted }
	refusesLikeRead := in.valuePath == "" && slices.ContainsFunc(in.items, isRefusal)
	for _, form := range slices.Sorted(maps.Keys(d.strangeReads)) {
		got := d.strangeReads[form]
		if d.marksReads || refusesLikeRead || !in.isLikeGoodRead(got) {
			return in.ask("get", got, "this undeclared reply to a get counts as a read, and may be a violation, unless it is a refusal", notExecuted, confirmed)
		}
	}

	switch {
	case d.maybeMissing != nil:
		return in.ask("get", *d.maybeMissing, "this undeclared reply to a get may hide a lost key", missing, notExecuted)
	case d.trialRead != nil && !d.readUnwritten:
		return in.store.wrong("get", "before the run, a get returned a value that nobody wrote, so the store has a bug, "+
			"unless this is a refusal that belongs in not-executed · %s", d.trialRead)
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

// askAboutWrite returns the error for an undeclared 2xx. No effect settles it: a write that has none was either refused or lost.
func (in *interpreter) askAboutWrite(write exchange, nodes []string) error {
	pattern := write.reply.loosePattern(nodes)
	text := fmt.Sprintf("a %s got an undeclared 2xx, which may hide a lost write: %s · if the write is committed, write %s · "+
		"if it never takes effect, write %s · if it may or may not, write %s", write.op.Kind, write.reply,
		in.store.lineWith(confirmed, string(write.op.Kind)+" "+pattern), in.store.lineWith(notExecuted, pattern), in.store.lineWith(unknown, pattern))
	if write.op.Kind == linearizability.CAS {
		text += fmt.Sprintf(" · if the key held another value, write %s", in.store.lineWith(mismatch, pattern))
	}
	return in.store.wrong(string(confirmed), "%s", text)
}

// ask returns the error for a reply that may have either of two meanings.
func (in *interpreter) ask(operation string, got reply, why string, either, or meaning) error {
	written := operation + " " + got.loosePattern(nil)
	return in.store.wrong(string(either), "%s: %s · depending on what this reply means, write %s · or %s", why, got,
		in.store.lineWith(either, written), in.store.lineWith(or, written))
}
