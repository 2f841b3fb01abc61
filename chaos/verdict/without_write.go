package verdict

import (
	"slices"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/liveness"
	"raftlab/harness"
	"raftlab/linearizability"
)

// gapPrecision is one interval of the monitor at each end of a time without a leader.
const gapPrecision = 200 * time.Millisecond

// measuredWithoutWrite returns Summary.WithoutWrite. If the lab held the clients back during a longer time without a leader, their longest
// wait would make the store look better than it was.
func (p *progress) measuredWithoutWrite() time.Duration {
	longest := p.withoutWrite()
	held := timesOf(p.Faults, func(f fault.Record) bool { return isIdle(f) || f.Chain != nil })

	for _, gap := range p.result.Gaps {
		isLonger := gap.To-gap.From > longest+max(gapPrecision, longest/10)
		isUntried := slices.ContainsFunc(held, func(i harness.Interval) bool { return overlap(i, gap) })
		if isLonger && isUntried {
			return 0
		}
	}
	return longest
}

// withoutWrite returns the longest wait for a write outside of some times. In a workload without plain writes, each function that is no
// read counts.
func (p *progress) withoutWrite(exempt ...harness.Interval) time.Duration {
	writes := p.writes
	if len(writes) == 0 {
		writes = p.load.only(func(op *operation) bool { return !liveness.IsRead(op) && !listened(*op) })
	}

	var wanted []time.Duration
	for _, op := range writes {
		if !op.Starting {
			wanted = append(wanted, op.Call)
		}
	}
	wanted = append(wanted, p.awaitedByChains(writes)...)

	// If all clients hang in reads, as at a paused leader, none tries a write. Any success ends such a wait.
	var hung []time.Duration
	for _, op := range p.load.only(liveness.IsRead) {
		if !op.Starting && op.Outcome != linearizability.OK && len(writes) > 0 {
			hung = append(hung, op.Call)
		}
	}

	exempt = merged(slices.Concat(exempt, withoutMajority(p.Faults, possible), p.idle(), p.interrupted()))
	return max(p.untilSuccess(wanted, writes, exempt), p.untilSuccess(hung, p.load, exempt))
}

// untilSuccess returns the longest time from one of the starts to the next success among some operations.
func (p *progress) untilSuccess(starts []time.Duration, ops load, exempt []harness.Interval) (longest time.Duration) {
	var acknowledged []time.Duration
	for _, op := range ops {
		if !op.Starting && op.Outcome == linearizability.OK {
			acknowledged = append(acknowledged, op.Return)
		}
	}

	for _, from := range starts {
		w := wait{Interval: harness.Interval{From: max(from, p.ScheduleFrom), To: p.load.end()}, idle: p.untried}
		next, _ := slices.BinarySearch(acknowledged, from)
		if next < len(acknowledged) {
			w.To = acknowledged[next]
		}
		if w.To-w.From <= longest {
			continue
		}

		for _, part := range w.parts(exempt) {
			longest = max(longest, part.lasted())
		}
	}
	return longest
}

// awaitedByChains returns the starts of the spans that have led to a write. A chain waits for a leader before it lets a client try.
func (p *progress) awaitedByChains(writes load) (starts []time.Duration) {
	for _, f := range outages(p.Faults) {
		span, isSpan := liveness.SpanOf(f)
		if isSpan && span.Refused == "" && writes.succeeded(span.Interval) {
			starts = append(starts, span.From)
		}
	}
	return starts
}
