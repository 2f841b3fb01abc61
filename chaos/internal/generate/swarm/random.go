package swarm

import (
	"math/rand/v2"
	"time"
)

// Streams of schedule.Random. Those of package schedule have small numbers.
const (
	stateStream = 1000 + iota
	strikeStream
	runStream
	varietyStream
	sourceStream
)

func pick[T any](r *rand.Rand, from []T) T { return from[r.IntN(len(from))] }

// oneIn returns true in one of n calls.
func oneIn(r *rand.Rand, n int) bool { return r.IntN(n) == 0 }

// between returns a time from `least` to `most` milliseconds, in steps of 10 ms.
func between(r *rand.Rand, least, most int) time.Duration {
	return time.Duration(least+10*r.IntN((most-least)/10+1)) * time.Millisecond
}

// moment returns a time up to `within`. A protocol has steps of all lengths, so half of the times are spread over the orders of magnitude.
func moment(r *rand.Rand, within time.Duration) time.Duration {
	if oneIn(r, 2) {
		within >>= r.IntN(8)
	}
	return time.Duration(r.Int64N(int64(within) + 1)).Truncate(time.Millisecond)
}
