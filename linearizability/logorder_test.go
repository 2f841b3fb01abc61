package linearizability

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// claimsOf returns a correct history with log positions, and the logs of two nodes. Tests change them to plant a violation.
func claimsOf() ([]Operation, []Log) {
	ms := time.Millisecond
	op := func(id int64, kind Kind, key, value string, call, ret int, index uint64) Operation {
		o := Operation{ID: id, Process: int(id), Node: fmt.Sprintf("n%d", id%3+1), Kind: kind, Key: key,
			Call: time.Duration(call) * ms, Return: time.Duration(ret) * ms}
		o.Outcome, o.Index, o.Term = OK, index, 1
		if kind == Get {
			if value != "" {
				o.Got = Value(value)
			}
			return o
		}
		o.Value = value
		return o
	}
	ops := []Operation{
		op(1, Put, "x", "x1", 10, 12, 1),
		op(2, Put, "y", "y1", 20, 22, 2),
		op(3, Get, "x", "x1", 30, 32, 2),
		op(4, Put, "x", "x2", 40, 42, 3),
		op(5, Get, "x", "x2", 50, 52, 3),
		op(6, CAS, "x", "x3", 60, 62, 4),
		op(7, CAS, "x", "x4", 70, 72, 5), // this cas is refused
		op(8, Delete, "y", "", 80, 82, 6),
		op(9, Get, "y", "", 90, 92, 6),
		op(10, Put, "y", "y2", 100, 0, 0), // the outcome is unknown
		op(11, Get, "y", "y2", 110, 112, 7),
		op(12, Delete, "x", "", 120, 0, 0), // the outcome is unknown
		op(13, Get, "x", "", 130, 132, 8),
		op(14, Get, "y", "y2", 140, 142, 8),
	}
	ops[5].Expect, ops[5].Swapped = "x2", true
	ops[6].Expect = "x1"
	for _, i := range []int{9, 11} {
		ops[i].Result = Result{Outcome: Unknown}
	}
	for i, version := range map[int]uint64{2: 1, 4: 3, 6: 4, 10: 7, 13: 7} {
		ops[i].Version = version
	}
	log := []LogEntry{
		{Index: 1, Term: 1, Kind: Put, Key: "x", Value: "x1"}, {Index: 2, Term: 1, Kind: Put, Key: "y", Value: "y1"},
		{Index: 3, Term: 1, Kind: Put, Key: "x", Value: "x2"}, {Index: 4, Term: 1, Kind: Put, Key: "x", Value: "x3"},
		{Index: 6, Term: 1, Kind: Delete, Key: "y"}, {Index: 7, Term: 1, Kind: Put, Key: "y", Value: "y2"},
		{Index: 8, Term: 1, Kind: Delete, Key: "x"},
	}
	return ops, []Log{{Node: "n1", From: 1, To: 8, Entries: log}, {Node: "n2", From: 1, To: 8, Entries: slices.Clone(log)}}
}

func TestCorrectLogPositionsPass(t *testing.T) {
	ops, logs := claimsOf()
	r := CheckLogOrder(ops, logs)
	if r.Verdict != Pass || r.Seen.Gaps != 0 || r.Seen.Filled != 2 || r.Seen.Open != 0 {
		t.Fatalf("a correct history must pass with every read checked: %+v", r)
	}
	if want := "7 writes and 8 reads up to index 8, 2 writes of unknown outcome with a known index, 2 logs with 14 entries"; r.Message != want {
		t.Errorf("the message is %q, want %q", r.Message, want)
	}
	// Without the logs, the index of the delete is unknown. The read that only this delete explains is then not checked.
	// The verdict is UNKNOWN, because more than one read in ten was not checked.
	if r.RepliesOnly != Undecided || !strings.Contains(r.RepliesOnlyMessage, "1 read not checked") {
		t.Errorf("without the logs, got %s: %s; want UNKNOWN because of one unchecked read", r.RepliesOnly, r.RepliesOnlyMessage)
	}
}

func TestWrongLogPositionsFail(t *testing.T) {
	for _, row := range []struct {
		name     string
		spoil    func(ops []Operation, logs []Log)
		rule     Rule
		sentence string
		ids      []int64
	}{
		{"two writes have the same index", func(ops []Operation, logs []Log) { ops[1].Index = 1 }, UniqueIndexes,
			"put x1 (#1 at n2) at index 1 and put y1 (#2 at n3) at index 1, but each index has only one write", []int64{2, 1}},
		{"one write has two indexes", func(ops []Operation, logs []Log) { ops[4].Version = 2 }, UniqueIndexes,
			"get (#5 at n3) returned x2 and says that it was written at index 2, but put x2 (#4 at n2) has index 3", []int64{5, 4}},
		{"a log contains a write at another index than the reply", func(ops []Operation, logs []Log) {
			logs[0].Entries[2].Index, logs[1].Entries[2].Index = 5, 5
		}, UniqueIndexes, "put x2 (#4 at n2) has index 3, but the log of n1 has it at index 5", []int64{4}},
		{"a read returns an old value with a new index", func(ops []Operation, logs []Log) { ops[4].Got, ops[4].Version = Value("x1"), 1 }, ReplayEqual,
			"get (#5 at n3) returned x1, but the value that it saw is from index 1; at index 3, the newest write is put x2 (#4 at n2) at index 3", []int64{5, 1, 4}},
		{"a read returns a value that is newer than its index", func(ops []Operation, logs []Log) { ops[3].Call, ops[3].Return, ops[4].Index = 40e6, 60e6, 2 }, ReplayEqual,
			"get (#5 at n3) returned x2 at index 2, but put x2 (#4 at n2) has the later index 3", []int64{5, 4}},
		{"a read returns a value that no operation wrote", func(ops []Operation, logs []Log) { ops[2].Got = Value("zzz") }, ReplayEqual,
			"get (#3 at n1) returned zzz at index 2, but no operation on this key ever wrote zzz", []int64{3}},
		{"a read returns the value of a failed write", func(ops []Operation, logs []Log) { ops[9].Outcome, ops[9].Return = Failed, 101e6 }, ReplayEqual,
			"get (#11 at n3) returned y2 at index 7 although put y2 (#10 at n2) did not happen", []int64{11, 10}},
		{"a read finds no value although the key has one", func(ops []Operation, logs []Log) { ops[4].Got, ops[4].Version = nil, 0 }, ReplayEqual,
			"get (#5 at n3) found nothing at index 3, but there the newest write is put x2 (#4 at n2) at index 3", []int64{5, 4}},
		{"a cas is refused although the key has the expected value", func(ops []Operation, logs []Log) { ops[6].Expect = "x3" }, ReplayEqual,
			"cas x3 to x4 (#7 at n2) was refused at index 5, but there the newest write is cas x2 to x3 (#6 at n1) at index 4", []int64{7, 6}},
		{"a cas succeeds although the key has another value", func(ops []Operation, logs []Log) { ops[5].Expect = "x1" }, ReplayEqual,
			"cas x1 to x3 (#6 at n1) swapped, but the value that it saw is from index 1; at index 4, the newest write is put x2 (#4 at n2) at index 3", []int64{6, 1, 4}},
		{"a cas of unknown outcome took effect although the key was deleted", func(ops []Operation, logs []Log) {
			ops[9].Kind, ops[9].Expect = CAS, "y1"
		}, ReplayEqual, "cas y1 to y2 (#10 at n2) took effect at index 7, but there the newest write is delete (#8 at n3) at index 6", []int64{10, 8}},
		{"a read has a lower index than an earlier acknowledged write to another key", func(ops []Operation, logs []Log) { ops[2].Index = 1 }, RealTime,
			"get (#3 at n1) returned x1 at index 1, although put y1 (#2 at n3) was acknowledged at index 2, 8 ms before it began", []int64{3, 2}},
		{"a write has a lower index than an earlier acknowledged write", func(ops []Operation, logs []Log) { ops[0].Index, ops[1].Index = 2, 1 }, RealTime,
			"put y1 (#2 at n3) was acknowledged at index 1, although put x1 (#1 at n2) was acknowledged at index 2, 8 ms before it began", []int64{2, 1}},
		{"one index has two terms", func(ops []Operation, logs []Log) { ops[2].Term = 2 }, OneTerm,
			"index 2 has term 1 according to put y1 (#2 at n3) and term 2 according to get (#3 at n1)", []int64{3, 2}},
		{"the term decreases along the log", func(ops []Operation, logs []Log) {
			ops[3].Term, ops[4].Term = 9, 9
			logs[0].Entries[2].Term, logs[1].Entries[2].Term = 9, 9
		}, OneTerm,
			"index 4 of cas x2 to x3 (#6 at n1) has term 1, but the lower index 3 of get (#5 at n3) has the higher term 9", []int64{6, 5}},
		{"the logs of two nodes have different writes at one index", func(ops []Operation, logs []Log) { logs[1].Entries[5].Value = "y1" }, LogsAgree,
			"at index 7 the log of n1 has a put of y2 to y and that of n2 has a put of y1 to y", nil},
		{"the log of one node has an additional write", func(ops []Operation, logs []Log) {
			logs[1].Entries = append(logs[1].Entries, LogEntry{Index: 5, Term: 1, Kind: Delete, Key: "other"})
		}, LogsAgree, "at index 5 the log of n1 has no write and that of n2 has a delete of other", nil},
		{"a log lacks an acknowledged write", func(ops []Operation, logs []Log) { logs[1].Entries = slices.Delete(logs[1].Entries, 1, 2) }, LogComplete,
			"put y1 (#2 at n3) was acknowledged at index 2, but the log of n2 does not have it, although all its entries from 1 to 8 are known", []int64{2}},
		{"a log has another write in place of an acknowledged write", func(ops []Operation, logs []Log) {
			logs[0].Entries[1].Key, logs[1].Entries[1].Key = "q", "q"
		}, LogComplete, "put y1 (#2 at n3) was acknowledged at index 2, but there the log of n1 has a put of y1 to q", []int64{2}},
		{"a log contains a failed write", func(ops []Operation, logs []Log) {
			ops[9].Outcome, ops[9].Return, ops[9].Error = Failed, 101e6, "not leader"
		}, LogFounded, `the log of n1 has put y2 (#10 at n2) at index 7 although it did not happen: it had failed ("not leader")`, []int64{10}},
		{"a log contains a write that no client sent", func(ops []Operation, logs []Log) {
			logs[0].Entries[5].Value, logs[1].Entries[5].Value = "y9", "y9"
		}, LogFounded, "the log of n1 has the value y9 of key y at index 7, but no operation wrote this value to this key", nil},
		{"a log contains a delete that no client sent", func(ops []Operation, logs []Log) {
			ops[11].Outcome, ops[11].Return = Failed, 121e6
		}, LogFounded, "the log of n1 deletes x at index 8, but only 0 operations of unknown outcome can have done that", nil},
	} {
		t.Run(row.name, func(t *testing.T) {
			ops, logs := claimsOf()
			row.spoil(ops, logs)
			r := CheckLogOrder(ops, logs)
			if r.Verdict != Fail {
				t.Fatalf("the verdict is %s: %s; want FAIL", r.Verdict, r.Message)
			}
			for _, v := range r.Violations {
				if v.Rule == row.rule && v.Sentence == row.sentence && slices.Equal(v.Operations, row.ids) {
					return
				}
			}
			t.Errorf("want %s: %s %v", row.rule, row.sentence, row.ids)
			for _, v := range r.Violations {
				t.Errorf("got  %s: %s %v", v.Rule, v.Sentence, v.Operations)
			}
		})
	}
}

// Only a delete of unknown outcome explains read #13. The check needs the logs to decide whether this read is correct.
func TestReadsThatOnlyAnOpenWriteExplainsAreNotChecked(t *testing.T) {
	ops, logs := claimsOf()
	r := CheckLogOrder(ops, nil)
	if r.Seen.Gaps != 1 || r.Seen.Open != 1 || r.Broken != 0 {
		t.Errorf("without the logs of the nodes, CheckLogOrder returned %+v; want one unchecked read, one write without a known index, and no violation", r)
	}
	for i := range logs { // the logs end before the delete
		logs[i].To, logs[i].Entries = 7, logs[i].Entries[:6]
	}
	if r = CheckLogOrder(ops, logs); r.Seen.Gaps != 1 || r.Broken != 0 {
		t.Errorf("with logs that end before the delete, CheckLogOrder returned %+v; want one unchecked read and no violation", r)
	}
	for i := range logs { // the logs prove that there was no delete
		logs[i].To = 8
	}
	if r = CheckLogOrder(ops, logs); r.Verdict != Fail || r.RepliesOnly != Undecided {
		t.Errorf("with logs that contain no delete, CheckLogOrder returned %+v; want FAIL with the logs, and UNKNOWN without them", r)
	}
}

func TestTwoDeletesOfUnknownOutcomeGetNoLogPosition(t *testing.T) {
	ops, logs := claimsOf()
	second := ops[11]
	second.ID, second.Process, second.Call = 15, 15, 150*time.Millisecond // begins after read #13 has returned, so only delete #12 can explain this read
	ops = append(ops, second)
	r := CheckLogOrder(ops, logs)
	if r.Verdict != Pass || r.Seen.Filled != 1 || r.Seen.Open != 2 || r.Seen.Gaps != 0 {
		t.Errorf("the check must pass and leave both deletes without a position: %+v", r)
	}
}

func TestLogOrderWithoutIndexesIsNotChecked(t *testing.T) {
	ops, logs := claimsOf()
	for i := range ops {
		ops[i].Index, ops[i].Version, ops[i].Term = 0, 0, 0
	}
	for _, l := range [][]Log{nil, logs} {
		if r := CheckLogOrder(ops, l); !r.Nothing || r.Verdict != Undecided || r.Message != "not checked: no reply contains a log index" {
			t.Errorf("without an index in any reply, CheckLogOrder returned %+v; want UNKNOWN and the message that nothing was checked", r)
		}
	}
	if r := CheckLogOrder(nil, nil); r.Verdict != Undecided {
		t.Errorf("for an empty history, got %+v, want UNKNOWN", r)
	}
}

func TestADeleteOfAMissingKeyIsCheckedLikeARead(t *testing.T) {
	ops, _ := claimsOf()
	d := Operation{ID: 15, Process: 15, Node: "n1", Kind: Delete, Key: "x", Call: 150e6, Return: 152e6}
	d.Outcome, d.NoEffect, d.Index = OK, true, 8
	if r := CheckLogOrder(append(ops, d), nil); r.Broken != 0 || r.Seen.Gaps != 2 {
		t.Errorf("x is absent, so a delete that finds no key is correct, but the report is %+v", r)
	}
	d.Key = "y"
	r := CheckLogOrder(append(ops, d), nil)
	if want := "delete (#15 at n1) found nothing to delete at index 8, but there the newest write is put y2 (#10 at n2) at index 7"; r.Verdict != Fail || r.Violations[0].Sentence != want {
		t.Errorf("y has a value, so a delete that finds no key is a violation, but the report is %+v", r)
	}
}

// dicey returns dice that take their numbers from rapid, so that rapid can shrink a failing history.
func dicey(t *rapid.T) dice {
	return func(n int) int { return rapid.IntRange(0, n-1).Draw(t, "roll") }
}

// The log order check must never fail a correct history, even if only a part of the logs is known.
func TestCorrectHistoriesNeverFailTheLogOrderCheck(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		roll := dicey(t)
		ops, log := legalLogged(roll, shape{operations: 1 + roll(30), spread: roll(6), unknowns: 40, failures: 10, cas: 25, deletes: 20})
		last := uint64(len(ops) + 1)
		full := Log{Node: "n1", From: 1, To: last, Entries: log}
		part := Log{Node: "n2", From: uint64(roll(int(last))) + 1}
		part.To = part.From + uint64(roll(10))
		for _, e := range log {
			if e.Index >= part.From && e.Index <= part.To {
				part.Entries = append(part.Entries, e)
			}
		}
		for _, logs := range [][]Log{nil, {part}, {full}, {full, part}} {
			r := CheckLogOrder(ops, logs)
			if r.Broken != 0 || r.Verdict == Fail {
				t.Fatalf("with %d logs, the check found a violation in a correct history: %s", len(logs), r.Message)
			}
			if len(logs) > 0 && logs[0].Node == "n1" && r.Seen.Gaps != 0 {
				t.Fatalf("some reads were not checked, although the log is complete: %s", r.Message)
			}
		}
	})
}

// If a history passes the log order check without unchecked reads, it must be linearizable according to the brute-force
// search.
func TestHistoriesThatPassTheLogOrderCheckAreLinearizable(t *testing.T) {
	random := rand.New(rand.NewPCG(4, 4))
	roll := random.IntN
	impossible, convicted, passed := 0, 0, 0
	histories := 20_000
	if testing.Short() {
		histories = 5000
	}
	for range histories {
		ops, log := legalLogged(roll, shape{operations: 2 + roll(6), spread: roll(4), unknowns: 30, failures: 5, cas: 25, deletes: 20})
		disturb(roll, ops)
		for range roll(2) {
			disturb(roll, ops)
		}
		for i := range ops {
			if ops[i].Outcome != OK {
				ops[i].Index, ops[i].Term, ops[i].Version = 0, 0, 0
			}
		}
		if registerHistory(ops) != nil {
			continue
		}
		r := CheckLogOrder(ops, []Log{{Node: "n1", From: 1, To: uint64(len(ops) + 1), Entries: log}})
		legal := bruteForce(ops)
		switch {
		case r.Verdict == Pass && r.Seen.Gaps == 0 && r.Seen.Unclaimed == 0 && !legal:
			t.Fatalf("PASS for a history that is not linearizable: %s\n%+v\n%+v", r.Message, ops, log)
		case r.Verdict == Pass:
			passed++
		case r.Verdict == Fail && !legal:
			convicted++
		}
		if !legal && r.Seen.Unclaimed == 0 {
			impossible++
			if r.Verdict != Fail {
				t.Fatalf("the verdict is %s, want FAIL, because the history is not linearizable: %s\n%+v\n%+v",
					r.Verdict, r.Message, ops, log)
			}
		}
	}
	t.Logf("%d histories are not linearizable; the check found %d of them; %d histories passed", impossible, convicted, passed)
	if min(impossible, passed) < histories/20 || convicted < impossible*9/10 {
		t.Errorf("%d histories are not linearizable (want at least 5 %%), %d of them got FAIL (want at least 90 %%), and %d histories passed (want at least 5 %%)", impossible, convicted, passed)
	}
}

// BenchmarkLogOrder checks a million operations of 200 clients on 10,000 keys. One operation in fifty has an unknown
// outcome.
func BenchmarkLogOrder(b *testing.B) {
	ops, log := million(1_000_000)
	for b.Loop() {
		if r := CheckLogOrder(ops, []Log{{Node: "n1", From: 1, To: 1 << 40, Entries: log}}); r.Verdict != Pass || r.Seen.Gaps != 0 {
			b.Fatalf("%+v", r)
		}
	}
}

func million(n int) ([]Operation, []LogEntry) {
	random := rand.New(rand.NewPCG(1, 1))
	type held struct {
		value   string
		version uint64
	}
	keys := make([]held, 10_000)
	ops := make([]Operation, n)
	var log []LogEntry
	var index uint64
	for i := range ops {
		k := random.IntN(len(keys))
		at := time.Duration(i+200) * time.Microsecond
		op := &ops[i]
		*op = Operation{ID: int64(i + 1), Process: i, Node: "n1", Key: fmt.Sprintf("k%d", k),
			Call: at - time.Duration(random.IntN(100_000)), Return: at + time.Duration(random.IntN(100_000)), Kind: Get}
		op.Outcome = OK
		if random.IntN(2) == 0 {
			index++
			op.Kind, op.Value, op.Index = Put, fmt.Sprintf("v%d", i), index
			keys[k] = held{op.Value, index}
			log = append(log, LogEntry{Index: index, Kind: Put, Key: op.Key, Value: op.Value})
			if random.IntN(25) == 0 {
				op.Result, op.Return = Result{Outcome: Unknown}, 0
			}
			continue
		}
		op.Index, op.Version = index, keys[k].version
		if keys[k].version > 0 {
			op.Got = Value(keys[k].value)
		}
	}
	return ops, log
}
