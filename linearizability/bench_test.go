package linearizability

import (
	"bytes"
	"fmt"
	"io"
	"strconv"
	"testing"
)

func BenchmarkRecord(b *testing.B) {
	r, err := Create(b.TempDir()+"/history.jsonl", Header{})
	if err != nil {
		b.Fatal(err)
	}
	for i := 0; b.Loop(); i++ {
		op, err := r.Invoke(Operation{Kind: Put, Key: "k", Value: strconv.Itoa(i), Node: "n1"})
		if err == nil {
			_, err = r.Return(op.ID, Result{Outcome: OK})
		}
		if err != nil {
			b.Fatal(err)
		}
	}
	if err := r.Close(); err != nil {
		b.Fatal(err)
	}
}

func BenchmarkRead(b *testing.B) {
	var file bytes.Buffer
	r := newRecorder(b, &file)
	for i := range 10000 {
		op := invoke(b, r, Operation{Kind: Put, Key: fmt.Sprintf("k%d", i%100), Value: strconv.Itoa(i), Node: "n1"})
		giveBack(b, r, op.ID, Result{Outcome: OK, Index: uint64(i), Term: 1, ServedBy: "n1"})
	}
	for b.Loop() {
		if _, err := Read(bytes.NewReader(file.Bytes())); err != nil && err != io.EOF {
			b.Fatal(err)
		}
	}
	b.ReportMetric(10000*float64(b.N)/b.Elapsed().Seconds(), "ops/s")
}
