// Package sleep has a sleep that a context can end.
package sleep

import (
	"context"
	"time"
)

// For waits until the time has passed, or ctx has ended. It reports whether ctx is still alive.
func For(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()

	select {
	case <-timer.C:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
