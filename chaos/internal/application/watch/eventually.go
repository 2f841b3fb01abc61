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

// awaitEventually executes each invariant in `eventually` until it holds or is violated. It reports whether all have had a result.
func (w *Watch) awaitEventually(ctx context.Context, final bool) bool {
	var open atomic.Bool
	w.eachInvariant(true, func(i *invariant) {
		if !i.isViolated() && !w.awaitInvariant(ctx, i, final) {
			open.Store(true)
		}
	})
	return !open.Load()
}

// awaitInvariant gives up when no line has left the output for the time of a recovery. It reports whether the last try had a result.
func (w *Watch) awaitInvariant(ctx context.Context, i *invariant, final bool) bool {
	defer w.setPending(i, "")

	w.mu.Lock()
	work := newBacklog(w.now(), w.bursts.requests)
	w.mu.Unlock()

	for ; ctx.Err() == nil; sleep.For(ctx, work.pause(time.Now())) {
		tried := time.Now()
		found := w.try(ctx, i)
		if found.ran {
			work.note(found.output, tried)
		}
		w.setPending(i, cmp.Or(i.Problem, application.Invariant{Output: found.output}.Brief()))

		holds := found.ran && found.output == ""
		if !holds && !work.isOverdue(tried) {
			continue
		}

		w.mu.Lock()
		i.Final = found.ran && (final || !holds)
		if found.output != "" {
			i.Growing = work.grew && !work.shrank
			i.Changing = !work.isStuck(tried) && !i.Growing
			w.violate(i, found, tried)
		}
		w.mu.Unlock()
		return found.ran
	}
	return false
}

// ProvokeTraffic executes each invariant in `eventually` in the middle of a fault of this length, and ignores its result. An invariant may
// be the only user of a connection, whose reset would then never have evidence.
func (w *Watch) ProvokeTraffic(length time.Duration) {
	w.followers.Go(func() {
		ctx, cancel := context.WithTimeout(w.ctx, length)
		defer cancel()
		if sleep.For(ctx, length/2) {
			w.eachInvariant(true, func(i *invariant) { w.execute(ctx, i, i.hosts[0]) })
		}
	})
}

func (w *Watch) setPending(i *invariant, text string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	i.pending = text
}

// backlog follows the output of an invariant, which lists or counts the work that is not done.
type backlog struct {
	lines        []string
	progressed   time.Time // when a line last left
	grew, shrank bool

	bound    time.Duration
	resent   time.Time // see HealedCut
	deadline time.Time // however it progresses
}

// While lines leave the output of an invariant, the application may be working through a backlog. It gets up to so many bounds for this.
const backlogBounds = 4

// newBacklog grants a second more for each request of a burst, because an invariant may list their jobs only late.
func newBacklog(m moment, burstRequests int) *backlog {
	longest := backlogBounds*m.bound + time.Duration(burstRequests)*time.Second
	return &backlog{progressed: m.now, bound: m.bound, resent: m.resent, deadline: m.now.Add(longest)}
}

// isStuck reports whether no line has left for the time of a recovery.
func (b *backlog) isStuck(now time.Time) bool {
	return now.Sub(b.progressed) > b.bound && now.After(b.resent)
}

func (b *backlog) isOverdue(now time.Time) bool { return b.isStuck(now) || now.After(b.deadline) }

// pause returns the time until the next look. Each one starts a program, and lost work would get dozens of them until the limit.
func (b *backlog) pause(now time.Time) time.Duration {
	stuckFor := now.Sub(b.progressed)
	return max(eventuallyEvery, min(stuckFor/4, b.bound-stuckFor))
}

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

func numberIn(lines []string) (int, bool) {
	found := onlyNumber.FindStringSubmatch(lines[0])
	if len(lines) > 1 || found == nil {
		return 0, false
	}
	n, err := strconv.Atoi(found[1])
	return n, err == nil
}

// sortedLines forgets the order, which a database does not promise.
func sortedLines(text string) []string { return slices.Sorted(strings.SplitSeq(text, "\n")) }

func sameLines(a, b string) bool { return slices.Equal(sortedLines(a), sortedLines(b)) }
