package chaostest

import (
	"context"
	"testing"

	"golang.org/x/sys/unix"
)

func TestARunInVirtualTimeStaysOnOneCoreAndThenReleasesIt(t *testing.T) {
	allowedCores := func() int {
		var set unix.CPUSet
		if err := unix.SchedGetaffinity(0, &set); err != nil {
			t.Error(err)
		}
		return set.Count()
	}

	before := allowedCores()
	var during int
	inBubble(t.Context(), t, 1, "", func(context.Context, func()) { during = allowedCores() })

	if after := allowedCores(); during != 1 || after != before {
		t.Errorf("the test had %d cores, then %d during the run, and now %d", before, during, after)
	}
}
