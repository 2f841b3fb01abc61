// Package console prints the lines with which a run tells its user what it does, and what it waits for.
//
//	defer out.Waiting(nil, "the nodes to be removed")()
//
// prints "still waiting after 5s for the nodes to be removed" if the surrounding function takes that long. The lines are only for people:
// no verdict depends on them.
package console

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"raftlab/chaos/internal/run/poll"
	"raftlab/internal/sleep"
)

// Console prints the lines of one run, each with its time. It is safe for concurrent use.
type Console struct {
	Print func(line string) // nil prints nothing
	// Clock returns the time on the clock of the history. It is nil until the history begins, and the lines then have no time.
	Clock func() time.Duration
	// Interrupted reports whether the run was ended from outside, as by Ctrl-C. It may be nil.
	Interrupted func() bool

	mu        sync.Mutex // locked during each call of Print
	postponed sync.Map   // for the number of a fault, the function that prints its line once
}

// Say prints one line.
func (c *Console) Say(format string, args ...any) {
	if c.Print == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()

	at := ""
	if c.Clock != nil {
		at = fmt.Sprintf("%.1fs", c.Clock().Seconds())
	}
	c.Print(fmt.Sprintf("%7s  %s", at, fmt.Sprintf(format, args...)))
}

// Postpone keeps the line about a fault that is being injected. The line is printed once, at the first call of `say` or of Flush.
func (c *Console) Postpone(number int, line string) (say func()) {
	say = sync.OnceFunc(func() { c.Say("%s", line) })
	c.postponed.Store(number, say)
	return say
}

// Flush prints the postponed lines. An election can be faster than the injection that causes it, but must not be printed first.
func (c *Console) Flush() {
	for _, say := range c.postponed.Range {
		say.(func())()
	}
}

// A wait is reported after silenceFirst, and then again after each silenceMax.
const (
	silenceFirst = 5 * time.Second
	silenceMax   = 20 * time.Second
)

// Waiting reports what the lab waits for, until the caller calls `end`. The function `why`, which may be nil, says what is missing now.
// A wait that an interrupt ends is reported however short it was.
func (c *Console) Waiting(why func() string, format string, args ...any) (end func()) {
	began := time.Now()
	isCleanUp := c.isInterrupted()
	stop := poll.InBackground(context.Background(), func(ctx context.Context) {
		for silence := silenceFirst; sleep.For(ctx, silence); silence = silenceMax {
			line := fmt.Sprintf(format, args...)
			if why != nil {
				line = strings.TrimSuffix(line+": "+why(), ": ")
			}
			c.Say("still waiting after %v for %s", time.Since(began).Round(time.Second), line)
		}
	})

	return func() {
		stop()
		if !isCleanUp && c.isInterrupted() {
			c.Say("interrupted while waiting for "+format, args...)
		}
	}
}

func (c *Console) isInterrupted() bool { return c.Interrupted != nil && c.Interrupted() }
