package run

import (
	"context"
	"errors"
	"time"
)

// Schedule.Limit ends only the waits of the lab. It interrupts no action of a fault, such as a change of members, because the system would
// then be blamed for what the lab has left half done.

var errLimit = errors.New("the run reached its time limit")

// withinLimit returns a context that ends at the limit of the schedule.
func (p *run) withinLimit(ctx context.Context) (context.Context, context.CancelFunc) {
	if p.Schedule.Limit == 0 {
		return ctx, func() {}
	}
	return context.WithDeadlineCause(ctx, p.start.Add(p.Schedule.Limit), errLimit)
}

// untilLimit shortens a wait that would last beyond the limit.
func (p *run) untilLimit(wait time.Duration) time.Duration {
	if p.Schedule.Limit == 0 {
		return wait
	}
	return max(0, min(wait, time.Until(p.start.Add(p.Schedule.Limit))))
}

// noteLimit records whether the limit has ended the schedule.
func (p *run) noteLimit(limited context.Context) {
	if errors.Is(context.Cause(limited), errLimit) {
		p.record.LimitReached = p.Schedule.Limit
		p.say("the schedule reached its %v time limit, so the faults were stopped", p.Schedule.Limit)
	}
}
