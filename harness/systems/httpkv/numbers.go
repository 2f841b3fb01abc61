package httpkv

import (
	"hash/maphash"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"raftlab/linearizability"
)

// numbers finds refusals that differ from a success only in a number, as 2 does from 1. Such a number may as well be an index or a term, so
// only the gets can tell. A reply is doubtful if a get has overlooked its write, and it does not fit the replies to the writes that gets
// have seen. A store that has no bug and no such refusal gives no doubt, because its gets overlook nothing.
type numbers struct {
	mu sync.Mutex

	keys       map[string]*keyWrites
	spans      map[place]span // of the writes that a get has seen
	overlooked []*write
}

// write is one that only the status of its reply has confirmed.
type write struct {
	kind        linearizability.Kind
	sent, ended time.Time
	reply       reply
	numbers     []int // how many the reply has, and then these

	isSeen, isOverlooked bool
}

type keyWrites struct {
	recent []*write
	of     map[uint64]*write // the last write of each value, by its hash; a delete writes the empty value

	mayBeDeleted bool
}

// recentMax keeps a get quick although its store stays stale.
const recentMax = 16

// place is a position in write.numbers.
type place struct {
	kind     linearizability.Kind
	position int
}

type span struct {
	min, max int
	example  reply
}

var (
	valueSeed = maphash.MakeSeed()
	// wholeNumber is no part of a name, a value, an address or a fraction.
	wholeNumber = regexp.MustCompile(`(?:^|[^\w.-])(-?\d{1,9})\b`)
)

func newWrite(op linearizability.Operation, sent time.Time, got reply) *write {
	text := withoutLarge(string(got.body), op.Value)
	text = text[:min(len(text), shownMax)]
	w := &write{kind: op.Kind, sent: sent, ended: time.Now(), reply: reply{got.status, []byte(text)}}

	found := wholeNumber.FindAllStringSubmatch(strings.ReplaceAll(text, op.Key, "k0"), -1)
	w.numbers = []int{len(found)}
	for _, match := range found {
		number, _ := strconv.Atoi(match[1]) // the pattern allows nothing else
		w.numbers = append(w.numbers, number)
	}
	return w
}

// The caller of key holds the lock.
func (n *numbers) key(name string) *keyWrites {
	if n.keys == nil {
		n.keys = map[string]*keyWrites{}
		n.spans = map[place]span{}
	}
	if n.keys[name] == nil {
		n.keys[name] = &keyWrites{of: map[uint64]*write{}}
	}
	return n.keys[name]
}

func (n *numbers) noteSent(op linearizability.Operation) {
	if op.Kind != linearizability.Delete {
		return
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	n.key(op.Key).mayBeDeleted = true
}

func (n *numbers) noteWrite(op linearizability.Operation, sent time.Time, got reply) {
	w := newWrite(op, sent, got)
	n.mu.Lock()
	defer n.mu.Unlock()

	key := n.key(op.Key)
	key.of[maphash.String(valueSeed, op.Value)] = w
	key.recent = append(key.recent[max(0, len(key.recent)+1-recentMax):], w)
}

// noteRead takes in a get. The empty value stands for a missing key.
func (n *numbers) noteRead(name, value string, sent time.Time) {
	n.mu.Lock()
	defer n.mu.Unlock()

	key := n.key(name)
	var since time.Time // a key is missing from the start
	source := key.of[maphash.String(valueSeed, value)]
	if source != nil {
		n.see(source)
		since = source.ended
	}

	sourceIsUnclear := value == "" && key.mayBeDeleted || value != "" && source == nil // a write without a reply may be the latest
	if sourceIsUnclear {
		return
	}
	for _, w := range key.recent {
		if !w.isOverlooked && w.sent.After(since) && w.ended.Before(sent) {
			w.isOverlooked = true
			n.overlooked = append(n.overlooked, w)
		}
	}
}

// The caller of see holds the lock.
func (n *numbers) see(w *write) {
	if w.isSeen {
		return
	}

	w.isSeen = true
	for i, number := range w.numbers {
		at := place{w.kind, i}
		s, isKnown := n.spans[at]
		if !isKnown {
			s = span{number, number, w.reply}
		}
		n.spans[at] = span{min(s.min, number), max(s.max, number), s.example}
	}
}

// doubtful returns an overlooked write whose reply has a code, and the reply to a write that was seen. An index can be outside its span too,
// after a store has lost the end of its log. But it is above zero, comes once, and its span has several numbers.
func (n *numbers) doubtful() *differing {
	n.mu.Lock()
	defer n.mu.Unlock()

	type placed struct {
		place
		number int
	}
	hasCome := map[placed]bool{}
	for _, w := range n.overlooked {
		for i, number := range w.numbers {
			at := place{w.kind, i}
			s, isKnown := n.spans[at]
			if !isKnown || s.min <= number && number <= s.max {
				continue
			}

			if number <= 0 || s.min == s.max || hasCome[placed{at, number}] {
				return &differing{w.kind, s.example, w.reply}
			}
			hasCome[placed{at, number}] = true
		}
	}
	return nil
}
