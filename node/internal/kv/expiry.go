package kv

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/tidwall/btree"

	"raftlab/node/internal/format"
	"raftlab/raft"
)

// The store reads no clock. It has a clock of its own, which only a Tick in the log advances. The first Tick after a write starts the time
// of the key, and a later Tick deletes the key unless another write has replaced it. All nodes therefore delete a key at the same entry.

// These constants limit the TTL of a write.
const (
	TTLMin = 100 * time.Millisecond
	TTLMax = 365 * 24 * time.Hour
)

// One Tick starts and deletes only so many keys, because it delays the entries behind it. A change needs a new format level.
const (
	tickStartsMax  = 8192
	tickDeletesMax = 2048
)

// Tick is the command with which a leader tells the time. It requires format level format.Expiry on every node.
type Tick struct {
	// Term is the term in which the leader has measured Now. In an entry of another term, the Tick does nothing.
	Term raft.Term
	// Now is Timers.Now at some moment of this term, plus the time that has passed since.
	Now time.Duration
	// Applied is an entry that was applied before the leader measured Now. The Tick starts the time only of writes up to this entry,
	// because it may have waited for long on its way to the log.
	Applied raft.Index
}

const tickBytes = 2 + 3*8

// AppendBinary appends the encoding: format.Expiry and kindTick (1 byte each), then the fields (8 bytes each, big-endian).
func (t Tick) AppendBinary(b []byte) ([]byte, error) {
	if t.Now < 0 {
		return b, fmt.Errorf("%w: the time %v of a tick is negative", ErrMalformed, t.Now)
	}
	b = binary.BigEndian.AppendUint64(append(b, byte(format.Expiry), kindTick), uint64(t.Term))
	b = binary.BigEndian.AppendUint64(b, uint64(t.Now))
	return binary.BigEndian.AppendUint64(b, uint64(t.Applied)), nil
}

func decodeTick(b []byte) (*Tick, error) {
	r := reader{rest: b[2:]}
	t := &Tick{Term: raft.Term(r.number(8)), Now: time.Duration(r.number(8)), Applied: raft.Index(r.number(8))}
	if len(b) != tickBytes || t.Now < 0 {
		return nil, fmt.Errorf("%w: a tick must have %d bytes, and a time that is not negative", ErrMalformed, tickBytes)
	}
	return t, nil
}

func validTTL(ttl time.Duration) bool { return ttl == 0 || ttl >= TTLMin && ttl <= TTLMax }

// timer is the time of one write with a TTL. A timer never changes.
type timer struct {
	key     string
	written raft.Index // the entry that made the timer; after a renewal or KeepTTL, it differs from Item.ModIndex
	ttl     time.Duration
	ends    time.Duration // on the clock of the store; 0 until a Tick has started the timer
	role    role          // it is no field of Item, which has no room left in its size class
}

func (t *timer) before(o *timer) bool {
	if c := cmp.Or(cmp.Compare(t.ends, o.ends), cmp.Compare(t.written, o.written)); c != 0 {
		return c < 0
	}
	return strings.Compare(t.key, o.key) < 0
}

// sum is the part of Item.sum that belongs to the timer.
func (t *timer) sum() setHash {
	if t == nil {
		return 0
	}
	var b [3 * 8]byte
	binary.BigEndian.PutUint64(b[0:], uint64(t.written))
	binary.BigEndian.PutUint64(b[8:], uint64(t.ttl))
	binary.BigEndian.PutUint64(b[16:], uint64(t.ends))
	var digest xxhash.Digest
	digest.Reset()
	digest.Write(b[:])
	digest.WriteString(t.key)
	if t.role != roleUnstated {
		digest.Write([]byte{byte(t.role)})
	}
	return setHash(digest.Sum64())
}

// TTL returns the TTL of the last write, or 0 if the key does not expire.
func (i Item) TTL() time.Duration {
	if i.timer == nil {
		return 0
	}
	return i.timer.ttl
}

// TimeLeft returns the time until an item expires, at least a millisecond, or 0 if it does not expire. The result is too high by the time
// since the last Tick.
func (s *Store) TimeLeft(item Item) time.Duration {
	t := item.timer
	if t == nil || t.ends == 0 {
		return item.TTL()
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	return max(time.Millisecond, min(t.ends-s.timers.now, t.ttl)) // the clock is 0 again if the last such key has gone meanwhile
}

func (i *Item) withTimer(t *timer) *Item {
	with := *i
	with.timer, with.sum = t, i.sum-i.timer.sum()+t.sum()
	return &with
}

// written returns an item as a command with this head writes it over `old`. Both items may be nil. For keepTTL, see Command.KeepTTL.
func (h Head) written(key string, item, old *Item, keepTTL bool) *Item {
	if keepTTL && old != nil && old.timer != nil {
		item = item.withTimer(old.timer)
	}
	if item == nil || item.timer == nil {
		return item
	}

	role := h.roleOf(key, item, old)
	if role == item.timer.role {
		return item
	}
	declared := *item.timer
	declared.role = role
	return item.withTimer(&declared)
}

// renewed returns the item after a Renew in the entry at `index`.
func (i *Item) renewed(index raft.Index) *Item {
	if i.timer == nil {
		return i
	}
	return i.withTimer(&timer{key: i.timer.key, written: index, ttl: i.timer.ttl, role: i.timer.role})
}

// timersApart returns 1 if the timer and the value come from different entries, which only format.Renewals can express. The item may
// be nil.
func (i *Item) timersApart() int {
	return int(oneIf(i != nil && i.timer != nil && i.timer.written != i.ModIndex))
}

// rolesStated returns 1 if the item has a role, which only format.Explicit can express. The item may be nil.
func (i *Item) rolesStated() int { return int(oneIf(i.role() != roleUnstated)) }

// rolesGuarded returns 1 if the item has roleGuarded, which only format.Guarded can express. The item may be nil.
func (i *Item) rolesGuarded() int { return int(oneIf(i.role() == roleGuarded)) }

// renew stores the result of Item.renewed, which is nil for a missing key.
func (s *state) renew(key string, item *Item) {
	if item != nil && item.timer != nil {
		old := s.set(key, item)
		*s.changes = append(*s.changes, Change{Key: key, Item: item, Old: old, Renewed: true})
	}
}

// timers has the timer of each key that expires. The timers that have not started come first.
type timers struct {
	byEnd   *btree.BTreeG[*timer]
	count   int
	waiting int           // timers that have not started
	apart   int           // see Item.timersApart
	stated  int           // timers with a role
	guarded int           // timers with roleGuarded
	now     time.Duration // the clock of the store; 0 without timers, so that such a state needs no newer format level
}

func newTimers() timers {
	return timers{byEnd: btree.NewBTreeGOptions((*timer).before, btree.Options{NoLocks: true})}
}

// replace exchanges the timer of a key. Either may be nil.
func (t *timers) replace(old, with *timer) {
	if old != nil {
		t.byEnd.Delete(old)
		t.count--
		if old.ends == 0 {
			t.waiting--
		}
	}
	if with != nil {
		t.byEnd.Set(with)
		t.count++
		if with.ends == 0 {
			t.waiting++
		}
	}
	if t.count == 0 {
		t.now = 0
	}
}

// first returns the timers from the end time `from` on, as long as they fit. After `most` timers, it still completes their write.
func (t *timers) first(from time.Duration, most int, fits func(*timer) bool) (found []*timer) {
	t.byEnd.Ascend(&timer{ends: from}, func(next *timer) bool {
		if !fits(next) || len(found) >= most && found[len(found)-1].written != next.written {
			return false
		}
		found = append(found, next)
		return true
	})
	return found
}

// applyTick advances the clock, starts the timers of new writes, and deletes the keys whose time is over.
func (s *state) applyTick(result Result, t *Tick) Result {
	if t.Term != result.Term { // a deposed leader has forwarded it, and the new leader has its own count of the time
		return result
	}
	result.Done = true
	if s.timers.count == 0 {
		return result
	}
	now := max(s.timers.now, t.Now)
	s.timers.now = now
	for _, waiting := range s.timers.first(0, tickStartsMax, func(w *timer) bool { return w.ends == 0 && w.written <= t.Applied }) {
		old, _ := s.items.Get(waiting.key)
		started := *waiting
		started.ends = now + started.ttl
		s.set(waiting.key, old.withTimer(&started))
	}
	for _, over := range s.timers.first(1, tickDeletesMax, func(o *timer) bool { return o.ends <= now }) {
		old := s.set(over.key, nil)
		*s.changes = append(*s.changes, Change{Key: over.key, Old: old, Expired: true})
	}
	return result
}

// Timers describes the keys that expire, after the entry At.
type Timers struct {
	At      Position
	Keys    int           // number of keys with a TTL
	Now     time.Duration // the clock of the store
	Waiting bool          // some key waits for the Tick that starts its time
	Backlog bool          // more keys wait than one Tick starts
	Next    time.Duration // when the first started time is over; 0 if none has started
}

// Timers returns what a leader must know to decide on its next Tick.
func (s *Store) Timers() Timers {
	s.mu.RLock()
	defer s.mu.RUnlock()
	t := Timers{At: s.at, Keys: s.timers.count, Now: s.timers.now, Waiting: s.timers.waiting > 0, Backlog: s.timers.waiting > tickStartsMax}
	if t.Keys > 0 {
		s.timers.byEnd.Ascend(&timer{ends: 1}, func(next *timer) bool {
			t.Next = next.ends
			return false
		})
	}
	return t
}
