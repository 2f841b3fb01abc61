package clients

import (
	"context"
	"time"

	"raftlab/internal/sleep"
)

// This file sets the rate of the clients. Operations cost CPU time, and those far from a fault seldom reveal a bug. So a load may have a
// low, "calm" rate (see schedule.Load.Calm), and gets its full rate only around an injection, a heal or an election. For other loads, these
// methods only wait.

// hurryBefore is how long before a planned fault the clients get their full rate, so that the fault meets operations on their way.
const hurryBefore = 150 * time.Millisecond

// Hurry gives the clients their full rate until the call of `end`, which may be repeated.
func (d *Driver) Hurry() (end func()) {
	if load := d.calm.Load(); load != nil {
		return load.Hurry()
	}
	return func() {}
}

// HurryBriefly gives the clients their full rate for a moment. It may be called before they have started.
func (d *Driver) HurryBriefly() { d.Hurry()() }

// HurryTowards waits until a time, and gives the clients their full rate just before it.
func (d *Driver) HurryTowards(ctx context.Context, due time.Time) {
	if d.calm.Load() != nil && time.Until(due) > hurryBefore {
		sleep.For(ctx, time.Until(due)-hurryBefore)
		d.HurryBriefly()
	}
	sleep.For(ctx, time.Until(due))
}
