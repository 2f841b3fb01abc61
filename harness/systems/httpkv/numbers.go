package httpkv

import (
	"hash/maphash"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"raftlab/linearizability"
)

// numbers finds refusals that differ from a success only in a number, as 2 does from 1. Such a number may as well be an index or a term, so
// only the gets can tell. A get misses a write if it returns an older value, which no get of a linearizable store does.
type numbers struct {
	clock atomic.Uint64

	mu     sync.Mutex
	keys   map[string]*keyWrites
	judged []*write // those that a get has seen or missed
}

// moment orders requests and replies. In virtual time, a reply and the next request have the same time.
type moment uint64

func (n *numbers) now() moment { return moment(n.clock.Add(1)) }

// write is one that only the status of its reply has confirmed.
type write struct {
	kind        linearizability.Kind
	sent, ended moment
	reply       reply
	numbers     []int // how many the reply has, and then these

	isJudged, isSeen bool
}

func (w *write) isMissed() bool { return !w.isSeen }

type keyWrites struct {
	recent []*write
	of     map[uint64]*write // the last write of each value, by its hash; a delete writes the empty value

	isMissing   bool   // for the last get, and no write has come since
	openDeletes int    // these may still take effect
	lastDelete  moment // the end of the others
}

// recentMax keeps a get quick although its store stays stale.
const recentMax = 16

// place is a position in write.numbers.
type place struct {
	kind     linearizability.Kind
	position int
}

var (
	valueSeed = maphash.MakeSeed()
	// token keeps a name, a value and a fraction in one piece.
	token = regexp.MustCompile(`[\w.-]*\w`)
	// dataName says that the number after it is no code, unless it is zero or negative.
	dataName = regexp.MustCompile(`(?i)^\D*((term|epoch|index|rev|version|node|leader|time|took|duration)\D*|ms)$`)
)

func newWrite(op linearizability.Operation, sent, ended moment, got reply) *write {
	text := withoutLarge(string(got.body), op.Value)
	text = text[:min(len(text), shownMax)]
	w := &write{kind: op.Kind, sent: sent, ended: ended, reply: reply{got.status, []byte(text)}}

	var found []int
	name := ""
	for _, word := range token.FindAllString(strings.ReplaceAll(text, op.Key, "k0"), -1) {
		number, err := strconv.Atoi(word)
		switch {
		case err != nil:
		case dataName.MatchString(name):
			found = append(found, min(number, 1))
		default:
			found = append(found, number)
		}
		name = word
	}
	w.numbers = append([]int{len(found)}, found...)
	return w
}

// The caller of key holds the lock.
func (n *numbers) key(name string) *keyWrites {
	if n.keys == nil {
		n.keys = map[string]*keyWrites{}
	}
	if n.keys[name] == nil {
		n.keys[name] = &keyWrites{of: map[uint64]*write{}}
	}
	return n.keys[name]
}

func (n *numbers) noteSent(op linearizability.Operation) moment {
	if op.Kind == linearizability.Delete {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.key(op.Key).openDeletes++
	}
	return n.now()
}

func (n *numbers) noteEnded(op linearizability.Operation, outcome linearizability.Outcome) {
	if op.Kind != linearizability.Delete || outcome == linearizability.Unknown {
		return
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	key := n.key(op.Key)
	key.openDeletes--
	key.lastDelete = n.now()
}

func (n *numbers) noteWrite(op linearizability.Operation, sent moment, got reply) {
	if op.Once != "" { // an earlier attempt may have had the effect
		return
	}

	w := newWrite(op, sent, n.now(), got)
	n.mu.Lock()
	defer n.mu.Unlock()

	key := n.key(op.Key)
	if op.Kind == linearizability.Delete && key.isMissing { // no get can tell whether it was executed
		return
	}

	key.isMissing = false
	key.of[maphash.String(valueSeed, op.Value)] = w
	key.recent = append(key.recent[max(0, len(key.recent)+1-recentMax):], w)
}

// noteRead takes in a get. The empty value stands for a missing key.
func (n *numbers) noteRead(name, value string, sent moment) {
	n.mu.Lock()
	defer n.mu.Unlock()

	key := n.key(name)
	key.isMissing = value == ""

	hash := maphash.String(valueSeed, value)
	if key.of[hash] == nil { // its write has no such reply, but has taken effect by now
		key.of[hash] = &write{ended: n.now(), isJudged: true}
	}
	source := key.of[hash]
	source.isSeen = true
	n.judge(source)

	since := source.ended
	if value == "" {
		if key.openDeletes > 0 {
			return
		}
		since = key.lastDelete
	}
	for _, w := range key.recent {
		if since < w.sent && w.ended < sent {
			n.judge(w)
		}
	}
}

// The caller of judge holds the lock.
func (n *numbers) judge(w *write) {
	if !w.isJudged {
		w.isJudged = true
		n.judged = append(n.judged, w)
	}
}

// tally counts the writes whose replies have one number at one place.
type tally struct {
	seen, missed int
	example      reply
}

// doubtful returns a reply with a code whose writes the gets have missed, and the reply to a write that they have seen.
func (n *numbers) doubtful() *differing {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !slices.ContainsFunc(n.judged, (*write).isMissed) {
		return nil
	}

	var places []place
	tallies := map[place]map[int]tally{}
	for _, w := range n.judged {
		for i, number := range w.numbers {
			at := place{w.kind, i}
			if tallies[at] == nil {
				places = append(places, at)
				tallies[at] = map[int]tally{}
			}

			t := tallies[at][number]
			t.example = w.reply
			if w.isSeen {
				t.seen++
			} else {
				t.missed++
			}
			tallies[at][number] = t
		}
	}

	for _, at := range places {
		if success, code, isFound := findCode(tallies[at]); isFound {
			return &differing{at.kind, success, code}
		}
	}
	return nil
}

// findCode looks among the numbers of one place for one whose writes were mostly missed, and that is neither an index nor a term.
func findCode(tallies map[int]tally) (success, code reply, isFound bool) {
	var good, bad []int
	seen, missed := 0, 0
	for _, number := range slices.Sorted(maps.Keys(tallies)) {
		if t := tallies[number]; t.missed > t.seen {
			bad = append(bad, number)
			missed += t.missed
		} else {
			good = append(good, number)
			seen += t.seen
		}
	}
	if len(good) == 0 {
		return reply{}, reply{}, false
	}

	isConstant := len(good) == 1
	isIndex := !isConstant && 2*len(good) > seen // it seldom comes twice
	for _, number := range bad {
		isRepeated := tallies[number].missed > 1 && 4*tallies[number].missed >= missed // among many, a duration repeats by chance
		mayBeTerm := !isIndex && good[0] < number && number < good[len(good)-1]
		if !mayBeTerm && (isConstant || isRepeated || number <= 0) {
			return tallies[good[0]].example, tallies[number].example, true
		}
	}
	return reply{}, reply{}, false
}

// checkNumbers returns an error if a number in a reply that has counted as a success may stand for a refusal.
func (s *System) checkNumbers() error {
	d := s.numbers.doubtful()
	if d == nil {
		return nil
	}
	return s.wrong(string(notExecuted), "gets see a %s with the first of these replies, and miss one with the second; if the second is a "+
		"refusal, add its status code and a text of its body to this field; if both confirm the write, the store may have a bug: add them "+
		"in this form to confirmed, and the run gets its verdict · %s · %s", d.kind, d.first, d.other)
}
