// Package reload decides when a node reads its certificates and tokens again.
package reload

import (
	"context"
	"os"
	"time"
)

// Interval is the longest time for which a node does not notice a changed file.
const Interval = 5 * time.Second

// Await returns true when the files are due: after Interval, or at once after a signal. It returns false if ctx ends first.
func Await(ctx context.Context, signals <-chan os.Signal) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(Interval):
	case <-signals:
	}
	return true
}
