package upkeep

import (
	"fmt"
	"testing"
	"time"

	"raftlab/node/internal/kv"
)

func TestTracesGoOnlyAfterTheRetryWindowWithALeader(t *testing.T) {
	store := kv.NewRemembering(1)
	for count, limit, _ := store.Traces(); count < limit; count++ {
		write(t, store, kv.Command{Op: kv.Delete, Key: "k", IdempotencyKey: fmt.Sprint(count), Strict: true})
	}

	var now time.Duration
	var role Leadership
	keeper := Keeper{Store: store, Now: func() time.Duration { return now }, Leadership: func() Leadership { return role }}
	tracesAfter := func(l Leadership, lasts time.Duration) int {
		role = l
		for end := now + lasts; now < end; now += Every {
			command, _ := keeper.Next()
			if command != nil {
				apply(store, command)
			}
		}
		count, _, _ := store.Traces()
		return count
	}

	leader := Leadership{Term: 1, Led: true}
	tracesAfter(Leadership{Led: true}, RetryWindow/2)
	tracesAfter(Leadership{}, 2*RetryWindow)
	if tracesAfter(leader, RetryWindow/2-time.Second) == 0 {
		t.Error("the traces went early, or the time without a leader has counted")
	}
	if left := tracesAfter(leader, 2*time.Second); left > 0 {
		t.Errorf("%d traces are left after the window", left)
	}
}
