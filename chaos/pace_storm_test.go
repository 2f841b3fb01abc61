package chaos

import (
	"testing"
	"time"
)

func TestAfterAStormOnlyCampaignsThatOutlastTheBoundRaiseIt(t *testing.T) {
	const bound = 10 * time.Second

	for name, c := range map[string]struct {
		took      time.Duration
		campaigns int
		want      bool
	}{
		"a slow election within the bound": {9 * time.Second, 5, false},
		"a stall that one campaign ends":   {20 * time.Second, 1, false},
		"three lost campaigns":             {11 * time.Second, 3, true},
	} {
		if got := isBadLuck(c.took, bound, c.campaigns); got != c.want {
			t.Errorf("%s raises the bound: %t, want %t", name, got, c.want)
		}
	}
}
