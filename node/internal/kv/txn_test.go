package kv

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"raftlab/node/internal/format"
	"raftlab/raft"
)

func encodeTxn(t failer, txn Txn) []byte {
	t.Helper()
	b, err := txn.AppendBinary(nil)
	if err != nil {
		t.Fatalf("cannot encode %+v: %v", txn, err)
	}
	return b
}

func transact(t failer, s *Store, txn Txn) Result {
	t.Helper()
	return s.Apply(raft.Entry{Term: 1, Index: s.Applied() + 1, Data: encodeTxn(t, txn)}).(Result)
}

// encoded returns a text for a result, which is equal for equal results.
func encoded(t failer, r Result) string {
	t.Helper()
	b, err := New().AppendResult(nil, r)
	if err != nil {
		t.Fatalf("cannot encode the result %+v: %v", r, err)
	}
	return string(b)
}

var someKeys = rapid.SampledFrom([]string{"a", "ab", "c"})

// randomTxn has the operations of format.Transactions, and those in `more`.
func randomTxn(t *rapid.T, at raft.Index, more ...Op) Txn {
	value := rapid.SampledFrom([]string{"", "x", "y"})
	steps := func(name string) []Step {
		return rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Step {
			s := Step{Op: rapid.SampledFrom(append([]Op{Get, Put, Delete}, more...)).Draw(t, "op"), Key: someKeys.Draw(t, "key")}
			if s.Op == Put {
				s.Value, s.ContentType = []byte(value.Draw(t, "value")), "text/plain"
			}
			if s.Op == DeletePrefix {
				s.Key = s.Key[:rapid.IntRange(0, len(s.Key)).Draw(t, "length of the prefix")]
			}
			return s
		}), 0, 5).Draw(t, name)
	}
	txn := Txn{Then: steps("then")}
	txn.If = rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Condition {
		c := Condition{Key: someKeys.Draw(t, "key"), Test: rapid.SampledFrom([]Test{HasVersion, HasValue, Exists, Absent}).Draw(t, "test")}
		switch c.Test {
		case HasVersion:
			c.Version = max(1, at-raft.Index(rapid.IntRange(0, 4).Draw(t, "age")))
		case HasValue:
			c.Value = []byte(value.Draw(t, "value"))
		}
		return c
	}), 0, 2).Draw(t, "if")
	if rapid.Bool().Draw(t, "has else") {
		txn.Else = append([]Step{}, steps("else")...)
	}
	return txn
}

type plainItem struct {
	value   string
	version raft.Index
}

// plainTxn executes a transaction on a map, and describes the results in one text.
func plainTxn(state map[string]plainItem, txn Txn, index raft.Index) string {
	steps, failed := txn.Then, 0
	for i, c := range txn.If {
		item, exists := state[c.Key]
		if !map[Test]bool{HasVersion: exists && item.version == c.Version, HasValue: exists && item.value == string(c.Value), Exists: exists, Absent: !exists}[c.Test] {
			if steps, failed = txn.Else, i+1; steps == nil {
				return fmt.Sprint("refused by condition ", failed, exists, item.version)
			}
			break
		}
	}
	results := fmt.Sprint("done ", failed)
	for _, s := range steps {
		item, existed := state[s.Key]
		deleted := 0
		switch s.Op {
		case DeletePrefix:
			before := len(state)
			maps.DeleteFunc(state, func(key string, _ plainItem) bool { return strings.HasPrefix(key, s.Key) })
			deleted = before - len(state)
			item, existed = plainItem{}, deleted > 0
		case Put:
			item = plainItem{string(s.Value), index}
			state[s.Key] = item
			item.value = ""
		case Delete:
			delete(state, s.Key)
			item = plainItem{}
		}
		results += fmt.Sprintf(" %v %d %q %d", existed, item.version, item.value, deleted)
	}
	return results
}

func describe(r Result) string {
	if r.ConditionFailed() {
		return fmt.Sprint("refused by condition ", r.Txn.Failed, r.Existed, r.Current)
	}
	results := fmt.Sprint("done ", r.Txn.Failed)
	for _, s := range r.Txn.Steps {
		results += fmt.Sprintf(" %v %d %q %d", s.Existed, s.ModIndex, s.Value, s.Deleted)
	}
	return results
}

func TestTransactionsBehaveLikeStepsOnAPlainMap(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, plain := New(), map[string]plainItem{}
		for range rapid.IntRange(1, 15).Draw(t, "transactions") {
			txn := randomTxn(t, s.Applied(), DeletePrefix)
			if txn.ReadsOnly() {
				result, _ := s.Read(&txn)
				if got, want := describe(result), plainTxn(plain, txn, 0); got != want {
					t.Fatalf("Read(%+v)\n got %s\nwant %s", txn, got, want)
				}
			}
			if got, want := describe(transact(t, s, txn)), plainTxn(plain, txn, s.Applied()); got != want {
				t.Fatalf("entry %d: %+v\n got %s\nwant %s", s.Applied(), txn, got, want)
			}
			stored := map[string]plainItem{}
			page, _, _ := s.List("", "", 10)
			for _, e := range page {
				stored[e.Key] = plainItem{string(e.Item.Value), e.Item.ModIndex}
			}
			if !maps.Equal(stored, plain) {
				t.Fatalf("after entry %d the store has %v, want %v", s.Applied(), stored, plain)
			}
			restored(t, s.freeze()) // compares the hash, which the store updates with each write
		}
	})
}

func TestARestoredStoreAnswersRepeatedTransactionsLikeTheOriginal(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := New()
		first := map[string]Txn{}
		results := map[string]Result{}
		for i := range rapid.IntRange(1, 8).Draw(t, "transactions") {
			txn := randomTxn(t, s.Applied())
			txn.IdempotencyKey = fmt.Sprint("key", i)
			first[txn.IdempotencyKey], results[txn.IdempotencyKey] = txn, transact(t, s, txn)
		}
		copied := restored(t, s.freeze())
		if s.StateLevel() != format.Transactions || copied.StateLevel() != format.Transactions {
			t.Fatalf("the snapshot has the results of transactions, but the levels %d and %d", s.StateLevel(), copied.StateLevel())
		}
		for _, key := range slices.Sorted(maps.Keys(first)) {
			want := results[key]
			want.Repeat = true
			for _, store := range []*Store{s, copied} {
				before := store.itemsSum
				if got := transact(t, store, first[key]); encoded(t, got) != encoded(t, want) || store.itemsSum != before {
					t.Fatalf("the retry of %+v changed the items, or returned %s; want %s", first[key], describe(got), describe(want))
				}
			}
		}
		if s.Hash() != copied.Hash() || !bytes.Equal(snapshot(t, s.freeze()), snapshot(t, copied.freeze())) {
			t.Fatal("after the same retries, the restored store and the original have different states")
		}
	})
}

func TestALargeResultOfATransactionIsForgottenButItsEffectIsNot(t *testing.T) {
	s := New()
	apply(t, s, put("large", strings.Repeat("v", TxnRememberedBytesMax)))
	txn := Txn{Then: []Step{{Op: Get, Key: "large"}, {Op: Put, Key: "k"}}, IdempotencyKey: "once"}
	if r := transact(t, s, txn); !r.Done || len(r.Txn.Steps) != 2 {
		t.Fatalf("the transaction returned %+v, want two results", r)
	}
	again := transact(t, restored(t, s.freeze()), txn)
	if !again.Done || !again.Repeat || !again.Txn.Forgotten || again.Index != 2 {
		t.Errorf("the retry returned %+v with %+v, want the first index, and Forgotten", again, again.Txn)
	}
}

func TestATransactionThatReadsTooMuchChangesNothing(t *testing.T) {
	s := New()
	apply(t, s, put("large", strings.Repeat("v", TxnReadBytesMax)))
	txn := Txn{Then: []Step{{Op: Get, Key: "large"}, {Op: Put, Key: "k", Value: []byte("v")}, {Op: Get, Key: "k"}}}
	if r := transact(t, s, txn); r.Done || r.ConditionFailed() || !r.Txn.TooLarge || s.Len() != 1 {
		t.Errorf("the transaction returned %+v, and the store has %d keys; want TooLarge and 1 key", r, s.Len())
	}
	txn.Then = txn.Then[:2]
	if r := transact(t, s, txn); !r.Done || s.Len() != 2 {
		t.Errorf("a transaction that reads exactly the limit returned %+v, want success", r)
	}
}

func TestDecodeTxnReadsOnlyWhatAppendBinaryWrote(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		txn := randomTxn(t, 9)
		txn.IdempotencyKey = rapid.SampledFrom([]string{"", "i"}).Draw(t, "idempotency key")
		if txn.IdempotencyKey != "" {
			txn.Since = 7
		}
		b := encodeTxn(t, txn)
		got, err := DecodeTxn(b)
		if err != nil || !bytes.Equal(encodeTxn(t, *got), b) || Level(b) != format.Transactions {
			t.Fatalf("%+v was decoded as %+v with the error %v", txn, got, err)
		}
		for _, wrong := range [][]byte{b[:rapid.IntRange(0, len(b)-1).Draw(t, "cut")], append(b, 0)} {
			if _, err := DecodeTxn(wrong); !errors.Is(err, ErrMalformed) {
				t.Fatalf("DecodeTxn accepted %d of %d bytes: %v", len(wrong), len(b), err)
			}
		}
	})
}

func TestTransactionsBeyondALimitAreRefused(t *testing.T) {
	for name, txn := range map[string]Txn{
		"too many steps":      {Then: slices.Repeat([]Step{{Op: Get, Key: "k"}}, TxnStepsMax+1)},
		"too many bytes":      {Then: slices.Repeat([]Step{{Op: Put, Key: "k", Value: make([]byte, TxnBytesMax/2)}}, 2)},
		"empty key":           {Then: []Step{{Op: Get}}},
		"unknown operation":   {Else: []Step{{Op: 9, Key: "k"}}},
		"unknown test":        {If: []Condition{{Key: "k"}}},
		"version 0":           {If: []Condition{{Key: "k", Test: HasVersion}}},
		"long prefix":         {Then: []Step{{Op: DeletePrefix, Key: strings.Repeat("k", KeyBytesMax+1)}}},
		"value of a prefix":   {Then: []Step{{Op: DeletePrefix, Key: "k", Value: []byte("v")}}},
		"value of a read":     {Then: []Step{{Op: Get, Key: "k", Value: []byte("v")}}},
		"Since without a key": {Since: 1},
	} {
		if b, err := txn.AppendBinary(nil); !errors.Is(err, ErrMalformed) || len(b) > 0 {
			t.Errorf("%s: AppendBinary returned %d bytes and the error %v, want ErrMalformed", name, len(b), err)
		}
	}
}

func TestOnlyTransactionsThatMayMakeTheStateLargerAddData(t *testing.T) {
	s := New()
	apply(t, s, put("k", "four"))
	done := Txn{Then: []Step{{Op: Put, Key: "new"}}, IdempotencyKey: "done"}
	transact(t, s, done)
	for _, c := range []struct {
		txn  Txn
		adds bool
	}{
		{Txn{Then: []Step{{Op: Delete, Key: "k"}, {Op: Get, Key: "k"}}}, false},
		{Txn{Then: []Step{{Op: Put, Key: "k", Value: []byte("few")}}}, false},
		{Txn{Then: []Step{{Op: Delete, Key: "k"}}, Else: []Step{{Op: Put, Key: "other"}}}, true},
		{Txn{Then: []Step{{Op: Delete, Key: "k"}, {Op: Put, Key: "l", Value: []byte("1")}}}, false},
		{Txn{Then: []Step{{Op: Delete, Key: "k"}, {Op: Delete, Key: "k"}, {Op: Put, Key: "l", Value: []byte("longer")}}}, true},
		{Txn{Then: []Step{{Op: DeletePrefix}}, IdempotencyKey: "new"}, false},
		{Txn{Then: []Step{{Op: Put, Key: "l"}, {Op: DeletePrefix, Key: "k"}}}, true},
		{done, false},
	} {
		if got := s.AddsData(encodeTxn(t, c.txn)); got != c.adds {
			t.Errorf("AddsData(%+v) returned %v, want %v", c.txn, got, c.adds)
		}
	}
}
