package fault

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sleep"
)

// The clock faults change the clock of a node. As evidence, the lab measures the difference from the clock of its own machine.
const (
	ClockJump Kind = "clock-jump"
	ClockSkew Kind = "clock-skew"
	ClockRate Kind = "clock-rate"
)

func init() {
	// The change of a clock and its evidence end with the process, so no fault may stop or restart the node. Disk faults exclude
	// clock faults themselves.
	excludes := []Kind{
		Crash, Rolling, Upgrade, Pause, Memory, PowerOff, DrainMachine,
		Remove, Replace, Wipe, Leave, ClockJump, ClockSkew, ClockRate,
	}

	clocks := func(k Kind, does string, param Param, check func(Fault) error) {
		t := Type{
			Kind: k, Does: does, Params: []Param{param}, Check: check,
			Excludes: excludes,
			Uses: func(_ Fault, s harness.System) ([]control.Ability, error) {
				if _, ok := clockOf(s); ok || s == nil {
					return nil, nil
				}
				return nil, fmt.Errorf("%s has no clock that the lab can change (harness.Clocker): %w; try clock-skew instead",
					s.Name(), harness.ErrUnsupported)
			},
			New: func() Action { return &changedClock{} },
		}
		if k == ClockSkew {
			t.Uses, t.New = skewsClock, func() Action { return &skewedClock{} }
			t.Timeout = clockAgentTimeout
			t.Params = append(t.Params, Param{Name: "by", Unit: Signed, Default: "0s", Min: "0s", Max: "1h",
				Means: "a fixed offset in whole seconds, instead of a random one; a negative value sets the clock back"})
		}

		t.Impact.Timers = k != ClockSkew
		if k == ClockRate {
			t.Impact.SlowNodes = func(f Fault) bool { return f.Value("rate") <= 0.2 } // an election of 2 s then takes 10 s
		}
		Register(t)
	}

	clocks(ClockJump, "sets the clock forward or back, so that timeouts expire early or late",
		Param{Name: "by", Unit: Signed, Default: "-3s", Min: clockStepMin.String(), Max: "1h",
			Means: "size of the jump; a negative value sets the clock back"}, nil)
	clocks(ClockSkew, "offsets the clock by a random or given amount; timeouts do not change",
		Param{Name: "up-to", Unit: Duration, Default: "5s", Min: clockStepMin.String(), Max: "1h",
			Means: "maximum offset from the correct time, in either direction"}, checkSkew)
	clocks(ClockRate, "makes the clock run fast or slow, which also changes heartbeats and timeouts",
		Param{Name: "rate", Unit: Ratio, Default: "3", Min: "0.01", Max: "100", Means: "seconds on this clock per real second"},
		func(f Fault) error {
			if r := f.Value("rate"); math.Abs(r-1) < 0.2 {
				return fmt.Errorf("rate=%v must differ from 1 by at least 0.2, so that it can be measured", r)
			}
			return nil
		})
}

const (
	clockStepMin = 300 * time.Millisecond // smallest change that the clock readings can show
	// clockNoticed is the delay after which a node has noticed a change of its clock: a few ticks.
	clockNoticed = 100 * time.Millisecond
	// clockAnswersWithin is the time that a node gets to answer, because another fault may just have restarted it.
	clockAnswersWithin = 2 * time.Second
	// clockErrorMax is the allowed error of a clock reading, in addition to the round-trip time of the request.
	clockErrorMax = 100 * time.Millisecond
	// clockTicksAtOnce limits how many additional ticks the evidence requires after a jump forward.
	clockTicksAtOnce = 100
)

func clockOf(s harness.System) (harness.Clocker, bool) {
	if s == nil {
		return nil, false
	}
	clocker, ok := harness.Capability[harness.Clocker](s)
	return clocker, ok && clocker.HasClock()
}

type changedClock struct {
	clocker   harness.Clocker
	unreached bool // in a storm, the node did not answer, so nothing was changed
	changes   map[string]harness.ClockChange
	// By node: before the change, directly after the change, and at the end of the fault.
	before, changed, during map[string]harness.ClockReading
	reset, after            map[string]harness.ClockReading // by node: directly after the heal, and clockStepMin later
}

func (b *changedClock) Apply(ctx context.Context, i *Injection) (err error) {
	b.clocker, _ = clockOf(i.System)
	starting, cancel := context.WithTimeout(ctx, clockAnswersWithin)
	defer cancel()
	_ = poll(starting, "", func() (bool, error) { // after a timeout, err says why
		b.before, err = b.read(ctx, i)
		return err == nil, nil
	})
	b.unreached = err != nil && i.order.Timed
	if b.unreached {
		return nil
	}
	if err != nil {
		return err
	}

	b.changes = map[string]harness.ClockChange{}
	err = eachEndpoint(ctx, i, "change the clock of", func(node, endpoint string) error {
		b.changes[node] = b.draw(i)
		return b.clocker.ChangeClock(ctx, endpoint, b.changes[node])
	})
	sleep.For(ctx, clockNoticed)
	var read error
	b.changed, read = b.read(ctx, i)
	return errors.Join(err, read)
}

func (*changedClock) draw(i *Injection) harness.ClockChange {
	switch f := i.Fault; f.Kind {
	case ClockJump:
		return harness.ClockChange{Jump: f.Duration("by")}
	case ClockSkew:
		most := f.Duration("up-to")
		off := (clockStepMin + time.Duration(i.Random.Int64N(int64(most-clockStepMin+1)))).Round(time.Millisecond)
		if i.Random.IntN(2) == 0 {
			off = -off
		}
		return harness.ClockChange{Offset: cmp.Or(f.Duration("by"), off)}
	default:
		return harness.ClockChange{Rate: f.Value("rate")}
	}
}

func (b *changedClock) Observe(ctx context.Context, i *Injection) (err error) {
	if !b.unreached {
		b.during, err = b.read(ctx, i)
	}
	return err
}

// Heal corrects the clocks, and reads each clock twice to measure its rate.
func (b *changedClock) Heal(ctx context.Context, i *Injection) error {
	if b.unreached {
		return nil
	}

	err := eachEndpoint(ctx, i, "correct the clock of", func(_, endpoint string) error { return b.clocker.ResetClock(ctx, endpoint) })
	var first, second error
	b.reset, first = b.read(ctx, i)
	sleep.For(ctx, clockStepMin)
	b.after, second = b.read(ctx, i)
	return errors.Join(err, first, second)
}

func (b *changedClock) read(ctx context.Context, i *Injection) (map[string]harness.ClockReading, error) {
	read := map[string]harness.ClockReading{}
	return read, eachEndpoint(ctx, i, "read the clock of", func(node, endpoint string) error {
		reading, err := b.clocker.ReadClock(ctx, endpoint)
		reading.Reads = reading.Reads.Add(-leadOf(i.Cluster, node))
		read[node] = reading
		return err
	})
}

// Verify compares the clock of each node with the clock of the lab. Verify also compares the number of Raft ticks of the node
// before and after the change. The ticks show whether the node uses the changed clock.
func (b *changedClock) Verify(i *Injection, f *Findings) {
	if b.unreached {
		f.MetAt(i.Nodes[0], false, "%s did not respond", i.Nodes[0])
		return
	}

	f.Require(len(b.changes) > 0, "no clock was changed")
	for _, node := range i.Nodes {
		change, changed := b.changes[node]
		f.At(node, changed, "%s's clock was not changed", node)
		if changed {
			b.verify(f, node, change)
		}
	}
}

func (b *changedClock) verify(f *Findings, node string, change harness.ClockChange) {
	before, changed, during, reset, after := b.before[node], b.changed[node], b.during[node], b.reset[node], b.after[node]

	last := time.Time{}
	for n, r := range []harness.ClockReading{before, changed, during, reset, after} {
		when := []string{"before the fault", "after the change", "during the fault", "after the heal", "again after the heal"}[n]
		if !r.At.After(last) || r.TickEvery <= 0 {
			f.Require(false, "%s's clock was not read %s", node, when)
			return
		}
		last = r.At

		want := time.Duration(0)
		allowed := clockErrorMax + r.Error
		wrong := n == 1 || n == 2 // readings while the fault was in force
		if wrong {
			want = change.Jump + change.Offset
		}
		if !wrong || change.Rate == 0 {
			f.Require((r.Off()-want).Abs() <= allowed, "%s %s's clock was off by %v, not by %v (± %v)",
				when, node, round(r.Off()), want, round(allowed))
		}
	}

	if rate, ok := clockRate(reset, after); ok {
		f.Require(rate > 0.5 && rate < 1.5, "after the heal, %s's clock ran at %.2f times real speed", node, rate)
	}
	f.Met(after.Ticks > reset.Ticks, "%s had no ticks after the heal", node)

	if change.Rate != 0 {
		verifyRate(f, node, change.Rate, changed, during)
		return
	}

	// After a jump forward, the node must count more ticks than in normal operation; after a jump back, it must count fewer. Half
	// of the expected difference suffices, because a busy machine can lose ticks.
	lasted := during.At.Sub(before.At)
	acted := ticked(before, during)
	switch {
	case change.Jump > 0:
		most := min(change.Jump, clockTicksAtOnce*changed.TickEvery)
		lasted := changed.At.Sub(before.At)
		acted := ticked(before, changed)
		f.Met(acted >= lasted+most/2,
			"%s counted ticks for only %v in %v of real time, although its clock was stepped forward by %v",
			node, round(acted), round(lasted), change.Jump)
	case change.Jump < 0:
		held := min(-change.Jump, lasted)
		f.Met(acted <= lasted-held/2,
			"%s counted ticks for %v in %v of real time, although its clock was stepped back by %v",
			node, round(acted), round(lasted), -change.Jump)
	}

	f.Say("%s's clock was off by %v, and by %v after the heal; the node counted ticks for %v in %v of real time",
		node, round(changed.Off()), round(after.Off()), round(acted), round(lasted))
}

// verifyRate requires that the clock ran at the rate of the fault, and that the rate of the ticks changed in the same direction.
func verifyRate(f *Findings, node string, want float64, changed, during harness.ClockReading) {
	rate, ok := clockRate(changed, during)
	if !ok {
		f.Met(false, "the fault was too short to measure the speed of %s's clock", node)
		return
	}
	f.Require(rate > want*0.8 && rate < want*1.25, "%s's clock ran at %.2f times real speed, not at %.2f", node, rate, want)

	acted := float64(ticked(changed, during)) / float64(during.At.Sub(changed.At))
	tickedFaster := want > 1 && acted > 1+(want-1)/4
	tickedSlower := want < 1 && acted < (1+want)/2
	f.Met(tickedFaster || tickedSlower, "%s ticked at %.2f times real speed, not at about %.2f", node, acted, want)
	f.Say("%s's clock ran at %.2f times real speed, and the node ticked at %.2f times", node, rate, acted)
}

// clockRate returns the rate of the clock between two readings. ok is false if the readings are too close together to measure a
// rate.
func clockRate(from, to harness.ClockReading) (rate float64, ok bool) {
	took := to.At.Sub(from.At)
	if took < clockStepMin/2 || took < 4*(from.Error+to.Error) {
		return 0, false
	}
	return float64(to.Reads.Sub(from.Reads)) / float64(took), true
}

// ticked returns the time that the node has counted in ticks between two readings.
func ticked(from, to harness.ClockReading) time.Duration {
	return time.Duration(to.Ticks-from.Ticks) * to.TickEvery
}

func round(d time.Duration) time.Duration { return d.Round(time.Millisecond) }
