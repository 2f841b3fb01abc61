package lab

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"raftlab/node/internal/clock"
)

// Clock is a clock that raftlab can set forward or back, and make run fast or slow. A Clock is safe for concurrent use.
type Clock struct {
	mu      sync.Mutex
	rate    float64       // seconds of this clock per real second
	reads   time.Time     // time on this clock at its last change
	realAt  time.Time     // system time at that moment
	offset  time.Duration // sum of all jumps and offsets since the last Reset
	tickers map[*ticker]bool
	waits   map[*wait]bool
	ticks   uint64
	every   time.Duration // period of the latest ticker
}

var _ clock.Clock = (*Clock)(nil)

// NewClock returns a clock that shows the time of the system clock.
func NewClock() *Clock {
	now := time.Now()
	return &Clock{rate: 1, reads: now.Round(0), realAt: now, tickers: map[*ticker]bool{}, waits: map[*wait]bool{}}
}

func (c *Clock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now(time.Now())
}

// now converts a time of the system clock to the time that this clock shows at the same moment. The caller must hold c.mu.
func (c *Clock) now(real time.Time) time.Time {
	return c.reads.Add(time.Duration(float64(real.Sub(c.realAt)) * c.rate))
}

// Change describes a change of a Clock. A field that is zero has no effect.
type Change struct {
	// Jump sets the clock forward, or back if Jump is negative. The migration of a virtual machine can have this effect. A step
	// forward makes timeouts expire earlier. A step back delays timeouts by the same duration.
	Jump time.Duration
	// Offset changes the time that Now returns. It does not affect timeouts and ticks.
	Offset time.Duration
	// Rate is the number of seconds that the clock counts per real second.
	Rate float64
}

// Limits of a Change. stepMax is the limit of Jump and Offset. It exceeds every timeout of a node.
const (
	stepMax = time.Hour
	RateMin = 0.01
	RateMax = 100
)

// ErrChange means that a Change exceeds a limit.
var ErrChange = errors.New("lab: invalid clock change")

// Validate returns nil, or an ErrChange that names the exceeded limit.
func (b Change) Validate() error {
	switch {
	case b.Jump.Abs() > stepMax, b.Offset.Abs() > stepMax:
		return fmt.Errorf("%w: a step must be at most %v, forward or back", ErrChange, stepMax)
	case b.Rate != 0 && !(b.Rate >= RateMin && b.Rate <= RateMax):
		return fmt.Errorf("%w: the rate must be from %v to %v", ErrChange, RateMin, RateMax)
	}
	return nil
}

func (c *Clock) Change(b Change) error {
	if err := b.Validate(); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	real := time.Now()
	c.reads, c.realAt = c.now(real).Add(b.Jump+b.Offset), real
	c.offset += b.Jump + b.Offset
	before := c.rate
	if b.Rate != 0 {
		c.rate = b.Rate
	}
	for t := range c.tickers {
		t.owed += b.Jump
		if c.rate != before {
			t.ticker.Reset(time.Duration(float64(t.every) / c.rate))
		}
	}
	for w := range c.waits {
		w.adjust(real, before, c.rate, b.Jump)
	}
	return nil
}

// Reset makes the clock agree with the system clock again. Reset also ends the delay of ticks that a step back has caused.
func (c *Clock) Reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	real := time.Now()
	before := c.rate
	c.rate, c.offset, c.reads, c.realAt = 1, 0, real.Round(0), real
	for t := range c.tickers {
		t.owed = 0
		t.ticker.Reset(t.every)
	}
	for w := range c.waits {
		w.adjust(real, before, 1, 0)
	}
}

// Reading is the state of a Clock.
type Reading struct {
	Now       time.Time
	Rate      float64
	Offset    time.Duration // sum of all jumps and offsets since the last Reset
	Ticks     uint64        // sum of all results of Due
	TickEvery time.Duration // time between two ticks on this clock
}

func (c *Clock) Reading() Reading {
	c.mu.Lock()
	defer c.mu.Unlock()
	return Reading{c.now(time.Now()), c.rate, c.offset, c.ticks, c.every}
}

// ticksAtOnceMax is the largest number of additional ticks that one call of Due returns after a step forward.
const ticksAtOnceMax = 200

type ticker struct {
	ticker *time.Ticker
	clock  *Clock
	every  time.Duration
	// owed is the sum of all jumps since the last tick. After a step back, owed is negative, and Due returns 0 until this time
	// has passed.
	owed time.Duration
}

// NewTicker returns a ticker that ticks at the speed of this clock. The caller must stop the ticker.
func (c *Clock) NewTicker(every time.Duration) clock.Ticker {
	t := &ticker{ticker: time.NewTicker(every), clock: c, every: every}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tickers[t], c.every = true, every
	if c.rate != 1 {
		t.ticker.Reset(time.Duration(float64(every) / c.rate))
	}
	return t
}

func (t *ticker) C() <-chan time.Time { return t.ticker.C }

func (t *ticker) Stop() {
	t.ticker.Stop()
	t.clock.mu.Lock()
	defer t.clock.mu.Unlock()
	delete(t.clock.tickers, t)
}

// Due returns the number of ticks that the latest value from C stands for, usually 1. After the clock was set forward, Due
// returns a higher number. After the clock was set back by ten ticks, Due returns 0 ten times. If the receiver is slow, ticks
// are lost, as with a time.Ticker.
func (t *ticker) Due() int {
	t.clock.mu.Lock()
	defer t.clock.mu.Unlock()
	due := 1
	switch {
	case t.owed <= -t.every:
		t.owed += t.every
		return 0
	case t.owed >= t.every:
		due += min(int(t.owed/t.every), ticksAtOnceMax)
	}
	t.owed = 0
	t.clock.ticks += uint64(due)
	return due
}
