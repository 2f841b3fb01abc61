package burst

import (
	"context"
	"slices"
	"sync"
	"time"

	"raftlab/internal/sleep"
)

// This file keeps a steady rate, and judges the trend under it. A deadline would blame a correct worker that is only slow.

const (
	sampleEvery = 5 * time.Second
	windowMin   = 45 * time.Second // two of them outlast a pause of a minute
	windowsMax  = 4

	// banMax is how long nearly all requests must fail. It outlasts a ban or an open circuit breaker of five minutes.
	banMax = 330 * time.Second
)

// Sample says how far an application is behind.
type Sample struct {
	Backlog           int    // see Application
	Open              int    // requests without an answer
	Succeeded, Failed int    // since the previous sample
	Problem           string // of the latest request
}

// hasCollapsed reports whether nearly all requests fail. An application that sheds load goes on serving a part of it.
func (s Sample) hasCollapsed() bool { return s.Failed > 3*s.Succeeded }

func (s Sample) behind() float64 {
	if s.hasCollapsed() {
		return float64(s.Backlog + s.Open + s.Failed)
	}
	return float64(s.Backlog + s.Open)
}

// trend has the samples since the flood.
type trend struct {
	samples []Sample
	window  time.Duration
	usual   float64 // an application that keeps up is at most so far behind
}

func (t trend) length() time.Duration { return time.Duration(len(t.samples)) * sampleEvery }

func (t trend) perWindow() int { return int(t.window / sampleEvery) }

// ends returns the last samples of the last two windows.
func (t trend) ends() (middle, last Sample) {
	n := len(t.samples) - 1
	return t.samples[n-t.perWindow()], t.samples[n]
}

func (t trend) outcome() Outcome {
	var behind []float64 // the latest first
	for _, s := range slices.Backward(t.samples) {
		behind = append(behind, s.behind())
	}

	n := t.perWindow()
	switch {
	case len(behind) == 1 && t.samples[0].Failed > 0: // the successes may be the last ones of the flood
		return Undecided
	case len(behind) > 0 && behind[0] <= t.usual:
		return CaughtUp
	case len(behind) < 2*n:
		return Undecided
	}

	const same = 0.9 // a smaller fall is noise
	falls := sum(behind[:n]) < same*sum(behind[n:2*n])
	hasTurned := behind[0] < same*slices.Max(behind[:n])
	if falls || hasTurned || behind[0] < 2*t.usual {
		return Undecided
	}
	return StaysBehind
}

func sum(values []float64) (total float64) {
	for _, v := range values {
		total += v
	}
	return total
}

// usualAt returns the work in progress at a rate by Little's law, with a margin.
func (b *burst) usualAt(rate float64) float64 { return rate*(b.latency+time.Second).Seconds() + 2 }

// follow keeps a rate after the flood, until the trend is clear.
func (b *burst) follow(ctx context.Context, rate float64) trend {
	// A queue of requests whose callers have given up shows no progress before it is empty. So two windows outlast it.
	catchUp := timeFor(b.clients.count().begun, b.capacity-rate)
	t := trend{window: max(windowMin, b.Bound, catchUp*2/3), usual: b.usualAt(rate)}

	b.keep(ctx, rate, func(s Sample) bool {
		t.samples = append(t.samples, s)
		isOpen := t.outcome() == Undecided && t.length() < windowsMax*t.window
		mayBeBanned := t.outcome() == StaysBehind && s.hasCollapsed() && t.length() < banMax
		return (isOpen || mayBeBanned) && !b.isLimited()
	})
	return t
}

// bears reports whether the application keeps up with a rate for a time, without any failure. It leaves the application at rest.
func (b *burst) bears(ctx context.Context, rate float64, length time.Duration) (keepsUp bool) {
	began := time.Now()
	b.keep(ctx, rate, func(s Sample) bool {
		keepsUp = s.Failed == 0 && s.behind() <= b.usualAt(rate)
		return keepsUp && time.Since(began) < length
	})
	return b.rest(ctx) && keepsUp
}

// keep starts requests at a rate, as long as `goesOn` wants further samples.
func (b *burst) keep(ctx context.Context, rate float64, goesOn func(Sample) bool) {
	var sender sync.WaitGroup
	defer sender.Wait()
	sending, stop := context.WithCancel(ctx)
	defer stop()

	sender.Go(func() {
		for sleep.For(sending, timeFor(1, rate)) {
			b.clients.start(ctx)
		}
	})

	before := b.clients.count()
	for sleep.For(ctx, sampleEvery+waveGap) { // not in the same instant as a request
		now := b.clients.count()
		s := Sample{Open: now.open(), Succeeded: now.succeeded - before.succeeded, Failed: now.failed - before.failed, Problem: now.problem}
		before = now

		s.Backlog, _ = b.app.Backlog(ctx) // what the lab has not seen blames nobody
		if ctx.Err() != nil || !goesOn(s) {
			return
		}
	}
}
