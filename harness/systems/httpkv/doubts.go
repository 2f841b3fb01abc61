package httpkv

import (
	"cmp"
	"fmt"
	"hash/maphash"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"

	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// doubts collects the replies that the description doesn't cover, and whose meaning could change the verdict. Some come only under faults,
// where no trial sees them. The history has no result for their operations, so a violation in it holds whatever they mean.
type doubts struct {
	mu         sync.Mutex
	first      error // the description is wrong
	trialLoss  error // see trial.loss; only for a trial that is in no history
	undeclared []undeclaredReply

	marksReads    bool     // an item of Confirmed has matched a read of a written value
	confirmsEmpty bool     // a write was confirmed by an empty body
	settledTasks  []string // the requests that have had a declared 2xx
}

// undeclaredReply is the first reply of its kind.
type undeclaredReply struct {
	reply
	operation string
	pattern   string // an item that matches little else, without the operation
	task      string // the request, if the operation is a task
}

// keptMax bounds the kinds of undeclared replies to one operation.
const keptMax = 10

var valueSeed = maphash.MakeSeed()

func hashOf(value string) uint64 { return maphash.String(valueSeed, value) }

func (s *System) hasWritten(value string) bool {
	_, isWritten := s.written.Load(hashOf(value))
	return isWritten
}

func (d *doubts) raise(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.first = cmp.Or(d.first, err)
}

func (d *doubts) raised() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.first
}

func (d *doubts) noteLoss(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.trialLoss = cmp.Or(d.trialLoss, err)
}

// keep needs d.mu.
func (d *doubts) keep(u undeclaredReply) {
	kept := sets.Filter(d.undeclared, func(other undeclaredReply) bool { return other.operation == u.operation && other.task == u.task })
	isKnown := slices.ContainsFunc(kept, func(other undeclaredReply) bool { return other.pattern == u.pattern })
	if !isKnown && len(kept) < keptMax {
		d.undeclared = append(d.undeclared, u)
	}
}

// noteOutcome notes a reply that is not a read.
func (in *interpreter) noteOutcome(kind linearizability.Kind, it item, got reply) {
	d := &in.doubts
	d.mu.Lock()
	defer d.mu.Unlock()

	d.confirmsEmpty = d.confirmsEmpty || it.isDefault
	mayHideLoss := got.status.isPositive()
	if kind == linearizability.Get {
		mayHideLoss = in.mayMeanMissing(got.status)
	}
	if it.meaning == undeclared && mayHideLoss {
		d.keep(undeclaredReply{reply: got, operation: string(kind), pattern: got.loosePattern(nil)})
	}
}

// mayMeanMissing reports whether the protocol or the description uses a status for a missing key. An item with exceptions has settled its status.
func (in *interpreter) mayMeanMissing(status code) bool {
	i := slices.IndexFunc(in.items, func(it item) bool { return it.meaning == missing && it.status == status && it.appliesTo("get") })
	if i >= 0 {
		return len(in.items[i].lacks) == 0
	}
	return status.isNotFound() || status == http.StatusGone
}

// isRead reports whether a 2xx to a get is a read, and otherwise notes it. It is one if Confirmed says so. If Confirmed doesn't cover reads,
// it is one if it has a value that a client has written. Anything else may be a corrupt value, or a refusal.
func (in *interpreter) isRead(it item, got reply, value string) bool {
	isWritten := in.store.hasWritten(value)
	d := &in.doubts
	d.mu.Lock()
	defer d.mu.Unlock()

	if it.meaning == confirmed {
		d.marksReads = d.marksReads || isWritten
		return true
	}
	if isWritten && !d.marksReads {
		return true
	}
	d.keep(undeclaredReply{reply: got, operation: "get", pattern: got.loosePattern(nil)})
	return false
}

// noteTask notes the reply to a task. If the lab misses the confirmations of tasks, it cannot check the members against them.
func (in *interpreter) noteTask(t harness.Task, request string, it item, got reply, nodes []string) {
	d := &in.doubts
	d.mu.Lock()
	defer d.mu.Unlock()

	switch {
	case !got.status.isPositive() || it.meaning == notExecuted || it.meaning == follower:
	case it.meaning == undeclared:
		d.keep(undeclaredReply{reply: got, operation: string(t), pattern: got.taskPattern(nodes), task: request})
	default:
		d.settledTasks = sets.Union(d.settledTasks, []string{request})
	}
}

// question returns nil if the description has covered all replies so far.
func (in *interpreter) question() error {
	d := &in.doubts
	d.mu.Lock()
	defer d.mu.Unlock()

	open := sets.Filter(d.undeclared, func(u undeclaredReply) bool { return !slices.Contains(d.settledTasks, u.task) })
	if len(open) == 0 && d.trialLoss != nil {
		return control.Question{Why: d.trialLoss.Error()}
	} else if len(open) == 0 {
		return nil
	}

	var replies, wide []string
	for _, u := range open {
		replies = sets.Union(replies, []string{u.reply.String()})
		wide = sets.Union(wide, in.wideItems(u))
	}

	// No effect settles a reply: a write that has none was either refused or lost.
	why := in.store.wrong(string(unknown), "these undeclared replies may hide a lost write, a lost key or a corrupt value: %s · "+
		"declare any that is no refusal or timeout first, as in %s", strings.Join(replies, " · "), in.successLine(open[0]))
	return control.Question{Why: why.Error(), Unknown: in.store.lineWith(unknown, wide...).inYAML(), IsOfGRPC: in.store.GRPC != nil}
}

// successLine shows how to declare a reply as a success. If the store has another reply for that, this one may well be a refusal, which
// would cause false violations there. The line then has a placeholder for the text.
func (in *interpreter) successLine(u undeclaredReply) Line {
	success := confirmed
	if !u.status.isPositive() {
		success = missing
	}

	pattern := u.pattern
	hasOther := len(in.store.Replies.items(success)) > 0 || success == confirmed && in.doubts.confirmsEmpty
	if hasOther {
		pattern = fmt.Sprint(u.status, " TEXT")
	}
	return in.store.lineWith(success, u.operation+" "+pattern)
}

// wideItems returns items of Unknown for a reply and all others like it, so that the next error text raises no new question. Unknown
// causes no false violation. So an item has the whole status, except for what is declared, unless that would take in the reads.
func (in *interpreter) wideItems(u undeclaredReply) (items []string) {
	narrow := []string{u.operation + " " + u.pattern}
	if u.task != "" || !u.status.isPositive() {
		return narrow
	}

	if u.operation == "get" {
		field := in.flippedField(u.reply)
		if field == "" && !in.doubts.marksReads {
			return narrow
		}
		items = []string{strings.TrimSpace(fmt.Sprint("get ", u.status, " ", field)) + in.exceptions("get", u.status)}
	} else {
		for _, kind := range sets.Except(in.store.Kinds(), []linearizability.Kind{linearizability.Get}) {
			items = append(items, fmt.Sprint(kind, " ", u.status, in.exceptions(string(kind), u.status)))
		}
	}

	// A declared item may cover the whole status, or have exceptions of its own.
	items = sets.Filter(items, func(written string) bool { return !strings.Contains(written+" ", " ! ") })
	matches := func(written string) bool {
		it, err := parseItem(unknown, written)
		return err == nil && it.appliesTo(u.operation) && it.matches(u.reply)
	}
	if !slices.ContainsFunc(items, matches) {
		return narrow
	}
	return items
}

// exceptions returns the end of an item that leaves out the declared replies with a status.
func (in *interpreter) exceptions(operation string, status code) string {
	var texts []string
	for _, it := range in.items {
		if it.status == status && it.appliesTo(operation) && it.meaning != unknown && it.meaning != follower {
			texts = sets.Union(texts, []string{" !" + it.text})
		}
	}
	if in.doubts.confirmsEmpty {
		texts = sets.Union(texts, []string{" !=" + status.emptyBody()})
	}
	return strings.Join(texts, "")
}

var trueField = regexp.MustCompile(`("\w+": ?)true`)

// flippedField returns a text such as "ok":false if the reply has it, and Confirmed has the opposite.
func (in *interpreter) flippedField(got reply) string {
	for _, field := range trueField.FindAllStringSubmatch(strings.Join(in.store.Replies.Confirmed, " "), -1) {
		if strings.Contains(got.text(), field[1]+"false") {
			return field[1] + "false"
		}
	}
	return ""
}
