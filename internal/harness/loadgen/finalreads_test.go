package loadgen

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/harness"
	"raftlab/linearizability"
)

// unshipped is a client that needs 0.4 s for its refusal.
type unshipped struct{ harness.Client }

func (unshipped) Do(ctx context.Context, _ linearizability.Operation) linearizability.Result {
	select {
	case <-ctx.Done():
		return linearizability.Result{Outcome: linearizability.Unknown, Error: "no answer in time"}
	case <-time.After(400 * time.Millisecond):
		return linearizability.Result{Outcome: linearizability.Failed, Error: "order 7 is unshipped"}
	}
}

func TestAFinalReadThatFailsNamesItsUsualErrorAndNotTheOneOfTheDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		recorder, err := linearizability.Create(t.TempDir()+"/history", linearizability.Header{})
		if err != nil {
			t.Fatal(err)
		}
		defer recorder.Close()
		read := linearizability.Operation{Kind: linearizability.Get, Key: "k"}
		_, err = untilOK(t.Context(), recorder, unshipped{}, read, time.Second, 5*time.Second, &tally{})
		if err == nil || !strings.Contains(err.Error(), "order 7 is unshipped") {
			t.Errorf("got the error %v, want the one that the client has reported all the time", err)
		}
	})
}
