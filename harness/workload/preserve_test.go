package workload

import (
	"math/rand/v2"
	"testing"

	"raftlab/linearizability"
)

func TestAPreservedKeyIsReadButNeverWrittenAgain(t *testing.T) {
	const seed = 1
	made, err := Registers.New(Config{Keys: 2})
	if err != nil {
		t.Fatal(err)
	}
	g, r := made.(readingGenerator), rand.New(rand.NewPCG(seed, 0))
	run := func(n int) (reads, writes map[string]int) {
		reads, writes = map[string]int{}, map[string]int{}
		for range n {
			op, _ := g.Next(r, 0)
			op.Outcome = linearizability.OK
			g.Observe(op)
			map[bool]map[string]int{true: reads, false: writes}[op.Kind == linearizability.Get][op.Key]++
		}
		return reads, writes
	}
	run(20)
	g.Preserve()
	if reads, writes := run(100); reads["k0"] != preservedReads || writes["k0"] > 0 || writes["k1"] == 0 || writes["k2"] == 0 {
		t.Errorf("seed %d: reads %v, writes %v; want %d reads and no write of k0, and writes of k1 and of the new key k2", seed, reads, writes, preservedReads)
	}
}

func TestWritesGoOnIfTheReadsOfAllPreservedKeysFail(t *testing.T) {
	const seed = 1
	made, err := Registers.New(Config{Keys: 4})
	if err != nil {
		t.Fatal(err)
	}

	g := made.(readingGenerator)
	r := rand.New(rand.NewPCG(seed, 0))
	for restarts := range 3 {
		writes := 0
		for range 40 {
			op, _ := g.Next(r, 0)
			op.Outcome = linearizability.Failed
			g.Observe(op)
			if op.Kind != linearizability.Get {
				writes++
			}
		}

		if writes == 0 {
			t.Errorf("seed %d: no write after %d restarts", seed, restarts)
		}
		g.Preserve()
	}
}
