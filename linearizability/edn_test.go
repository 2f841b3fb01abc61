package linearizability

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
)

func TestAHistoryIsTheSameAfterExportToEDN(t *testing.T) {
	files, err := filepath.Glob("testdata/*.jsonl")
	if err != nil || len(files) < 10 {
		t.Fatalf("testdata contains %d histories, want at least 10 (error %v)", len(files), err)
	}
	histories := map[string][]Operation{}
	for _, file := range files {
		if h, err := ReadAny(file); err == nil {
			histories[file] = h.Operations
		}
	}
	random := rand.New(rand.NewPCG(2, 2))
	for i := range 20 {
		ops := legal(random.IntN, shape{operations: 60, spread: 2, unknowns: 10, failures: 10, cas: 25, deletes: 15})
		if i%2 == 0 {
			coarsen(ops) // creates calls and returns with equal times, which must still overlap after the export
		}
		histories[fmt.Sprintf("seed %d", i)] = ops
	}
	odd := "q\"\\ \n\tü\x01,;{}[]:nil"
	histories["odd values"] = []Operation{
		{ID: 1, Process: 0, Node: "n1", Key: odd, Kind: Put, Value: odd, Call: 1, Return: 2, Result: Result{Outcome: OK}},
		{ID: 2, Process: 0, Node: "n1", Key: odd, Kind: Get, Call: 3, Return: 4, Result: Result{Outcome: OK, Got: Value(odd)}},
		{ID: 3, Process: 0, Node: "n1", Key: odd, Kind: Put, Value: "w", Call: 5, Result: Result{Outcome: Unknown}},
	}
	for name, ops := range histories {
		var b bytes.Buffer
		if err := WriteEDN(&b, ops, "", []Window{{Name: "#1 crash leader", From: 1, To: 5}}); err != nil {
			t.Fatal(err)
		}
		faults := strings.Count(b.String(), ":process :nemesis")
		again, err := readForeign(b.String())
		if err != nil || len(again.Operations) != len(ops) || faults != 2 {
			t.Fatalf("%s: the export contains %d of %d operations and %d fault events; want all operations and 2 fault events (error %v)", name, len(again.Operations), len(ops), faults, err)
		}
		for i, op := range ops {
			got := again.Operations[i]
			same := got.Kind == op.Kind && got.Key == op.Key && got.Value == op.Value && got.Expect == op.Expect && got.Swapped == op.Swapped &&
				isUnknown(got) == isUnknown(op) && (got.Outcome == Failed) == (op.Outcome == Failed) &&
				(got.Got == nil) == (op.Got == nil) && (got.Got == nil || *got.Got == *op.Got)
			if !same {
				t.Fatalf("%s: operation %d: %+v, want %+v", name, op.ID, got, op)
			}
			for j := range ops[:i] {
				if ops[j].Before(&op) != again.Operations[j].Before(&got) {
					t.Fatalf("%s: the export changes whether operations %d and %d overlap", name, ops[j].ID, op.ID)
				}
			}
		}
		before, after := Check(context.Background(), ops, Options{}), Check(context.Background(), again.Operations, Options{})
		if before.Verdict != after.Verdict {
			t.Errorf("%s: the verdict is %s, but after the export to EDN it is %s: %s",
				name, before.Verdict, after.Verdict, after.Message)
		}
	}
}

func TestTheEDNExportOfOneKeyContainsNoTuples(t *testing.T) {
	ops := []Operation{
		{ID: 1, Process: 0, Key: "a", Kind: CAS, Expect: "x", Value: "7", Call: 1e6, Return: 2e6, Result: Result{Outcome: OK}},
		{ID: 2, Process: 1, Key: "b", Kind: Get, Call: 3e6, Return: 4e6, Result: Result{Outcome: OK}},
		{ID: 3, Process: 0, Key: "a", Kind: Delete, Call: 5e6, Return: 6e6, Result: Result{Outcome: Unknown, Error: "no answer"}},
	}
	var b bytes.Buffer
	if err := WriteEDN(&b, ops, "a", nil); err != nil {
		t.Fatal(err)
	}
	want := `{:index 0, :time 1000000, :process 0, :type :invoke, :f :cas, :value ["x" 7]}
{:index 1, :time 2000000, :process 0, :type :fail, :f :cas, :value ["x" 7], :error :refused}
{:index 2, :time 5000000, :process 0, :type :invoke, :f :write, :value nil}
{:index 3, :time 6000000, :process 0, :type :info, :f :write, :value nil, :error "no answer"}
`
	if b.String() != want {
		t.Errorf("got\n%swant\n%s", b.String(), want)
	}
}
