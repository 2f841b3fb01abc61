package chain

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAJobOccupiesItsNodesUntilItIsCollected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var all jobs
		finished := false
		all.start(group{"n1"}, func() { time.Sleep(time.Second) }, func() { finished = true })
		if !all.collect() || finished || !all.busy().has("n1") {
			t.Error("the job is over before its work")
		}

		all.await()
		if !finished || all.busy().has("n1") {
			t.Error("the job outlasts the wait for it")
		}
	})
}
