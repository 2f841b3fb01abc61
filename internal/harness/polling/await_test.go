package polling

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/harness"
)

func TestAStatusInAnErrorHasOnlyTheFieldsThatTheNodeReported(t *testing.T) {
	got := Describe(map[string]harness.Status{
		"n1": {Role: "leader", Term: 3}, "n2": {Role: "follower", Leader: "n1:80", Term: 3, Commit: 7, Applied: 6, Hash: "ab"},
	}, map[string]error{"n3": errors.New("no answer")})
	if want := "n1: leader term 3; n2: follower term 3 leader n1:80 commit 7 applied 6 hash ab; n3: no answer"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestALongWaitAsksRarelyButSeesASuccessJustBeforeItsDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		began, asked := time.Now(), 0
		err := Await(ctx, "the end", func(context.Context) (bool, string, error) {
			asked++
			return time.Since(began) > 30*time.Second-2*AwaitInterval, "too early", nil
		})
		if err != nil || asked > 100 {
			t.Errorf("got the error %v after %d questions, want success after at most 100", err, asked)
		}
	})
}
