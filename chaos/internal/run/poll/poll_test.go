package poll

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestASparingWaitLooksRarelyAndALastTimeAtItsLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		var looks []time.Duration
		Sparingly(t.Context(), time.Minute, func() bool {
			looks = append(looks, time.Since(began))
			return false
		})

		if last := looks[len(looks)-1]; last != time.Minute || len(looks) > 100 {
			t.Errorf("%d looks, the last after %v; want at most 100, and the last after 1m", len(looks), last)
		}
	})
}
