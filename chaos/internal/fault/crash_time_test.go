package fault

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// exitTimes is a backend whose nodes have exited at these times.
type exitTimes map[string]time.Time

func (e exitTimes) ExitedAt(_ context.Context, node string) (time.Time, error) { return e[node], nil }

func TestAKillIsInForceFromTheLastExitOfItsNodes(t *testing.T) {
	const began, confirmed = 10 * time.Second, 12 * time.Second
	for name, c := range map[string]struct{ ago, want time.Duration }{
		"before the confirmation":       {1500 * time.Millisecond, 10500 * time.Millisecond},
		"by a clock that is far behind": {time.Hour, began},
		"by a clock that is far ahead":  {-time.Hour, confirmed},
	} {
		synctest.Test(t, func(t *testing.T) {
			last := time.Now().Add(-c.ago)
			backend := exitTimes{"n1": last, "n2": last.Add(-time.Second)}
			i := Injection{Record: Record{From: began}, exited: lastExit(t.Context(), backend, []string{"n1", "n2"})}

			if got := i.InForceSince(confirmed); got != c.want {
				t.Errorf("exits %s: the kill is in force from %v, want %v", name, got, c.want)
			}
		})
	}
}
