package chaostest

import (
	"context"
	"runtime"
	"testing"
)

func TestParallelRunsRestoreTheNumberOfProcessors(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(3))
	t.Run("runs", func(t *testing.T) {
		for i := range 4 {
			t.Run("", func(t *testing.T) {
				t.Parallel()
				inBubble(t.Context(), t, "", func(context.Context) {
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
