package watch

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/internal/sleep"
)

// This file waits for the invariants in `eventually`, which list or count unfinished work. It changes them as invariants.go does.

// awaitEventually runs each invariant in `eventually` until it holds or is violated. It reports whether all have had a result. `final` says
// that the run is at its end.
func (ic *invariantChecker) awaitEventually(ctx context.Context, final bool) bool {
	var open atomic.Bool
	ic.each(true, func(i *invariant) {
		if !i.isViolated() && !ic.awaitInvariant(ctx, i, final) {
			open.Store(true)
		}
	})
	return !open.Load()
}

// awaitInvariant runs one of them until it holds, or no line has left its output for a time limit. It reports whether the last try had a result.
func (ic *invariantChecker) awaitInvariant(ctx context.Context, i *invariant, final bool) bool {
	defer ic.setPending(i, "")

	ic.lock()
	work := newBacklog(ic.timeline, ic.bursts.requests)
	ic.unlock()

	for ; ctx.Err() == nil; sleep.For(ctx, work.pause(time.Now())) {
		tried := time.Now()
		found := ic.try(ctx, i)
		if found.ran {
			work.note(found.output, tried)
		}
		ic.setPending(i, cmp.Or(i.Problem, application.Invariant{Output: found.output}.Brief()))

		holds := found.ran && found.output == ""
		if !holds && !work.isOverdue(tried) {
			continue
		}

		ic.lock()
		i.Final = found.ran && (final || !holds)
		if found.output != "" {
			i.Growing = work.grew && !work.shrank
			i.Changing = !work.isStuck(tried) && !i.Growing
			ic.violate(i, found, tried)
		}
		ic.unlock()
		return found.ran
	}
	return false
}

// ProvokeTraffic runs each invariant in `eventually` in the middle of a fault of this length, and ignores its result. An invariant may be
// the only user of a connection, whose reset would otherwise never be verified.
func (w *Watch) ProvokeTraffic(length time.Duration) {
	w.goroutines.Go(func() {
		ctx, cancel := context.WithTimeout(w.ctx, length)
		defer cancel()
		if sleep.For(ctx, length/2) {
			w.invariants.each(true, func(i *invariant) { w.invariants.execute(ctx, i, i.hosts[0]) })
		}
	})
}

// setPending says what the lab waits for. It acquires the lock.
func (ic *invariantChecker) setPending(i *invariant, text string) {
	ic.lock()
	defer ic.unlock()
	i.pending = text
}

// backlog follows the output of an invariant over time, to tell slow progress from none.
type backlog struct {
	lines        []string
	progressed   time.Time // when a line last left
	grew, shrank bool

	timeLimit     time.Duration
	retransmitted time.Time // see timeline
	deadline      time.Time // however it progresses
}

// backlogLimits is the number of time limits that an application gets while lines leave the output, and so it works through a backlog.
const backlogLimits = 4

// newBacklog grants a second more for each request of a burst, because an invariant may list their jobs only late.
func newBacklog(t *timeline, burstRequests int) *backlog {
	now := time.Now()
	longest := backlogLimits*t.timeLimit + time.Duration(burstRequests)*time.Second
	return &backlog{progressed: now, timeLimit: t.timeLimit, retransmitted: t.retransmitted, deadline: now.Add(longest)}
}

// isStuck reports whether no line has left for a time limit.
func (b *backlog) isStuck(now time.Time) bool {
	return now.Sub(b.progressed) > b.timeLimit && now.After(b.retransmitted)
}

func (b *backlog) isOverdue(now time.Time) bool { return b.isStuck(now) || now.After(b.deadline) }

// pause returns the time until the next try. Each one starts a process, and lost work would get dozens of them before the deadline.
func (b *backlog) pause(now time.Time) time.Duration {
	stuckFor := now.Sub(b.progressed)
	return max(eventuallyEvery, min(stuckFor/4, b.timeLimit-stuckFor))
}

// note compares an output with the one before.
func (b *backlog) note(output string, at time.Time) {
	before := b.lines
	b.lines = sortedLines(output)
	if before == nil {
		return
	}

	hasLeft := slices.ContainsFunc(before, func(line string) bool {
		_, stays := slices.BinarySearch(b.lines, line)
		return !stays
	})
	if hasLeft || len(b.lines) < len(before) {
		b.progressed = at
	}

	// A single number that rises may be a count, or the id of the oldest job. So it gets the time of a backlog, but is never called slow.
	was, now := sizes(before, b.lines)
	b.grew = b.grew || now > was
	b.shrank = b.shrank || now < was || (hasLeft && len(before) > 1)
}

var onlyNumber = regexp.MustCompile(`^\D*(\d+)\D*$`)

// sizes returns the numbers of lines of two outputs. If each is one line with one number, it returns these numbers.
func sizes(a, b []string) (int, int) {
	x, isNumber := numberIn(a)
	y, isNumberToo := numberIn(b)
	if isNumber && isNumberToo {
		return x, y
	}
	return len(a), len(b)
}

// numberIn returns the number in an output that is one line with one number.
func numberIn(lines []string) (int, bool) {
	found := onlyNumber.FindStringSubmatch(lines[0])
	if len(lines) > 1 || found == nil {
		return 0, false
	}
	n, err := strconv.Atoi(found[1])
	return n, err == nil
}

// sortedLines forgets the order, which a database doesn't guarantee.
func sortedLines(text string) []string { return slices.Sorted(strings.SplitSeq(text, "\n")) }
