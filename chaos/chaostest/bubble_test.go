package chaostest

import (
	"context"
	"math/rand"
	"runtime"
	"testing"
)

func TestParallelRunsRestoreTheNumberOfProcessors(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(3))
	t.Run("runs", func(t *testing.T) {
		for i := range 4 {
			t.Run("", func(t *testing.T) {
				t.Parallel()
				inBubble(t.Context(), t, 1, "", func(context.Context, func()) {
					for range (i + 1) * 10_000 { // so that the runs overlap if nothing prevents it
						runtime.Gosched()
					}
				})
			})
		}
	})
	if n := runtime.GOMAXPROCS(0); n != 3 {
		t.Errorf("after the runs, the program has %d processors instead of 3", n)
	}
}

func TestTheSeedDecidesTheNumbersOfMathRand(t *testing.T) {
	draw := func(seed uint64) (n int64) {
		inBubble(t.Context(), t, seed, "", func(context.Context, func()) { n = rand.Int63() })
		return n
	}
	if first, second, other := draw(1), draw(1), draw(2); first != second || first == other {
		t.Errorf("the seeds 1, 1 and 2 gave %d, %d and %d", first, second, other)
	}
}
