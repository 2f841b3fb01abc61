package fault

import (
	"errors"
	"strings"
	"testing"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// clockReadings returns a clock fault at n1 with five readings of its clock, taken at 0, 150, 3150, 3200 and 3500 ms. The readings
// show that the clock changed as requested.
//
// The parameter `ticked` contains the time that n1 measured with its ticks in each of the four intervals between the readings. Some
// tests pass times that contradict the readings.
func clockReadings(change harness.ClockChange, ticked [4]time.Duration) *changedClock {
	const tick = 10 * time.Millisecond
	ours := func(after time.Duration) time.Time { return born.Add(after) }
	read := func(at, off time.Duration, ticks uint64) map[string]harness.ClockReading {
		return map[string]harness.ClockReading{"n1": {Reads: ours(at + off), At: ours(at), Error: time.Millisecond, Ticks: ticks, TickEvery: tick}}
	}
	off, later := change.Jump+change.Offset, change.Jump+change.Offset
	if change.Rate != 0 {
		later = time.Duration((change.Rate - 1) * float64(3*time.Second))
	}
	ticks := [5]uint64{1000}
	for n, d := range ticked {
		ticks[n+1] = ticks[n] + uint64(d/tick)
	}
	return &changedClock{
		changes: map[string]harness.ClockChange{"n1": change},
		before:  read(0, 0, ticks[0]), changed: read(150*time.Millisecond, off, ticks[1]),
		during: read(3150*time.Millisecond, later, ticks[2]), reset: read(3200*time.Millisecond, 0, ticks[3]), after: read(3500*time.Millisecond, 0, ticks[4]),
	}
}

func TestAClockFaultNeedsClockReadingsAndNodeTicksAsEvidence(t *testing.T) {
	const ms = time.Millisecond
	unchanged := [4]time.Duration{150 * ms, 3000 * ms, 50 * ms, 300 * ms} // the ticks of a node with a correct clock
	forward, back := harness.ClockChange{Jump: 5 * time.Second}, harness.ClockChange{Jump: -2 * time.Second}
	fast, slow := harness.ClockChange{Rate: 3}, harness.ClockChange{Rate: 0.1}
	with := func(b *changedClock, readings map[string]harness.ClockReading, change func(*harness.ClockReading)) *changedClock {
		r := readings["n1"]
		change(&r)
		readings["n1"] = r
		return b
	}
	honest := clockReadings(forward, [4]time.Duration{2150 * ms, 3000 * ms, 50 * ms, 300 * ms})
	slewed, stuck, early, unread := *honest, *honest, *honest, *honest
	for name, c := range map[string]struct {
		seen *changedClock
		want Outcome
		says string
	}{
		"a step forward":       {honest, Verified, "n1's clock was off by 5s, and by 0s after the heal"},
		"a step back":          {clockReadings(back, [4]time.Duration{0, 1000 * ms, 50 * ms, 300 * ms}), Verified, "n1's clock was off by -2s"},
		"an offset":            {clockReadings(harness.ClockChange{Offset: -time.Minute}, unchanged), Verified, "n1's clock was off by -1m0s"},
		"a fast clock":         {clockReadings(fast, [4]time.Duration{150 * ms, 8500 * ms, 50 * ms, 300 * ms}), Verified, "n1's clock ran at 3.00 times real speed, and the node ticked at 2.83 times"},
		"a slow clock":         {clockReadings(slow, [4]time.Duration{150 * ms, 300 * ms, 10 * ms, 300 * ms}), Verified, "n1's clock ran at 0.10"},
		"no clock was changed": {&changedClock{}, Indeterminate, "no clock was changed"},
		"a step forward that the ticks do not show": {clockReadings(forward, unchanged), Indeterminate, "though its clock was stepped forward by 5s"},
		"a step back that the ticks do not show":    {clockReadings(back, unchanged), Indeterminate, "though its clock was stepped back by 2s"},
		"a fast clock that the ticks do not show":   {clockReadings(fast, unchanged), Indeterminate, "n1 ticked at 1.00 times real speed, not at about 3.00"},
		"a slow clock that the ticks do not show":   {clockReadings(slow, unchanged), Indeterminate, "n1 ticked at 1.00 times real speed, not at about 0.10"},
		"the clock is correct after the change": {func() *changedClock {
			b := clockReadings(forward, [4]time.Duration{2150 * ms, 3000 * ms, 50 * ms, 300 * ms})
			return with(b, b.changed, func(r *harness.ClockReading) { r.Reads = r.At })
		}(), Indeterminate, "after the change n1's clock was off by 0s, not by 5s"},
		"the clock is correct before the heal": {func() *changedClock {
			b := &early
			b.during = clockReadings(forward, unchanged).during
			return with(b, b.during, func(r *harness.ClockReading) { r.Reads = r.At })
		}(), Indeterminate, "during the fault n1's clock was off by 0s"},
		"the clock is wrong after the heal": {func() *changedClock {
			b := &slewed
			b.after = map[string]harness.ClockReading{"n1": honest.after["n1"]}
			return with(b, b.after, func(r *harness.ClockReading) { r.Reads = r.At.Add(5 * time.Second) })
		}(), Indeterminate, "after the heal n1's clock was off by 5s"},
		"the clock was wrong before the fault": {func() *changedClock {
			b := clockReadings(back, [4]time.Duration{0, 1000 * ms, 50 * ms, 300 * ms})
			return with(b, b.before, func(r *harness.ClockReading) { r.Reads = r.At.Add(-2 * time.Second) })
		}(), Indeterminate, "before the fault n1's clock was off by -2s"},
		"the node has no ticks after the heal": {func() *changedClock {
			b := &stuck
			b.after = map[string]harness.ClockReading{"n1": honest.after["n1"]}
			return with(b, b.after, func(r *harness.ClockReading) { r.Ticks = honest.reset["n1"].Ticks })
		}(), Indeterminate, "no ticks after the heal"},
		"the clock was not read during the fault": {func() *changedClock { unread.during = nil; return &unread }(), Indeterminate, "n1's clock was not read during the fault"},
	} {
		e := evidenceOf(Fault{Kind: ClockJump}, c.seen, Observations{Before: probes(running), During: probes(running), After: probes(running)})
		if e.Outcome != c.want || !strings.Contains(e.Says, c.says) {
			t.Errorf("%s: the outcome is %s with the evidence %q; want %s and evidence that contains %q", name, e.Outcome, e.Says, c.want, c.says)
		}
	}
}

func TestTheEvidenceOfAClockSkewSaysWhetherANodeWaitsUntilWallClockTimes(t *testing.T) {
	alive := Observations{Before: probes(running), During: probes(running), After: probes(running)}
	for _, waits := range []bool{false, true} {
		clock := &wallClock{by: map[string]time.Duration{"n1": time.Second}, used: map[string]control.ClockUse{"n1": {Reads: 7, Waits: waits}}}
		e := evidenceOf(Fault{Kind: ClockSkew}, clock, alive)
		if e.Outcome != Verified || e.Waits != waits || !strings.Contains(e.Says, "n1 read it 7 times") || strings.Contains(e.Says, "n1 also sleeps") != waits {
			t.Errorf("with ClockUse.Waits = %v, the evidence is %+v", waits, e)
		}
	}
}

func TestClockFaultsWithExtremeParametersAreRefused(t *testing.T) {
	for _, text := range []string{"clock-jump leader by=0s", "clock-jump leader by=10ms", "clock-jump leader by=-2h", "clock-rate leader rate=1.1",
		"clock-rate leader rate=200", "clock-skew all up-to=1ms", "clock-rate leader rate=fast"} {
		if _, err := ParseFault(text); !errors.Is(err, ErrFault) {
			t.Errorf("ParseFault(%q) returned the error %v; want ErrFault", text, err)
		}
	}
	for _, text := range []string{"clock-jump leader", "clock-jump n1,n2 by=-3s", "clock-rate follower rate=0.05", "clock-skew all"} {
		if _, err := ParseFault(text); err != nil {
			t.Errorf("ParseFault(%q) returned the error %v; want no error", text, err)
		}
	}
}

func TestClockFaultsNeedASystemWithASettableClock(t *testing.T) {
	err := Fault{Kind: ClockJump}.Supports(nil, nameless{})
	if !errors.Is(err, harness.ErrUnsupported) || !strings.Contains(err.Error(), "nameless has no clock that the lab can change (harness.Clocker)") {
		t.Errorf("Supports returned %v; want an error that names harness.Clocker", err)
	}
}

type nameless struct{ harness.System }

func (nameless) Name() string { return "nameless" }
