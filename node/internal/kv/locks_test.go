package kv

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"raftlab/node/internal/format"
	"raftlab/node/internal/lockqueue"
)

var (
	explicitMark = Head{Strict: true, Explicit: true, Lock: true}
	guardedMark  = explicitMark.Guard()
)

func contend(h Head, token uint64) Command {
	return Command{Op: Put, Key: "job/a", Value: lockqueue.Encode(token, ""), TTL: time.Minute, Head: h}
}

func tokenIn(s *Store) uint64 {
	item, _, _ := s.Get("job/a")
	return LockToken("job/a", &item)
}

// The contender has the token 1, and a write over it has the index 2.
func TestAContenderLosesItsTokenOnlyToAWriteThatSaysSo(t *testing.T) {
	permanent := contend(Head{}, 1)
	permanent.TTL = 0
	for name, c := range map[string]struct {
		write   Command
		refusal LockRefusal
		token   uint64
	}{
		"its token with the mark":    {contend(guardedMark, 1), 0, 1},
		"its token without the mark": {contend(Head{}.Guard(), 1), 0, 1},
		"its token without a TTL":    {permanent, TokenDropped, 1},
		"another token":              {contend(guardedMark, 2), TokenLost, 1},
		"the first write again":      {contend(guardedMark, 0), TokenDropped, 1},
		"that without the mark":      {contend(Head{}.Guard(), 0), TokenDropped, 1},
		"data without a head":        {put("job/a", "v"), TokenDropped, 1},
		"a break":                    {contend(Head{Break: true}.Guard(), 0), 0, 0},
		"a delete":                   {Command{Op: Delete, Key: "job/a"}, 0, 0},
	} {
		for _, inTxn := range []bool{false, true} {
			s := New()
			apply(t, s, contend(guardedMark, 0))

			var r Result
			if w := c.write; inTxn {
				r = transact(t, s, Txn{Head: w.Head, Then: []Step{{Op: Put, Key: "other"}, {Op: w.Op, Key: w.Key, Value: w.Value, TTL: w.TTL}}})
			} else {
				r = apply(t, s, w)
			}

			isRefused := c.refusal != 0
			if r.Refusal != c.refusal || r.Done == isRefused || tokenIn(s) != c.token || isRefused && s.Len() != 1 {
				t.Errorf("%s, in a transaction: %v: the result is %+v, and the token %d; want the refusal %d and the token %d",
					name, inTxn, r, tokenIn(s), c.refusal, c.token)
			}
		}
	}
}

func TestAMarkedWriteCannotClaimATokenThatItsKeyHasLost(t *testing.T) {
	for _, token := range []uint64{1, 3, 1 << 40} {
		s := New()
		apply(t, s, contend(guardedMark, 0))
		apply(t, s, Command{Op: Delete, Key: "job/a"})
		if r := apply(t, s, contend(guardedMark, token)); r.Refusal != TokenLost || s.Len() != 0 {
			t.Errorf("the token %d returned %+v, and the store has %d keys", token, r, s.Len())
		}
	}
}

func TestALogBelowTheGuardedLevelReplaysByItsOwnRule(t *testing.T) {
	s := New()
	apply(t, s, contend(explicitMark, 0))
	overwritten := apply(t, s, put("job/a", "v"))
	returned := apply(t, s, contend(explicitMark, 1))
	if !overwritten.Done || !returned.Done || tokenIn(s) != 1 || s.StateLevel() != format.Explicit {
		t.Errorf("the writes returned %+v and %+v; the token is %d, and the level %d", overwritten, returned, tokenIn(s), s.StateLevel())
	}
}

func TestASnapshotKeepsGuardsRefusalsAndMarks(t *testing.T) {
	refused := Txn{IdempotencyKey: "refused", Then: []Step{{Op: Get, Key: "k"}, {Op: Put, Key: "job/a"}}}
	read := Txn{IdempotencyKey: "read", Head: Head{}.Guard(), Then: []Step{{Op: Get, Key: "job/a"}, {Op: Delete, Key: "job/a"}}}
	restarted := func(s *Store) *Store {
		var file bytes.Buffer
		next := New()
		if err := s.Freeze()(&file); err != nil {
			t.Fatal(err)
		}
		if err := next.Restore(&file); err != nil || next.StateLevel() != format.Guarded {
			t.Fatalf("the restored store has the level %d: %v", next.StateLevel(), err)
		}
		return next
	}

	s := New()
	apply(t, s, contend(guardedMark, 0))
	s = restarted(s)
	transact(t, s, refused)
	transact(t, s, read)
	s = restarted(s)

	if r := transact(t, s, refused); !r.Repeat || r.Refusal != TokenDropped || r.Txn.Refused != 2 {
		t.Errorf("the retry of a refused write returned %+v with %+v", r, r.Txn)
	}
	if r := transact(t, s, read); !r.Repeat || !r.Txn.Steps[0].Lock {
		t.Errorf("the retry of a read returned %+v with %+v", r, r.Txn)
	}
}

var (
	namedWrite = Head{Strict: true, Explicit: true, Guarded: true, LockNames: true}
	namedMark  = Head{Strict: true, Explicit: true, Guarded: true, LockNames: true, Lock: true}
)

func TestALogBelowTheLevelOfLockNamesReplaysByItsOwnRule(t *testing.T) {
	s := New()
	apply(t, s, contend(guardedMark, 0))
	kept := apply(t, s, contend(Head{Break: true}.Guard(), 1))
	isStillHeld := tokenIn(s) == 1
	apply(t, s, Command{Op: Delete, Key: "job/a"})
	stored := apply(t, s, contend(Head{}.Guard(), 1))
	if !kept.Done || !isStillHeld || !stored.Done || s.StateLevel() >= format.LockNames {
		t.Errorf("the writes returned %+v and %+v; the first has kept the lock: %v; the level is %d", kept, stored, isStillHeld, s.StateLevel())
	}
}

func TestTheNameOfALockFromBeforeTheUpgradeOutlastsItsKeysAndASnapshot(t *testing.T) {
	s := New()
	apply(t, s, contend(guardedMark, 0))
	other := contend(namedMark, 0)
	other.Key = "other/a"
	apply(t, s, other)
	apply(t, s, Command{Op: Delete, Key: "job/a"})

	var file bytes.Buffer
	restored := New()
	if err := errors.Join(s.Freeze()(&file), restored.Restore(&file)); err != nil || restored.StateLevel() != format.LockNames {
		t.Fatalf("the restored store has the level %d: %v", restored.StateLevel(), err)
	}
	if r := apply(t, restored, contend(namedWrite, 1)); r.Refusal != TokenLost {
		t.Errorf("the unmarked write of the former holder returned %+v", r)
	}
}

func TestALockBeyondTheLimitOfNamesIsStillProtected(t *testing.T) {
	s := New()
	for hash := range uint64(lockNamesMax) {
		s.lockNames.add(hash)
	}
	apply(t, s, contend(namedMark, 0))
	apply(t, s, Command{Op: Delete, Key: "job/a"})
	if r := apply(t, s, contend(namedWrite, 1)); r.Refusal != TokenLost || s.lockNames.hashes.Len() != lockNamesMax {
		t.Errorf("the unmarked write of the former holder returned %+v, and the store has %d names", r, s.lockNames.hashes.Len())
	}
}
