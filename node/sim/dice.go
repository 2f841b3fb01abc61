package sim

import (
	"math/rand/v2"
	"time"
)

// dice is a stream of random numbers.
type dice struct{ *rand.Rand }

// Each subject draws from its own stream, so that a further draw for one subject leaves the others as they are.
const (
	planStream = iota
	networkStream
	diskStream
	clientStream
	faultStream
	upkeepStream
	watcherStream
)

func newDice(seed, stream uint64) dice { return dice{rand.New(rand.NewPCG(seed, stream))} }

func pick[T any](d dice, from ...T) T { return from[d.IntN(len(from))] }

// oneIn returns true with the probability 1/n.
func (d dice) oneIn(n int) bool { return d.IntN(n) == 0 }

// happens returns true with the probability p. For zero, it draws no number.
func (d dice) happens(p float64) bool { return p > 0 && d.Float64() < p }

// below returns a duration from zero to just below the limit.
func (d dice) below(limit time.Duration) time.Duration { return time.Duration(d.Int64N(int64(limit))) }

// upTo returns a duration from zero to `most`.
func (d dice) upTo(most time.Duration) time.Duration { return d.below(most + 1) }

// between returns whole microseconds, which are easy to read in the text of a plan.
func (d dice) between(least, most time.Duration) time.Duration {
	return (least + d.upTo(most-least)).Round(time.Microsecond)
}

// hashStart is the hash of no data, as in FNV-1a.
const hashStart uint64 = 14695981039346656037

// mix returns a seed that depends on all of the given numbers.
func mix(words ...uint64) uint64 {
	h := hashStart
	for _, w := range words {
		h = (h ^ w) * 0x9e3779b97f4a7c15
		h ^= h >> 29
	}
	return h | 1
}
