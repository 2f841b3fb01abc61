package watch

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/wire/burst"
)

// This file gives package burst the project, and records what it has found.

// bursts is what the Watch knows of them. Watch.mu guards it.
type bursts struct {
	inForce   bool
	requests  int   // of all so far
	caughtUp  []int // see application.Record
	lockedOut bool  // the application refuses the load since the latest fault, so no recovery waits for the load
}

var errOneAtATime = errors.New("the load has one client, so its requests must not overlap")

// Burst executes the fault `burst` in place of the usual load. Call it between Strike and Healed.
func (w *Watch) Burst(ctx context.Context, number int, limits burst.Limits) (burst.Result, error) {
	if w.clients == 1 {
		return burst.Result{}, errOneAtATime
	}
	w.pauseLoad(ctx)
	defer w.resumeLoad()

	ctx, cancel := w.UntilBroken(ctx)
	defer cancel()
	c := &crowd{w: w, giveUp: cancel, free: map[*load][]*client{}, lists: map[*invariant]bool{}}
	defer c.close()

	w.mu.Lock()
	w.bursts.inForce = true
	strikes := w.strikes
	beganAlone := w.striking == 1
	config := burst.Config{Limits: limits, Commands: len(w.system.Load), Bound: w.bound}
	config.ShowsBacklog = slices.ContainsFunc(w.invariants, func(i *invariant) bool { return i.Eventually })
	w.mu.Unlock()

	result := burst.Run(ctx, c, config)

	w.mu.Lock()
	defer w.mu.Unlock()
	w.bursts.inForce = false
	if !beganAlone || w.strikes != strikes { // the other fault may have kept the application behind
		result.Outcome = burst.Undecided
	}

	verdict := judgeBurst(number, result, w.loads[0].Service, time.Now())
	w.bursts.note(number, result.Outcome)
	w.suspicions = append(w.suspicions, verdict.suspicions...)
	if verdict.failed() {
		w.recoveries = append(w.recoveries, verdict.recovery)
		w.breakOff()
	}
	return result, nil
}

// whole stands in the place of a container.
const whole = "the application"

// burstVerdict is a failed recovery, a suspicion, or neither.
type burstVerdict struct {
	recovery
	suspicions suspicions
}

// judgeBurst blames a lag on the service of the load.
func judgeBurst(number int, result burst.Result, service string, now time.Time) (v burstVerdict) {
	switch result.Outcome {
	case burst.StaysBehind:
		behind := application.Trouble{Service: service, Container: whole, Symptom: application.Behind, Detail: result.Lag()}
		v.recovery = recovery{wait: wait{fault: number, since: now}, troubles: []trouble{{behind, now}}}

	case burst.LockedOut:
		v.suspicions.add(number, whole, "still rate-limits the load minutes after a burst; this may be a quota, or a "+
			"limiter that leaked its slots; raise the quota, or set --not-promised burst")
	}
	return v
}

func (b *bursts) note(number int, outcome burst.Outcome) {
	switch outcome {
	case burst.CaughtUp:
		b.caughtUp = append(b.caughtUp, number)
	case burst.LockedOut:
		b.lockedOut = true
	}
}

// breakdown matches the problem of a request that has got a status of the class 5xx, or no answer. For the latter, curl exits with 7, 28,
// 52 or 56 ("Exit codes" in its manual), and timeout(1) with 124.
var breakdown = regexp.MustCompile(`(?i)(status|error|code|http|http/[\d.]+)\W+5\d\d\b|\b5\d\d (internal|server|service|bad|gateway)|` +
	`timed? ?out|deadline|did not end|connection (refused|reset)|exit code (7|28|52|56|124)\b`)

// excuseRefusal locks a load out that still fails after a burst, unless the application has broken down. The burst may have used up a
// stock, which no control shows, because that gets fewer requests.
func (b *bursts) excuseRefusal(l *load, a wait, serverErred bool) (found suspicions) {
	isRefused := l.failed.After(a.limit) && !breakdown.MatchString(l.problem) && !serverErred
	if b.requests > 0 && isRefused && !b.lockedOut {
		b.lockedOut = true
		found.add(a.fault, whole, "still rejects the load after a burst, though not with a server error; the burst may have used up a stock or a "+
			"quota; raise that, or set --not-promised burst")
	}
	return found
}

// crowd implements burst.Application.
type crowd struct {
	w      *Watch
	giveUp context.CancelFunc
	free   map[*load][]*client // Watch.mu guards it
	lists  map[*invariant]bool // it has printed several lines, so a single number is an id, and no count
}

// Prepare opens shells, which takes longer in containers than most requests do.
func (c *crowd) Prepare(ctx context.Context, requests int) {
	for _, l := range c.w.loads {
		for len(c.free[l])*len(c.w.system.Load) < requests*len(l.commands) {
			shell, err := l.twin.Open(ctx)
			if err != nil {
				return // the request tries again, and reports it
			}
			c.release(&client{w: c.w, load: l, shell: shell})
		}
	}
}

func (c *crowd) Request(ctx context.Context) string {
	w := c.w
	w.mu.Lock()
	command := w.system.Load[w.bursts.requests%len(w.system.Load)]
	w.bursts.requests++
	w.ids.last++
	id := w.ids.last
	client := c.take(command.Service)
	w.mu.Unlock()

	defer c.release(client)
	w.listener.BeginRequest(command.Request, id)
	_, problem := client.request(ctx, command, strconv.FormatInt(id, 10))
	w.listener.EndRequest(id, problem == "")
	return problem
}

// take needs Watch.mu.
func (c *crowd) take(service string) *client {
	l := c.w.loadOf(service)
	free := c.free[l]
	if len(free) == 0 {
		return &client{w: c.w, load: l}
	}

	c.free[l] = free[:len(free)-1]
	return free[len(free)-1]
}

func (c *crowd) release(client *client) {
	c.w.mu.Lock()
	defer c.w.mu.Unlock()
	c.free[client.load] = append(c.free[client.load], client)
}

func (c *crowd) close() {
	var closing sync.WaitGroup
	for _, l := range c.w.loads {
		for _, client := range c.free[l] {
			closing.Go(func() { client.Close() })
		}
	}
	closing.Wait()
}

// Backlog returns the largest one. It also ends the burst if a container has ended for good, because no wait would help.
func (c *crowd) Backlog(ctx context.Context) (size int, known bool) {
	c.w.mu.Lock()
	if slices.ContainsFunc(c.w.running(), func(c *container) bool { return c.isDown() && !c.struck }) {
		c.giveUp()
	}
	c.w.mu.Unlock()

	known = true
	for _, i := range c.w.invariants {
		if i.Eventually {
			found := c.w.try(ctx, i)
			known = known && found.ran
			size = max(size, c.sizeOf(i, found.output))
		}
	}
	return size, known
}

// sizeOf reads an output that lists or counts the work that is not done.
func (c *crowd) sizeOf(i *invariant, output string) int {
	if output == "" {
		return 0
	}

	lines := sortedLines(output)
	c.lists[i] = c.lists[i] || len(lines) > 1
	if count, isNumber := numberIn(lines); isNumber && !c.lists[i] && count < idsMax {
		return max(count, 1)
	}
	return len(lines)
}

func (c *crowd) IdleSince(t time.Time) bool {
	c.w.mu.Lock()
	defer c.w.mu.Unlock()

	for _, worker := range c.w.running() {
		for _, ask := range worker.asksForWork(c.w.tapped()) {
			isQuick := ask.Every <= c.w.bound/3
			// A look dates all that it finds, so the first one after t may have older messages.
			isBusy := worker.request(ask).idleAt.Before(t.Add(lookEvery)) && !c.w.isReplaced(worker, ask, t)
			if isQuick && isBusy {
				return false
			}
		}
	}
	return true
}
