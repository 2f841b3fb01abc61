package judge

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"

	"raftlab/internal/history/calls"
	"raftlab/linearizability"
)

// lease is a key that a client has granted once, with the successful operations that began after the grant.
type lease struct {
	grant     *operation
	ttl       time.Duration
	refreshed *operation    // the grant or the successful refresh with the last call
	settled   time.Duration // the last return of the grant or a successful refresh
	unknown   int           // refreshes of unknown outcome; each can take effect late, and add one ttl
	gone      *operation    // the read with the first return that did not find the key
	refused   *operation    // the same for refreshes
	alive     *operation    // the read with the last call that found the key
}

// leases checks that keys live as long as promised, and not much longer.
func leases(ctx context.Context, history []operation, f *findings) int {
	var all []*lease
	keys := f.eachKey(ctx, history, func(ops []operation, f *findings) {
		if l := leaseOf(ops, f); l != nil {
			l.checkEnd(f)
			all = append(all, l)
		}
	})
	if !f.timersChanged {
		overdue(all, history, f)
	}
	if f.unclear == "" && !slices.ContainsFunc(all, func(l *lease) bool { return l.gone != nil }) {
		f.lacks("no client saw a lease end, so the run was too short to show that keys expire")
	}
	return keys
}

// leaseOf returns nil unless the first operation on the key is a successful grant. After an unknown outcome, the key can appear at any time.
func leaseOf(ops []operation, f *findings) *lease {
	grant := &ops[0]
	if grant.Kind != calls.Grant || grant.Outcome != linearizability.OK {
		return nil
	}
	asked, err := strconv.Atoi(grant.Value)
	granted, invalid := calls.Parse[calls.Lease](cmp.Or(output(grant), "{}"))
	if err != nil || invalid != nil {
		f.unclear = grant.Name() + ` must have milliseconds, and return nothing or an object such as {"id":"7","ttl":2000}`
		return nil
	}
	l := &lease{grant: grant, refreshed: grant, settled: grant.Return, ttl: milliseconds(cmp.Or(granted.TTL, calls.Number(asked)))}
	for i := range ops[1:] {
		switch op := &ops[i+1]; {
		case op.Kind == calls.Grant:
			f.unclear = brief(op) + " grants the key again, but each lease must have a key of its own"
			return nil
		case op.Outcome == linearizability.Failed:
		case op.Outcome != linearizability.OK:
			if op.Kind == calls.Refresh {
				l.unknown++
			}
		case f.agreed(op) && op.Kind == calls.Refresh:
			l.refreshed, l.settled = op, max(l.settled, op.Return)
		case f.agreed(op):
			l.alive = op
		case !grant.Before(op):
		case op.Kind == calls.Refresh:
			l.refused = firstReturn(l.refused, op)
		default:
			l.gone = firstReturn(l.gone, op)
		}
	}
	if f.unclear != "" {
		return nil
	}
	return l
}

func milliseconds(n calls.Number) time.Duration { return time.Duration(n) * time.Millisecond }

// agreed reports whether an operation has returned true. If it has returned neither true nor false, agreed sets f.unclear.
func (f *findings) agreed(op *operation) bool {
	if got := output(op); got != "true" && got != "false" {
		f.unclear = brief(op) + " must return true or false"
	}
	return output(op) == "true"
}

func firstReturn(a, b *operation) *operation {
	if a == nil || b != nil && b.Return < a.Return {
		return b
	}
	return a
}

// drift returns by how much a node may misjudge the time of a lease or a lock. Its clock may differ from that of the lab by a hundredth,
// and it may count whole milliseconds.
func drift(ttl time.Duration) time.Duration { return max(ttl/100, time.Millisecond) }

// surely returns the part of a lease that has not passed on any clock.
func surely(ttl time.Duration) time.Duration { return max(0, ttl-drift(ttl)) }

// checkEnd checks that the lease has not ended early, and that its end is final. The time of a lease can begin as early as the call. A system may
// refuse a refresh before it removes the key.
func (l *lease) checkEnd(f *findings) {
	ended := firstReturn(l.gone, l.refused)
	switch {
	case ended == nil:
	case ended.Before(l.refreshed):
		f.add("revived-lease", l.refreshed, []*operation{ended}, "a lease came back: %s succeeded, although %s had found %s gone %s earlier", brief(l.refreshed), brief(ended), l.grant.Key, ended.Gap(l.refreshed))
	case l.gone != nil && l.alive != nil && l.gone.Before(l.alive):
		f.add("revived-lease", l.alive, []*operation{l.gone}, "a lease came back: %s found %s, although %s had found it gone %s earlier", brief(l.alive), l.grant.Key, brief(l.gone), l.gone.Gap(l.alive))
	case !f.timersChanged && ended.Return < l.refreshed.Call+surely(l.ttl):
		f.add("early-expiry", ended, []*operation{l.refreshed}, "a lease ended early: %s found %s gone %v before the end of the %v that %s had promised",
			brief(ended), l.grant.Key, (l.refreshed.Call + l.ttl - ended.Return).Round(time.Millisecond), l.ttl, brief(l.refreshed))
	}
}

const (
	// lateMax is the time for which a key may always outlive its lease. If the removal of a key fails, etcd repeats it only after 7 s
	// (ExpiredLeasesRetryInterval in its server).
	lateMax = 10 * time.Second
	// generations is the number of later leases, one after the other, that a key must outlive. One does not suffice, because after an
	// election all leases of etcd end together, and the next election can come between two of them.
	generations = 3
)

// overdue finds keys that stay. Time alone does not prove this: no key can expire without a majority, and each new leader of etcd starts
// all leases anew (lessor.Promote). So the system must have worked meanwhile: it has ended later leases, or there was no fault and no error.
func overdue(all []*lease, history []operation, f *findings) {
	ended := slices.DeleteFunc(slices.Clone(all), func(l *lease) bool { return l.gone == nil })
	slices.SortFunc(ended, func(a, b *lease) int { return cmp.Compare(a.grant.Call, b.grant.Call) })
	troubled, faults := troubledTimes(history), faultStarts(history)
	for _, l := range all {
		lasts := time.Duration(1+l.unknown) * l.ttl
		allowed := lasts + max(lateMax, drift(lasts))
		if l.alive == nil || l.alive.Call < l.settled+allowed {
			continue
		}
		var why string
		if n := generations + l.unknown; l.outlived(ended, n, faults) {
			why = fmt.Sprintf("%d later leases had ended one after the other", n)
		} else if !slices.ContainsFunc(troubled, func(t [2]time.Duration) bool { return t[0] < l.alive.Return && t[1] > l.alive.Call-allowed }) {
			why = fmt.Sprintf("all operations had succeeded for %v without a fault", allowed)
		} else {
			continue
		}
		f.add("late-expiry", l.alive, []*operation{l.refreshed}, "a key outlived its lease of %v: %s found %s %s after %s, although %s",
			l.ttl, brief(l.alive), l.grant.Key, l.refreshed.Gap(l.alive), brief(l.refreshed), why)
	}
}

// troubledTimes returns the start and the end of each time in which the history does not show that the system worked without a fault. While
// no client calls, a fault leaves no trace.
func troubledTimes(history []operation) (times [][2]time.Duration) {
	for i := range history {
		op, before := &history[i], &history[max(i-1, 0)]
		if op.Outcome != linearizability.OK || strings.HasPrefix(op.Phase, "fault") || op.Phase != before.Phase || op.Call-before.Call > time.Second {
			times = append(times, [2]time.Duration{before.Call, max(op.Call, op.Return)})
		}
	}
	return times
}

// faultStarts returns the time of the first call under each fault, in order. The phase "fault 2+3" has two faults.
func faultStarts(history []operation) (starts []time.Duration) {
	seen := map[string]bool{}
	for i := range history {
		numbers, faulty := strings.CutPrefix(history[i].Phase, "fault")
		for number := range strings.SplitSeq(strings.TrimSpace(numbers), "+") {
			if faulty && !seen[number] {
				seen[number] = true
				starts = append(starts, history[i].Call)
			}
		}
	}
	slices.Sort(starts)
	return starts
}

// outlived reports whether n leases began and ended, one after the other, between the last refresh and the last read that found the key.
// Each fault that begins meanwhile excuses one lease. It may cause an election, and a new leader of etcd adds its election timeout to the
// old leases (lessor.Promote). So this leader can end one new lease, and be replaced before it ends an old one.
func (l *lease) outlived(ended []*lease, n int, faults []time.Duration) bool {
	until := func(t time.Duration) int { return sort.Search(len(faults), func(i int) bool { return faults[i] > t }) }
	starts := faults[until(l.settled):until(l.alive.Call)]
	for _, start := range append([]time.Duration{l.settled}, starts...) {
		row := 0
		for at := l.nextEnd(ended, start); at <= l.alive.Call; at = l.nextEnd(ended, at) {
			row++
			unexcused := row - (until(at) - until(start))
			if unexcused >= n {
				return true
			}
			if unexcused < 0 { // a row that begins at a later fault does better
				break
			}
		}
	}
	return false
}

// nextEnd returns the earliest end of a lease that has begun after `at`, and is no shorter than l.
func (l *lease) nextEnd(ended []*lease, at time.Duration) time.Duration {
	next := never
	for _, other := range ended[sort.Search(len(ended), func(i int) bool { return ended[i].grant.Call > at }):] {
		if other.grant.Call > next {
			break
		}
		if other.ttl >= l.ttl {
			next = min(next, other.gone.Return)
		}
	}
	return next
}
