package liveness

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"raftlab/internal/harness/control"
	"raftlab/internal/harness/loadgen"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability"
)

// Outages are the times in which a store acknowledged no write, in order and apart. An outage begins when a client calls a write, when
// no operation at all succeeds, or when the leader is lost. It ends with the next acknowledged write, or when the clients stop trying.
//
// An outage is a measurement, so it counts with or without a majority. The rule of progress decides whether it is a Stall.
type Outages []control.Interval

const (
	// retryPauseMax is the longest time without any operation between two failures of one outage, unless the load is slower.
	retryPauseMax = time.Second
	// lastPauseMax is the longest time between the last failure of an outage and the call that ends it. After a longer pause, the store
	// may have served for most of it.
	lastPauseMax = 250 * time.Millisecond
)

// attempt is an operation, or a time without a leader, in which each write would have failed.
type attempt struct {
	control.Interval
	isWrite, succeeded bool
}

// OutagesOf measures from the first success of the load to its end. If nothing succeeded, it measures the whole load.
func OutagesOf(history []linearizability.Operation, leaderless []control.Interval) (outages Outages) {
	attempts := attemptsOf(history)
	if len(attempts) == 0 {
		return nil
	}

	isWrite := func(a attempt) bool { return a.isWrite }
	isAny := func(attempt) bool { return true }
	written := successes(attempts, isWrite)
	answered := successes(attempts, isAny)

	end := attempts[len(attempts)-1].To
	for _, gap := range leaderless {
		gap.To = min(gap.To, end)
		n, _ := slices.BinarySearch(written, (gap.From+gap.To)/2)
		if n > 0 && gap.From < gap.To {
			gap.From = max(gap.From, written[n-1]) // the last replies of a leader can arrive after its loss
			attempts = append(attempts, attempt{Interval: gap, isWrite: true})
		}
	}

	attempts = slices.DeleteFunc(attempts, func(a attempt) bool { return len(answered) > 0 && a.From < answered[0] })
	slices.SortStableFunc(attempts, func(a, b attempt) int { return cmp.Compare(a.From, b.From) })

	waits := slices.Concat(waitsFor(attempts, isWrite, written), waitsFor(attempts, isAny, answered))
	slices.SortFunc(waits, func(a, b control.Interval) int { return cmp.Compare(a.From, b.From) })
	for _, w := range waits {
		last := len(outages) - 1
		if last >= 0 && w.From < outages[last].To {
			outages[last].To = max(outages[last].To, w.To)
		} else {
			outages = append(outages, w)
		}
	}
	return outages
}

// Reported returns the leaderless periods to pass to OutagesOf. It returns none if the leader was only inferred.
func Reported(leaderless []control.Interval, seen monitoring.Observed) []control.Interval {
	if seen.Inferred {
		return nil
	}
	return leaderless
}

// attemptsOf returns the load in the order of its ends. In a workload without plain writes, each function that is no read is a write.
func attemptsOf(history []linearizability.Operation) (attempts []attempt) {
	ops := loadgen.LoadByReturn(history)
	hasPlainWrites := slices.ContainsFunc(ops, func(op linearizability.Operation) bool { return IsWrite(&op) })

	for _, op := range ops {
		if op.Starting || NeedsNoMajority(&op) {
			continue
		}
		attempts = append(attempts, attempt{
			Interval:  control.Interval{From: op.Call, To: max(op.Call, op.Return)},
			isWrite:   IsWrite(&op) || !hasPlainWrites && !IsRead(&op),
			succeeded: op.Outcome == linearizability.OK,
		})
	}
	return attempts
}

func successes(attempts []attempt, wanted func(attempt) bool) (times []time.Duration) {
	for _, a := range attempts {
		if wanted(a) && a.succeeded {
			times = append(times, a.To)
		}
	}
	return times
}

// waitsFor returns the times from a wanted attempt to the next success. The attempts are in the order of their starts.
func waitsFor(attempts []attempt, wanted func(attempt) bool, succeeded []time.Duration) (waits []control.Interval) {
	pauseMax := max(retryPauseMax, 10*usualSpacing(attempts))
	var busyUntil time.Duration
	isOpen := false

	for _, a := range attempts {
		for len(succeeded) > 0 && succeeded[0] <= a.From {
			succeeded = succeeded[1:]
			isOpen = false
		}
		if len(succeeded) > 0 {
			a.To = min(a.To, succeeded[0])
		}

		isOpen = isOpen && a.From-busyUntil <= pauseMax
		busyUntil = max(busyUntil, a.To)
		if !wanted(a) {
			continue
		}

		last := len(waits) - 1
		continues := isOpen && (!a.succeeded || a.From-waits[last].To <= lastPauseMax)
		if continues {
			waits[last].To = max(waits[last].To, a.To)
		} else {
			waits = append(waits, a.Interval)
		}
		isOpen = true
	}
	return waits
}

// usualSpacing returns the median time between two starts.
func usualSpacing(attempts []attempt) time.Duration {
	spacings := []time.Duration{0}
	for i := 1; i < len(attempts); i++ {
		spacings = append(spacings, attempts[i].From-attempts[i-1].From)
	}
	slices.Sort(spacings)
	return spacings[len(spacings)/2]
}

// Meeting returns the outages that overlap a time, each in its whole length.
func (o Outages) Meeting(from, to time.Duration) Outages {
	o = o[sort.Search(len(o), func(i int) bool { return o[i].To > from }):]
	return o[:sort.Search(len(o), func(i int) bool { return o[i].From >= to })]
}

// Longest returns the duration and the start of the longest outage, or zeros if there is none.
func (o Outages) Longest() (lasted, from time.Duration) {
	for _, outage := range o {
		if outage.To-outage.From > lasted {
			lasted = outage.To - outage.From
			from = outage.From
		}
	}
	return lasted, from
}
