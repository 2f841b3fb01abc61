package workload

import (
	"math/rand/v2"
	"slices"
	"testing"

	"raftlab/linearizability"
)

func TestAReaderChangesNothingInEachWorkloadThatHasReads(t *testing.T) {
	withoutReads := []string{Queues.Name, Locks.Name, IDs.Name}
	reads := []linearizability.Kind{linearizability.Get, Read, Watch, ReadAt, Exists}

	for _, w := range All() {
		g, err := w.New(Config{Functions: slices.Concat(w.Functions, w.Optional)})
		if err != nil {
			t.Fatal(err)
		}
		reader, hasReaders := g.(Reader)
		if hasReaders == slices.Contains(withoutReads, w.Name) {
			t.Errorf("%s has readers: %v", w.Name, hasReaders)
		}
		if !hasReaders {
			continue
		}

		r := rand.New(rand.NewPCG(1, 0))
		count := 0
		for range 200 {
			write, _ := g.Next(r, 0)
			write.Outcome = linearizability.OK
			g.Observe(write)

			op, due := reader.NextRead(r, 1)
			if !due {
				continue
			}
			count++
			g.Observe(op)

			readsAll := op.Kind == Txn && op.Value == encode(readAll())
			if !slices.Contains(reads, op.Kind) && !readsAll {
				t.Fatalf("seed 1: a reader of %s calls %s %s", w.Name, op.Kind, op.Value)
			}
		}
		if count == 0 {
			t.Errorf("seed 1: a reader of %s never reads", w.Name)
		}
	}
}
