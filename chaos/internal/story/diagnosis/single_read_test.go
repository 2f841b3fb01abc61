package diagnosis

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/linearizability/loss"
)

// withOneStaleRead returns the history of a store that loses nothing, and whose writes overlap or remain unanswered. One read returns an
// earlier content of the key.
func withOneStaleRead(random *rand.Rand) (ops []operation) {
	const steps = 10
	past := []loss.Content{{Value: "a", Exists: true}}
	reading := func(op operation, c loss.Content) operation {
		op.Got = &c.Value
		if !c.Exists {
			return absent(op)
		}
		return op
	}

	staleStep := 1 + random.IntN(steps-1)
	for step := range steps {
		current := past[len(past)-1]
		op := put("n1", fmt.Sprint("v", step), time.Duration(300+20*step))
		switch choice := random.IntN(8); {
		case step == staleStep:
			op = reading(get(members[random.IntN(3)], "", op.Call/ms), past[random.IntN(len(past))])
		case choice < 3:
			op = reading(get("n1", "", op.Call/ms), current)
		case choice == 3:
			op.Value = ""
			op = deleting(op)
		case choice == 4 && current.Exists:
			op = refused(current.Value, op)
			op.Swapped = true
		}

		op.Call -= time.Duration(random.IntN(2)*random.IntN(50)) * ms
		op.Return += time.Duration(random.IntN(2)*random.IntN(50)) * ms
		if !isRead(op) {
			past = append(past, loss.Left(op))
		}
		if !isRead(op) && random.IntN(4) == 0 {
			op.Swapped = false
			op = unanswered(op)
		}
		ops = append(ops, op)
	}
	return append(ops, reading(final(""), past[len(past)-1]))
}

func TestNoHistoryWithASingleStaleReadShowsALoss(t *testing.T) {
	for seed := range uint64(300) {
		run := failover(withOneStaleRead(rand.New(rand.NewPCG(seed, 0)))...)
		all := separated(t, run)
		isGraver := func(v Violation) bool {
			return v.Symptom.Class() != anomaly.StaleRead && !anomaly.StaleRead.Explains(v.Symptom)
		}
		if slices.ContainsFunc(all, isGraver) {
			t.Errorf("seed %d: got %+v", seed, all)
		}
	}
}
