package burst

import (
	"context"
	"regexp"
	"time"

	"raftlab/internal/sleep"
)

// Application is a project whose usual load pauses.
type Application interface {
	// Prepare makes so many requests ready to begin at once.
	Prepare(ctx context.Context, requests int)
	// Request executes the next command of the load, and says how it has failed.
	Request(ctx context.Context) (problem string)
	// Backlog returns the amount of work that the invariants call undone. It is not known if one of them has no result.
	Backlog(ctx context.Context) (size int, known bool)
	// IdleSince reports whether each worker has found its queue empty since a time.
	IdleSince(t time.Time) bool
}

// Limits bound the cost of a burst.
type Limits struct {
	Requests int // of the flood
	Clients  int // requests at once
}

// Usual has the limits for a light load.
var Usual = Limits{Requests: 500, Clients: 64}

// RequestsPerRate ties the rate after the flood to Limits.Requests: so many of these allow one request a second.
const RequestsPerRate = 40

// Config describes a burst.
type Config struct {
	Limits
	Commands     int           // of the load
	ShowsBacklog bool          // the project has an invariant in `eventually`
	Bound        time.Duration // for a recovery
}

const (
	waveGrowth = 4
	waveGap    = 100 * time.Microsecond // gives the requests of a wave an order, which a seed repeats
	slowWave   = 5 * time.Second        // a larger wave would be the flood

	floodRate = 100 // requests a second
	floodWork = time.Minute
	floodMax  = 15 * time.Second

	// patience is the longest wait without any progress. It outlasts a limiter or a circuit breaker that counts by the minute.
	patience = 3 * time.Minute
	// stormPatience is for a request that waits behind the retries of finished ones, which no invariant lists. If these take
	// even longer, the wait for the recovery finds that request undone.
	stormPatience = 5 * patience
)

type burst struct {
	Config
	app     Application
	clients *clients

	// What the waves have measured.
	measured bool
	capacity float64       // requests a second
	latency  time.Duration // until all work of a few requests is done
}

// Run executes a burst. No request runs when it returns.
func Run(ctx context.Context, app Application, config Config) (r Result) {
	b := &burst{Config: config, app: app, clients: newClients(app, config.Clients)}
	defer b.clients.wait()

	works := b.drain(ctx, patience, !b.ShowsBacklog) && b.measure(ctx)
	if works {
		b.flood(ctx)
	}
	flooded := b.clients.count()
	r.Requests = flooded.begun
	r.AtOnce = flooded.mostOpen
	if !works {
		return r
	}

	r.Rate = min(b.capacity/2, float64(b.Requests)/RequestsPerRate)
	after := b.follow(ctx, r.Rate)
	b.clients.wait()
	r.Failed = b.clients.count().failed
	r.Followed = after.length()
	r.Outcome = after.outcome()

	isAtRest := b.rest(ctx)
	switch {
	case !isAtRest && b.isLimited():
		r.Outcome = LockedOut
	case r.Outcome != StaysBehind:
	case isAtRest && b.bears(ctx, r.Rate, max(r.Followed, timeFor(r.Requests, r.Rate)+after.window)):
		r.Middle, r.Last = after.ends()
	default:
		r.Outcome = Undecided
	}
	return r
}

func timeFor(requests int, rate float64) time.Duration {
	return time.Duration(float64(requests) / rate * float64(time.Second))
}

// measure sends waves until one fails or is slow. It reports whether the application has finished their work.
func (b *burst) measure(ctx context.Context) bool {
	for size := 1; size <= min(Usual.Clients, max(1, b.Requests/waveGrowth)); size *= waveGrowth {
		b.app.Prepare(ctx, min(size, b.Clients))
		began := time.Now()
		succeeded := b.wave(ctx, size)
		if !b.drain(ctx, patience, !b.ShowsBacklog) {
			return false
		}

		took := max(time.Since(began), time.Millisecond)
		if succeeded || size == 1 {
			b.capacity = float64(size) / took.Seconds()
		}
		if size <= waveGrowth {
			b.latency = max(b.latency, took)
		}
		if size > 1 && (!succeeded || took > slowWave) {
			break
		}
	}

	b.measured = true
	return true
}

// wave executes requests at once, and reports whether all have succeeded.
func (b *burst) wave(ctx context.Context, size int) bool {
	before := b.clients.count()
	for range size {
		for sleep.For(ctx, waveGap) && !b.clients.start(ctx) {
			sleep.For(ctx, time.Second/floodRate)
		}
	}

	b.clients.wait()
	return b.clients.count().failed == before.failed
}

// flood does not wait for its last requests. It ends early if many have failed, because the overload is then reached.
func (b *burst) flood(ctx context.Context) {
	size := min(b.Requests, max(waveGrowth, int(b.capacity*floodWork.Seconds())))
	if b.ShowsBacklog && b.capacity > floodRate { // no backlog can arise
		size = min(size, b.Clients)
	}
	b.app.Prepare(ctx, min(size, b.Clients))

	before := b.clients.count()
	for began := time.Now(); time.Since(began) < floodMax; {
		now := b.clients.count()
		sent := now.begun - before.begun
		if sent == size || now.failed-before.failed >= 2*b.Clients {
			return
		}

		gap := time.Second / floodRate
		if sent < b.Clients {
			gap = waveGap
		}
		if !sleep.For(ctx, gap) {
			return
		}
		b.clients.start(ctx)
	}
}

// drain waits until no work is left, as long as the backlog falls. `workers` says that these must also have found their queues empty.
// A worker that never does so is left to the wait for the recovery.
func (b *burst) drain(ctx context.Context, patience time.Duration, workers bool) bool {
	began := time.Now()
	progressed := began
	last := 0

	for ctx.Err() == nil && time.Since(began) < time.Hour {
		size, known := b.app.Backlog(ctx)
		if known && size < last {
			progressed = time.Now()
		}
		last = size

		isEmpty := known && size == 0
		isIdle := !workers || b.app.IdleSince(began)
		if isEmpty && isIdle || time.Since(progressed) > patience {
			return isEmpty
		}
		b.pause(ctx, began)
	}
	return false
}

// pause grows with the length of a wait, because each look starts a program. Only the waves need an exact time.
func (b *burst) pause(ctx context.Context, began time.Time) {
	gap := max(200*time.Millisecond, time.Since(began)/5)
	if b.measured {
		gap = max(time.Second, time.Since(began))
	}
	sleep.For(ctx, min(gap, 20*time.Second))
}

// rest waits until the backlog is gone, and each command of the load succeeds by itself with all its work.
func (b *burst) rest(ctx context.Context) bool {
	b.clients.wait()
	if !b.drain(ctx, patience, true) {
		return false
	}

	began := time.Now()
	for row := 0; row <= b.Commands; {
		switch {
		case b.wave(ctx, 1):
			row++
		case time.Since(began) > patience:
			return false
		default:
			row = 0
			b.pause(ctx, began)
		}

		if !b.drain(ctx, stormPatience, false) {
			return false
		}
	}
	return true
}

// limiter matches the status of RFC 6585, section 4, and the usual words for it.
var limiter = regexp.MustCompile(`(?i)\b429\b|too many requests|rate.?limit|throttl`)

// isLimited reports whether the latest request says that a rate limiter has refused it.
func (b *burst) isLimited() bool { return limiter.MatchString(b.clients.count().problem) }
