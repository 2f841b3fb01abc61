package kv

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"time"

	"raftlab/node/internal/format"
	"raftlab/raft"
)

// ErrDamagedSnapshot means that the bytes are not a valid snapshot.
var ErrDamagedSnapshot = errors.New("kv: damaged snapshot")

// Restore replaces the state of the store with the state in a snapshot. If Restore returns an error, the store keeps its old
// state. Restore verifies the new state before it replaces the old one, so both states are in memory for a moment; see Unload.
//
// Restore allocates memory only as bytes arrive, because a length in a damaged snapshot may be wrong.
func (s *Store) Restore(from io.Reader) error {
	r := &snapshotReader{from: bufio.NewReaderSize(from, 8<<10), alarm: s.alarm}
	restored, err := r.state()
	if err == nil {
		err = r.end(restored.hash())
	}
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if restored.at.Index < s.at.Index {
		return fmt.Errorf("kv: the snapshot ends at entry %d, but the store has already applied entry %d", restored.at.Index, s.at.Index)
	}
	restored.sessions.max = s.sessions.max // a snapshot does not contain the maximum number of sessions
	s.state = restored
	s.recent = recentHashes{} // the old hashes belong to entries before the snapshot
	s.recent.add(s.at.Index, s.hash())
	s.unloadedLevel = 0
	s.reportJump()
	return nil
}

// SkipTo makes the entry after `index` the next entry to apply. A new cluster that continues with a backup uses only higher indexes than
// the old cluster.
func (s *Store) SkipTo(index raft.Index) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.at.Index = max(s.at.Index, index)
	s.recent = recentHashes{}
	s.recent.add(s.at.Index, s.hash())
	s.reportJump()
}

// Check returns an error if Restore would refuse the snapshot, or if the last entry in the snapshot is not `index`. Check
// keeps no item, because a second state may not fit into the memory.
func (s *Store) Check(from io.Reader, index raft.Index) error {
	r := &snapshotReader{from: bufio.NewReaderSize(from, 8<<10), onlyCheck: true}
	checked, err := r.state()
	if err == nil {
		err = r.end(checked.hash())
	}
	if err != nil {
		return err
	}
	if at := checked.at.Index; at != index {
		return fmt.Errorf("kv: the snapshot should end at entry %d, but ends at entry %d", index, at)
	}
	return nil
}

// snapshotReader reads the fields of a snapshot and computes its checksum.
type snapshotReader struct {
	from   *bufio.Reader
	crc    uint32
	offset int64
	buffer [1 << 10]byte

	alarm     *memoryAlarm // may be nil
	onlyCheck bool         // the state gets the hash of the items, but not the items
	lastKey   string       // of the previous item
}

func (r *snapshotReader) damaged(format string, args ...any) error {
	return fmt.Errorf("%w: before byte %d: %s", ErrDamagedSnapshot, r.offset, fmt.Sprintf(format, args...))
}

func (r *snapshotReader) fill(b []byte) error {
	n, err := io.ReadFull(r.from, b)
	r.offset += int64(n)
	r.crc = crc32.Update(r.crc, castagnoli, b[:n])
	switch {
	case err == io.EOF, err == io.ErrUnexpectedEOF:
		return r.damaged("the snapshot ends too early")
	case err != nil:
		return fmt.Errorf("kv: read snapshot: %w", err)
	}
	return nil
}

// take returns the next `n` bytes of the snapshot. The next call of take overwrites them.
func (r *snapshotReader) take(n int) ([]byte, error) {
	b := r.buffer[:n]
	return b, r.fill(b)
}

func (r *snapshotReader) state() (state, error) {
	s := newState(SessionsMax)
	head, err := r.take(snapshotHeadBytes)
	if err != nil {
		return s, err
	}
	if string(head[:len(snapshotMagic)]) != snapshotMagic {
		return s, r.damaged("the snapshot does not begin with %q", snapshotMagic)
	}
	level := format.Level(head[len(snapshotMagic)])
	switch {
	case level > format.Latest:
		return s, &format.NewerError{What: "the snapshot", Needs: level, Has: format.Latest}
	case level != format.First && level < format.Transactions:
		return s, r.damaged("no release has written snapshots of version %d", level)
	}
	fields := reader{rest: head[len(snapshotMagic)+1:]}
	s.at = Position{Index: raft.Index(fields.number(8)), Term: raft.Term(fields.number(8))}
	s.chain.sum = fields.number(8)
	items, sessions := fields.number(8), fields.number(4)
	if sessions > SessionsMax {
		return s, r.damaged("the snapshot has %d sessions, must have at most %d", sessions, SessionsMax)
	}
	if level >= format.Expiry {
		if s.timers.now, err = r.duration(); err != nil {
			return s, err
		}
	}
	for range items { // allocate no memory in advance, because the number of items may be wrong
		if err := r.item(&s, level); err != nil {
			return s, err
		}
		r.alarm.check(s.itemsBytes)
	}
	for range sessions {
		if err := r.session(&s, level); err != nil {
			return s, err
		}
	}
	if level >= format.Strict {
		err = r.traces(&s.sessions.traces, s.at.Index, level)
		if err != nil {
			return s, err
		}
	}
	if level >= format.LockNames {
		err = s.lockNames.read(r)
		if err != nil {
			return s, err
		}
	}
	if s.timers.count == 0 && s.timers.now != 0 {
		return s, r.damaged("the snapshot has a clock, but no key that expires")
	}
	if s.level() != level {
		return s, r.damaged("the snapshot has version %d, but its content needs version %d", level, s.level())
	}
	return s, nil
}

func (r *snapshotReader) item(s *state, level format.Level) error {
	b, err := r.take(2)
	if err != nil {
		return err
	}
	keyBytes := int(binary.BigEndian.Uint16(b))
	if keyBytes == 0 || keyBytes > KeyBytesMax {
		return r.damaged("a key has %d bytes, must have 1 to %d", keyBytes, KeyBytesMax)
	}
	if b, err = r.take(keyBytes + 1); err != nil {
		return err
	}
	key, contentTypeBytes := string(b[:keyBytes]), int(b[keyBytes])
	if key <= r.lastKey {
		return r.damaged("keys out of order: %q follows %q", key, r.lastKey)
	}
	r.lastKey = key
	if b, err = r.take(contentTypeBytes + 8 + 4); err != nil {
		return err
	}
	item := &Item{ContentType: intern(b[:contentTypeBytes]), ModIndex: raft.Index(binary.BigEndian.Uint64(b[contentTypeBytes:]))}
	valueBytes := binary.BigEndian.Uint32(b[contentTypeBytes+8:])
	switch {
	case item.ModIndex == 0 || item.ModIndex > s.at.Index:
		return r.damaged("key %q was written at entry %d, but the snapshot ends at entry %d", key, item.ModIndex, s.at.Index)
	case valueBytes > ValueBytesMax:
		return r.damaged("the value of %q has %d bytes, must have at most %d", key, valueBytes, ValueBytesMax)
	}
	item.Value = make([]byte, valueBytes)
	if err := r.fill(item.Value); err != nil {
		return err
	}
	if level >= format.Expiry {
		if item.timer, err = r.timer(s, level, key, item.ModIndex); err != nil {
			return err
		}
	}
	item.sum = itemSum(key, item)
	s.itemsSum += item.sum
	if !r.onlyCheck {
		s.items.Load(key, item)
		s.itemsBytes += item.memory(key)
	}
	s.timers.apart += item.timersApart()
	s.timers.stated += item.rolesStated()
	s.timers.guarded += item.rolesGuarded()
	return nil
}

// timer reads the timer of an item, and adds it to the state. It returns nil if the key does not expire.
func (r *snapshotReader) timer(s *state, level format.Level, key string, written raft.Index) (*timer, error) {
	ttl, err := r.duration()
	if err != nil || ttl == 0 {
		return nil, err
	}
	t := &timer{key: key, written: written, ttl: ttl}
	if t.ends, err = r.duration(); err != nil {
		return nil, err
	}
	if level >= format.Renewals {
		b, err := r.take(8)
		if err != nil {
			return nil, err
		}
		t.written = raft.Index(binary.BigEndian.Uint64(b))
	}
	if level >= format.Explicit {
		b, err := r.take(1)
		if err != nil {
			return nil, err
		}
		t.role = role(b[0])
	}
	if t.role > roleGuarded {
		return nil, r.damaged("key %q has the unknown role %d", key, t.role)
	}
	if t.written == 0 || t.written > s.at.Index {
		return nil, r.damaged("the time of key %q began at entry %d, but the snapshot ends at entry %d", key, t.written, s.at.Index)
	}
	if !validTTL(ttl) {
		return nil, r.damaged("key %q has the TTL %v, must have %v to %v", key, ttl, TTLMin, TTLMax)
	}
	if r.onlyCheck {
		s.timers.count++
	} else {
		s.timers.replace(nil, t)
	}
	return t, nil
}

func (r *snapshotReader) duration() (time.Duration, error) {
	b, err := r.take(8)
	d := time.Duration(binary.BigEndian.Uint64(b))
	if err == nil && d < 0 {
		err = r.damaged("the time %v is negative", d)
	}
	return d, err
}

func (r *snapshotReader) session(s *state, level format.Level) error {
	b, err := r.take(sessionHeadBytes)
	if err != nil {
		return err
	}
	fields := reader{rest: b}
	n := &session{first: Result{Index: raft.Index(fields.number(8)), Term: raft.Term(fields.number(8))}}
	flags := byte(fields.number(1))
	n.first.Done, n.first.Existed = flags&resultDone != 0, flags&resultExisted != 0
	n.first.Refusal = LockRefusal(flags >> resultRefusalShift)
	n.first.Current = raft.Index(fields.number(8))
	copy(n.fingerprint[:], fields.bytes(uint64(len(n.fingerprint))))
	keyBytes := int(fields.number(1))
	last, _, _ := s.sessions.byIndex.Max()
	switch {
	case flags != n.first.flags() || n.first.Refusal > TokenDropped:
		return r.damaged("a session has unknown flags %08b", flags)
	case n.first.Index <= last || n.first.Index > s.at.Index || n.first.Current > n.first.Index:
		return r.damaged("a session has the index %d and the ModIndex %d, but the previous session has the index %d, and the snapshot ends at entry %d",
			n.first.Index, n.first.Current, last, s.at.Index)
	case keyBytes == 0 || keyBytes > IdempotencyKeyBytesMax:
		return r.damaged("an idempotency key has %d bytes, must have 1 to %d", keyBytes, IdempotencyKeyBytesMax)
	}
	if b, err = r.take(keyBytes); err != nil {
		return err
	}
	n.key = string(b)
	if other, ok := s.sessions.byKey.Get(n.key); ok {
		return r.damaged("idempotency key %q has two sessions, of entries %d and %d", n.key, other.first.Index, n.first.Index)
	}
	if level >= format.Transactions {
		if n.first.Txn, err = r.txnResult(); err != nil {
			return err
		}
	}
	if level >= format.Strict {
		b, err = r.take(8)
		if err != nil {
			return err
		}
		n.request = requestID(binary.BigEndian.Uint64(b))
	}
	s.sessions.add(n)
	return nil
}

// txnResult returns nil if the request was no transaction.
func (r *snapshotReader) txnResult() (*TxnResult, error) {
	b, err := r.take(4)
	if err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(b)
	switch {
	case size == 0:
		return nil, nil
	case size > TxnRememberedBytesMax:
		return nil, r.damaged("the result of a transaction has %d bytes, must have at most %d", size, TxnRememberedBytesMax)
	}
	b = make([]byte, size)
	if err := r.fill(b); err != nil {
		return nil, err
	}
	result, err := decodeTxnResult(b)
	if err != nil {
		return nil, r.damaged("%v", err)
	}
	return result, nil
}

// end verifies the hash and the checksum at the end of a snapshot. It returns an error if more bytes follow.
func (r *snapshotReader) end(hash uint64) error {
	b, err := r.take(8)
	if err != nil {
		return err
	}
	want, crc := binary.BigEndian.Uint64(b), r.crc
	if b, err = r.take(4); err != nil {
		return err
	}
	switch got := binary.BigEndian.Uint32(b); {
	case got != crc:
		return r.damaged("the snapshot contains the checksum %08x, but the computed checksum is %08x", got, crc)
	case want != hash:
		return r.damaged("the snapshot contains the hash %016x, but the computed hash is %016x", want, hash)
	}
	// Read until io.EOF, because only then does the reader of package snapshot verify the footer of the file.
	switch _, err := r.from.ReadByte(); {
	case err == nil:
		return r.damaged("bytes follow the end of the snapshot")
	case err != io.EOF:
		return fmt.Errorf("kv: read snapshot: %w", err)
	}
	return nil
}
