package linearizability

import (
	"context"
	"errors"
	"go/parser"
	"go/token"
	"math/rand/v2"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"raftlab/internal/testenv"
	"raftlab/linearizability/internal/search"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestWorseReturnsTheWorseVerdict(t *testing.T) {
	order := []Verdict{Pass, Undecided, Fail}
	for i, a := range order {
		for j, b := range order {
			if got := a.Worse(b); got != order[max(i, j)] {
				t.Errorf("Worse returned %s for %s and %s, want %s", got, a, b, order[max(i, j)])
			}
		}
	}
	if Verdict("").Worse(Pass) != Undecided || Pass.Worse("anything") != Undecided {
		t.Error("Worse returned PASS for an invalid verdict")
	}
	if Pass != "PASS" || Fail != "FAIL" || Undecided != "UNKNOWN" {
		t.Error("the texts of the verdicts have changed; want PASS, FAIL and UNKNOWN")
	}
}

func ok(id int64, kind Kind, value string, call, ret time.Duration) Operation {
	op := Operation{ID: id, Process: int(id), Kind: kind, Key: "k", Call: call, Return: ret, Result: Result{Outcome: OK}}
	if kind == Get && value != "" {
		op.Got = Value(value)
	} else {
		op.Value = value
	}
	return op
}

func TestInvalidOrEmptyHistoriesAreUnknown(t *testing.T) {
	put := ok(1, Put, "v", 1, 2)
	with := func(change func(op *Operation)) []Operation {
		op := put
		change(&op)
		return []Operation{op, ok(2, Get, "v", 3, 4)}
	}
	for _, c := range []struct {
		name, want string
		ops        []Operation
	}{
		{"empty", "the history is empty", nil},
		{"nothing was read", "no operation read a value", []Operation{put}},
		{"every read has an unknown outcome", "no operation read a value", with(func(op *Operation) {
			*op = Operation{ID: 1, Kind: Get, Key: "k", Call: 1, Result: Result{Outcome: Unknown}}
		})[:1]},
		{"two operations have the same id", "operation 1 occurs twice", []Operation{put, put}},
		{"a process has two open calls", "process 1 calls operation 2 while operation 1 is open", []Operation{ok(1, Get, "", 1, 5), {ID: 2, Process: 1, Kind: Get, Key: "k", Call: 4, Return: 6, Result: Result{Outcome: OK}}}},
		{"a process makes a call after an unknown outcome", "must continue with a new process id", with(func(op *Operation) { op.Process, op.Outcome = 2, Unknown })},
		{"an operation is ok but has no return", "operation 1: it has the outcome ok but never returned", with(func(op *Operation) { op.Return = 0 })},
		{"an operation returns before its call", "operation 1: it returns 1ns before its call", with(func(op *Operation) { op.Call = 3 })},
		{"an operation returns without an outcome", "operation 1: it returned without an outcome", with(func(op *Operation) { op.Outcome = "" })},
		{"no key", "operation 1: the key is empty", with(func(op *Operation) { op.Key = "" })},
		{"no such kind", `the kind is "scan"`, with(func(op *Operation) { op.Kind = "scan" })},
		{"a failed get has a value", "cannot return a value", []Operation{{ID: 1, Kind: Get, Key: "k", Call: 1, Return: 2, Result: Result{Outcome: Failed, Got: Value("v")}}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			report := Check(t.Context(), c.ops, Options{})
			if report.Verdict != Undecided || !strings.Contains(report.Message, c.want) {
				t.Errorf("got %s: %s, want UNKNOWN: %s", report.Verdict, report.Message, c.want)
			}
		})
	}
	report := Check(t.Context(), []Operation{put, ok(2, Get, "v", 3, 4)}, Options{Parallel: -1, Timeout: -1})
	if report.Verdict != Undecided || !strings.Contains(report.Message, "Timeout:-1ns") || !strings.Contains(report.Message, "Parallel:-1") {
		t.Errorf("with negative limits, got %s: %s, want UNKNOWN and the names of the limits", report.Verdict, report.Message)
	}
}

func TestReportCountsOperationsAndKeys(t *testing.T) {
	var ops []Operation
	for _, file := range []string{"honest-unknown", "stale-read", "honest-torn"} {
		for _, op := range read(t, file).Operations {
			op.Key, op.ID, op.Process = file, int64(len(ops)+1), op.Process+100*len(file)
			op.Value, op.Expect = rename(file, op.Value), rename(file, op.Expect)
			if op.Got != nil {
				op.Got = Value(rename(file, *op.Got))
			}
			ops = append(ops, op)
		}
	}
	report := Check(t.Context(), ops, Options{Parallel: 2})
	if report.Verdict != Fail || report.Message != "22 operations on 3 keys: 2 linearizable, 1 not linearizable (stale-read)" {
		t.Fatalf("got %s: %s, want FAIL and the numbers of operations and keys", report.Verdict, report.Message)
	}
	k := report.Keys[1]
	if k.Key != "honest-unknown" || k.Verdict != Pass || k.Counts != (Counts{13, 7, 1, 5}) || k.Judged != 11 || k.InFlight != 5 || k.Steps == 0 || k.Took == 0 {
		t.Errorf("the report must have the verdict PASS for the key honest-unknown, and count 13 operations (7 ok, 1 failed, 5 unknown), 11 judged and 5 in flight, but it is %+v", k)
	}
	if report.Counts != (Counts{22, 15, 1, 6}) || report.Took < k.Took {
		t.Errorf("the report is %+v; want the counts %+v, and a duration of at least %v, because one key took that long", report, Counts{22, 15, 1, 6}, k.Took)
	}
}

func TestTheWorstViolationComesFirst(t *testing.T) {
	var report Report
	for i, p := range []Pattern{Unordered, StaleRead, WrongRefusal, ResurrectedWrite, LostWrite} {
		report.Keys = append(report.Keys, KeyReport{Key: "k" + strconv.Itoa(i), Verdict: Fail, Message: string(p), Explanation: &Explanation{Pattern: p}})
	}
	var got []string
	for _, k := range report.Failing() {
		got = append(got, k.Message)
	}
	if want := "lost-write resurrected stale-read wrong-refusal no-order-possible"; strings.Join(got, " ") != want {
		t.Errorf("Failing returned the patterns %v, want %s", got, want)
	}
	if got, want := report.Finding().Reason, "k4: lost-write (and 4 more keys)"; got != want {
		t.Errorf("the reason is %q, want %q", got, want)
	}
}

// Old writes of unknown outcome must not displace the write that the wrong reply returned.
func TestAnImpossibleResultIsShownWithTheWriteOfItsValue(t *testing.T) {
	var ops []Operation
	for id := range int64(7) { // several writes of the same value, so that the search for known patterns finds nothing, and only porcupine finds the violation
		op := ok(id+1, Put, "u", time.Duration(id+1), 50)
		op.Outcome = Unknown
		ops = append(ops, op)
	}
	ops = append(ops, ok(8, Put, "v1", 100, 101), ok(9, Put, "v2", 110, 111))
	for id := range int64(7) {
		ops = append(ops, ok(id+10, Get, "v2", time.Duration(200+10*id), time.Duration(201+10*id)))
	}
	ops = append(ops, ok(17, Get, "v1", 300, 301))
	e := Check(t.Context(), ops, Options{}).Keys[0].Explanation
	if want := []int64{17, 8, 12, 13, 14, 15, 16}; e == nil || !slices.Equal(e.Operations, want) {
		t.Errorf("the explanation is %+v, want the operations %v", e, want)
	}
}

func rename(prefix, value string) string {
	if value == "" {
		return ""
	}
	return prefix + value
}

// hard returns a linearizable history that takes too long for porcupine: 40 writes and a delete overlap. In every correct
// order, the delete is last. But the search puts the delete first, and then tries 2^40 sets of writes in vain. The search is needed,
// because one value is written twice.
func hard() []Operation {
	ops := []Operation{ok(1, Put, "v0", 1, 2), ok(100, Delete, "", 5, 2000)}
	for i := range 40 {
		ops = append(ops, ok(int64(i+2), Put, "v"+strconv.Itoa(i), time.Duration(10+i), time.Duration(1000+i)))
	}
	return append(ops, ok(101, Get, "", 2001, 2002))
}

var withoutHints = checker{newRegister: newRegister, withoutHints: true}

func TestASearchThatTimesOutGetsTheVerdictUnknown(t *testing.T) {
	ops := overlapping(40)
	report := withoutHints.check(t.Context(), ops, Options{KeyTimeout: 100 * time.Millisecond, MemoryBytes: 4 << 30})
	if report.Verdict != Undecided || !strings.Contains(report.Keys[0].Message, "the key reached its time limit of 100ms; the key has 41 operations, and up to 40 were open at the same time") {
		t.Errorf("got %s: %s, want UNKNOWN because of KeyTimeout: %+v", report.Verdict, report.Message, report.Keys)
	}
	report = withoutHints.check(t.Context(), ops, Options{Timeout: 100 * time.Millisecond, MemoryBytes: 4 << 30})
	if report.Verdict != Undecided || !strings.Contains(report.Keys[0].Message, "the check reached its time limit of 100ms") {
		t.Errorf("got %s: %s, want UNKNOWN because of Timeout: %+v", report.Verdict, report.Message, report.Keys)
	}
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(errors.New("interrupted"))
	report = withoutHints.check(ctx, ops, Options{})
	if report.Verdict != Undecided || !strings.Contains(report.Keys[0].Message, "interrupted") {
		t.Errorf("got %s: %s, want UNKNOWN because of the interrupt: %+v", report.Verdict, report.Message, report.Keys)
	}
}

func TestTheMemoryLimitOfASearchDoesNotDependOnTheNumberOfCPUs(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	one := Options{}.withDefaults().shareBytes()
	runtime.GOMAXPROCS(16)
	if many := (Options{}).withDefaults().shareBytes(); many != one {
		t.Errorf("a search may use %d bytes with 16 CPUs, but %d bytes with one CPU", many, one)
	}
}

// During a search, the heap (including garbage) must stay below the memory limit. The search must also use at least a quarter
// of its share. If it stopped earlier, some histories would get the verdict UNKNOWN without need.
func TestMemoryOfASearchIsBounded(t *testing.T) {
	testenv.Long(t)
	const limit = 64 << 20
	for _, n := range []int{43, 400} {
		ops := hard()
		for i := len(ops); i < n; i++ { // in a longer history, each cache entry of porcupine needs more memory
			ops = append(ops, ok(int64(i+1000), Get, "", time.Duration(3000+2*i), time.Duration(3001+2*i)))
		}
		o := Options{Parallel: 1, MemoryBytes: limit, KeyTimeout: time.Hour, Timeout: time.Hour}.withDefaults()
		h := newKeyHistory("k", ops)
		s := porcupineRun{entriesMax: entryBudget(o.shareBytes(), len(h.search))}
		right := newRegister(h.absent)
		runtime.GC()
		base, most, alive := heapBytes(), int64(0), int64(0)
		s.model = register(func(c *content, in *step) (bool, *content) {
			if s.steps%1000 == 0 {
				most = max(most, heapBytes()-base)
			}
			if s.entries == s.entriesMax && alive == 0 {
				runtime.GC()
				alive = heapBytes() - base
			}
			return right(c, in)
		}).model(h.absent)
		verdict, _, err := s.run(t.Context(), h.search, false)
		if verdict != Undecided || !errors.Is(err, errMemory) {
			t.Errorf("a search with %d operations ended with %s, %v; want UNKNOWN because of the memory limit", n, verdict, err)
		}
		if share := o.shareBytes(); alive > share || alive < share/4 || most > limit {
			t.Errorf("during a search with %d operations, the live memory was %d MB, want %d to %d MB; the heap grew by %d MB, want at most %d MB",
				n, alive>>20, share>>22, share>>20, most>>20, limit>>20)
		}
		t.Logf("%d operations, %d entries: %d bytes each, %d calculated; heap grew by %d MB of %d",
			n, s.entriesMax, alive/s.entriesMax, entryBytes(n), most>>20, limit>>20)
	}
}

func TestTheMemoryOfOurSearchIsBounded(t *testing.T) {
	testenv.Long(t)
	o := Options{Parallel: 1, MemoryBytes: 32 << 20, KeyTimeout: time.Hour, Timeout: time.Hour}
	p := newKeyHistory("k", overlapping(40)).part(newRegister)

	runtime.GC()
	base := heapBytes()
	var alive int64
	search.Solve(problemOf(t.Context(), p.model, p.ops), func(_, bytes int64) bool {
		if bytes > o.shareBytes() {
			runtime.GC()
			alive = heapBytes() - base
		}
		return alive == 0
	})
	if share := o.shareBytes(); alive > share || alive < share/4 {
		t.Errorf("at its limit, the search has %d MB of live memory, want %d to %d MB", alive>>20, share>>22, share>>20)
	}

	report := withoutHints.check(t.Context(), overlapping(40), o)
	if report.Verdict != Undecided || !strings.Contains(report.Keys[0].Message, "memory limit reached") {
		t.Errorf("got %s, want UNKNOWN because of the memory limit: %+v", report.Verdict, report.Keys)
	}
}

func TestAPanicInTheCheckerGivesTheVerdictUnknown(t *testing.T) {
	broken := checker{newRegister: func(absent *content) register {
		return func(*content, *step) (bool, *content) { panic("out of range") }
	}}
	report := broken.check(t.Context(), read(t, "honest").Operations, Options{})
	if report.Verdict != Undecided || !strings.Contains(report.Keys[0].Message, "the model panicked: out of range") {
		t.Errorf("after a panic in the model, the verdict is %s, want UNKNOWN: %+v", report.Verdict, report.Keys)
	}
	broken = checker{newRegister: func(*content) register { panic("no model") }}
	report = broken.check(t.Context(), read(t, "stale-read").Operations, Options{})
	if report.Verdict != Undecided || !strings.Contains(report.Keys[0].Message, "the checker panicked: no model") {
		t.Errorf("after a panic in the checker, the verdict is %s, want UNKNOWN: %+v", report.Verdict, report.Keys)
	}
}

// Each case breaks the checker in one way, and names a history for which the broken checker must give a wrong verdict.
func TestBrokenCheckersGiveWrongVerdicts(t *testing.T) {
	change := func(f func(c *content, s *step, right register) (bool, *content)) checker {
		return checker{newRegister: func(absent *content) register {
			right := newRegister(absent)
			return func(c *content, s *step) (bool, *content) { return f(c, s, right) }
		}}
	}
	for _, mutant := range []struct {
		name    string
		checker checker
		ops     func([]Operation) []Operation
		notices string // the history that gets a wrong verdict
	}{
		{name: "the model accepts stale reads", notices: "stale-read", checker: change(func(c *content, s *step, right register) (bool, *content) {
			ok, next := right(c, s)
			return ok || s.kind == Get && s.got.present, next
		})},
		{name: "the model accepts reads that find no value", notices: "lost-first-write", checker: change(func(c *content, s *step, right register) (bool, *content) {
			ok, next := right(c, s)
			return ok || s.kind == Get, next
		})},
		{name: "the model accepts a cas with a wrong expected value", notices: "double-swap", checker: change(func(c *content, s *step, right register) (bool, *content) {
			if s.kind == CAS && s.swapped {
				return true, s.value
			}
			return right(c, s)
		})},
		{name: "the model accepts every refused cas", notices: "wrong-refusal", checker: change(func(c *content, s *step, right register) (bool, *content) {
			if s.kind == CAS && !s.unknown && !s.swapped {
				return true, c
			}
			return right(c, s)
		})},
		{name: "the model ignores deletes", notices: "honest", checker: change(func(c *content, s *step, right register) (bool, *content) {
			if s.kind == Delete {
				return true, c
			}
			return right(c, s)
		})},
		{name: "operations of unknown outcome are treated as failed", notices: "honest-unknown", ops: func(ops []Operation) []Operation {
			return filter(ops, func(op Operation) bool { return !isUnknown(op) })
		}},
		{name: "operations of unknown outcome must take effect before their return", notices: "honest-unknown", ops: func(ops []Operation) []Operation {
			for i := range ops {
				if ops[i].Return != 0 && ops[i].Kind == Put && isUnknown(ops[i]) {
					ops[i].Outcome = OK
				}
			}
			return ops
		}},
		{name: "failed operations are treated as unknown", notices: "phantom-failure", ops: func(ops []Operation) []Operation {
			for i := range ops {
				if ops[i].Outcome == Failed {
					ops[i].Outcome, ops[i].Process = Unknown, 1000+i
				}
			}
			return ops
		}},
	} {
		t.Run(mutant.name, func(t *testing.T) {
			c, ops := mutant.checker, read(t, mutant.notices).Operations
			if c.newRegister == nil {
				c.newRegister = newRegister
			}
			want := Fail
			if strings.HasPrefix(mutant.notices, "honest") {
				want = Pass
			}
			if mutant.ops != nil {
				ops = mutant.ops(ops)
			}
			k := c.checkKey(t.Context(), ops, Options{}.withDefaults())
			if k.Verdict == want {
				t.Errorf("the broken checker gives the history %s the correct verdict %s, want a wrong verdict", mutant.notices, want)
			}
			// The direct search does not use the model. So even with a broken model, checkKey must not return PASS for a violation.
			if mutant.ops == nil && want == Fail && k.Verdict == Pass {
				t.Errorf("the broken checker gives the history %s the verdict PASS, want FAIL or UNKNOWN", mutant.notices)
			}
		})
	}
}

func filter(ops []Operation, keep func(Operation) bool) []Operation {
	var kept []Operation
	for _, op := range ops {
		if keep(op) {
			kept = append(kept, op)
		}
	}
	return kept
}

// With many writes of unknown outcome, porcupine reaches its memory limit before it finds a stale read. The second method
// of checkKey, the direct search, must find this stale read.
func TestUnknownWritesDoNotHideAStaleRead(t *testing.T) {
	seeds := uint64(20)
	if testing.Short() {
		seeds = 5
	}
	for seed := range seeds {
		random := rand.New(rand.NewPCG(seed, 4))
		ops := legal(random.IntN, shape{operations: 400, spread: 3, unknowns: 25, cas: 20, deletes: 5})
		if !staleRead(ops) {
			continue
		}
		report := Check(t.Context(), ops, Options{MemoryBytes: 8 << 20})
		if report.Verdict != Fail {
			t.Errorf("seed %d: got %s: %s, want FAIL", seed, report.Verdict, report.Message)
		}
	}
}

func TestPackageImportsOnlyPorcupineAndTheReadersOfFiles(t *testing.T) {
	files, err := filepath.Glob("*.go")
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	for _, path := range files {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		f, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ImportsOnly)
		if err != nil {
			t.Fatal(err)
		}
		for _, spec := range f.Imports {
			name, err := strconv.Unquote(spec.Path.Value)
			if err != nil {
				t.Fatal(err)
			}
			standard := !strings.Contains(strings.Split(name, "/")[0], ".") && name != "raftlab" && !strings.HasPrefix(name, "raftlab/")
			allowed := []string{"github.com/anishathalye/porcupine", "raftlab/linearizability/internal/jepsen", "raftlab/linearizability/internal/source", "raftlab/internal/text/plaintext",
				"raftlab/linearizability/internal/search", "raftlab/linearizability/internal/race", "raftlab/linearizability/internal/leaves",
				"raftlab/internal/history/advice", "raftlab/internal/history/memory"}
			if !standard && !slices.Contains(allowed, name) {
				t.Errorf("%s imports %s, but may import only the standard library and %v", path, name, allowed)
			}
		}
	}
}
