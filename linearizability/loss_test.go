package linearizability_test

import (
	rand "math/rand/v2"
	"testing"
	"time"

	"raftlab/linearizability"
	"raftlab/linearizability/loss"
)

// withFinalRead adds a final read of the value that a random operation has written or read.
func withFinalRead(ops []linearizability.Operation, random *rand.Rand) []linearizability.Operation {
	read := linearizability.Operation{ID: 100, Process: 100, Kind: linearizability.Get, Key: ops[0].Key, Phase: linearizability.FinalReads}
	read.Call, read.Return, read.Outcome = time.Hour, time.Hour+1, linearizability.OK
	if left := loss.Left(ops[random.IntN(len(ops))]); left.Exists {
		read.Got = &left.Value
	}
	return append(ops, read)
}

func TestNoStaleReadExplainsAWriteThatIsCalledLost(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	losses := 0
	for range 3000 {
		ops := withFinalRead(linearizability.Disturbed(random.IntN), random)
		if len(loss.MissedWrites(linearizability.Check(t.Context(), ops, linearizability.Options{}), ops).Lost) == 0 {
			continue
		}
		losses++

		for i, op := range ops {
			if loss.MayBeStale(op) {
				ops[i].Call = 0
			}
		}
		if linearizability.BruteForce(ops) {
			t.Fatalf("a write is called lost, but stale reads explain %+v", ops)
		}
	}
	if losses < 100 {
		t.Errorf("only %d histories had a lost write", losses)
	}
}
