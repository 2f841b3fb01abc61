package loadgen_test

import (
	"testing"
	"testing/synctest"
	"time"

	"raftlab/internal/backend/errands"
	"raftlab/internal/harness/loadgen"
	"raftlab/linearizability"
)

func TestClientsThatStopJustAfterTheirErrandsBeginNoOperation(t *testing.T) {
	withCalmLoad(t, 40, func(t *testing.T, _ *switched, load *loadgen.Load, rate func(time.Duration) float64) {
		desk := &errands.Desk[linearizability.Operation]{}
		load.Direct(desk)
		rate(time.Second)
		desk.Close()
		synctest.Wait()

		before := load.Counts().Total.Operations
		err := load.Stop()
		begun := load.Counts().Total.Operations - before
		if err != nil || begun > 0 {
			t.Errorf("Stop has let %d operations begin at one instant, and returns the error %v", begun, err)
		}
	})
}
