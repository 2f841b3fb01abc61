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
// only later operations can tell. A get or a cas misses a write if it finds an older value, and so does a cas that expects the only value
// that the key can have, but finds another. Neither happens in a linearizable store, because clients write each value only once.
type numbers struct {
	clock atomic.Uint64

	mu     sync.Mutex
	keys   map[string]*keyWrites
	judged []*write // those that were seen or missed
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

	expected  *write // by a cas
	swappedBy *write // the last cas that claims to have replaced the value

	isJudged, isSeen bool
}

func (w *write) isMissed() bool { return !w.isSeen }

type keyWrites struct {
	recent []*write
	of     map[uint64]*write // the last write of each value, by its hash; a delete writes the empty value

	isMissing   bool   // for the last get, and no write has come since
	openDeletes int    // these may still take effect
	lastDelete  moment // the end of the others

	open             map[moment]uint64 // the hashes of all writes that may still take effect, by the moment of their request
	last, lastButOne moment            // the ends of the others, unless they had no effect
}

func (k *keyWrites) noteEffect(by moment) { k.lastButOne, k.last = k.last, by }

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
		n.keys[name] = &keyWrites{of: map[uint64]*write{}, open: map[moment]uint64{}}
	}
	return n.keys[name]
}

func isWrite(op linearizability.Operation) bool {
	return op.Kind == linearizability.Put || op.Kind == linearizability.Delete || op.Kind == linearizability.CAS
}

func (n *numbers) noteSent(op linearizability.Operation) moment {
	if !isWrite(op) {
		return n.now()
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	key, sent := n.key(op.Key), n.now()
	key.open[sent] = maphash.String(valueSeed, op.Value)
	if op.Kind == linearizability.Delete {
		key.openDeletes++
	}
	return sent
}

func (n *numbers) noteEnded(op linearizability.Operation, sent moment, result linearizability.Result) {
	if !isWrite(op) || result.Outcome == linearizability.Unknown {
		return
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	key := n.key(op.Key)
	delete(key.open, sent)
	if op.Kind == linearizability.Delete {
		key.openDeletes--
		key.lastDelete = n.now()
	}

	switch {
	case result.Outcome != linearizability.OK:
	case op.Kind != linearizability.CAS || result.Swapped:
		key.noteEffect(n.now())
	case op.Once == "": // a mismatch, and not that of an earlier attempt
		w := key.of[maphash.String(valueSeed, op.Expect)]
		if w != nil && w.ended < sent && len(key.open) == 0 && key.lastButOne < w.sent { // no other write can have come after it
			n.judge(w)
		}
	}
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

	if op.Kind == linearizability.CAS {
		n.noteSwap(key, op.Expect, w)
	}

	key.isMissing = false
	key.of[maphash.String(valueSeed, op.Value)] = w
	key.recent = append(key.recent[max(0, len(key.recent)+1-recentMax):], w)
}

// noteSwap takes in a cas that may itself be a refusal. So it does not vouch for the expected write until it is seen, and if it misses a
// write, both count as missed until one is seen. The caller holds the lock.
func (n *numbers) noteSwap(key *keyWrites, expect string, cas *write) {
	source := n.sourceOf(key, expect)
	if n.missBetween(key, source.ended, cas.sent) {
		n.judge(cas)
	}
	if source.swappedBy != nil { // even if the two overlap, only one can have found the value
		n.judge(source.swappedBy)
		n.judge(cas)
	}
	cas.expected, source.swappedBy = source, cas
}

// noteRead takes in a get, or the expected value of a cas that has surely swapped. The empty value stands for a missing key.
func (n *numbers) noteRead(name, value string, sent moment) {
	n.mu.Lock()
	defer n.mu.Unlock()

	key := n.key(name)
	key.isMissing = value == ""

	source := n.sourceOf(key, value)
	for w := source; w != nil && !w.isSeen; w = w.expected {
		w.isSeen = true
		n.judge(w)
	}

	if value == "" {
		if key.openDeletes == 0 {
			n.missBetween(key, key.lastDelete, sent)
		}
		return
	}
	n.missBetween(key, source.ended, sent)

	hash, open := maphash.String(valueSeed, value), len(key.open)
	maps.DeleteFunc(key.open, func(_ moment, written uint64) bool { return written == hash })
	if len(key.open) < open {
		key.noteEffect(n.now())
	}
}

// sourceOf returns the write of a value that the key has had. The caller holds the lock.
func (n *numbers) sourceOf(key *keyWrites, value string) *write {
	hash := maphash.String(valueSeed, value)
	if key.of[hash] == nil { // its write has no such reply, but has taken effect by now
		key.of[hash] = &write{ended: n.now(), isJudged: true}
	}
	return key.of[hash]
}

// missBetween judges the writes that lie wholly between two moments, and reports whether there are any. The caller holds the lock.
func (n *numbers) missBetween(key *keyWrites, since, until moment) (hasMissed bool) {
	for _, w := range key.recent {
		if since < w.sent && w.ended < until {
			n.judge(w)
			hasMissed = true
		}
	}
	return hasMissed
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

// doubtful returns a reply with a code whose writes the clients have missed, and the reply to a write that they have seen.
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
	return s.wrong(string(notExecuted), "clients see a %s with the first of these replies, and miss one with the second; if the second is a "+
		"refusal, add its status code and a text of its body to this field; if both confirm the write, the store may have a bug: add them "+
		"in this form to confirmed, and the run gets its verdict · %s · %s", d.kind, d.first, d.other)
}
