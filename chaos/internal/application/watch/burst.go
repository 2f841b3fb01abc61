package watch

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"sync"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/wire/burst"
)

// This file runs the fault `burst`, for which package burst sends many requests at once. It changes the bursts, draws request ids, and
// reports a failure or a suspicion to the findings.

// bursts is what the bursts of a run have left behind.
type bursts struct {
	requests  int   // of all so far
	caughtUp  []int // the numbers of those after which the application has caught up
	lockedOut bool  // the application refuses the load since the latest fault, so no recovery waits for the load
}

var errOneAtATime = errors.New("the load has one client, so its requests must not overlap")

// Burst executes the fault `burst` in place of the usual load. Call it between Strike and Healed.
func (w *Watch) Burst(ctx context.Context, number int, limits burst.Limits) (burst.Result, error) {
	if w.workload.clients == 1 {
		return burst.Result{}, errOneAtATime
	}
	w.workload.pause(ctx)
	defer w.workload.resume()

	ctx, cancel := w.UntilBroken(ctx)
	defer cancel()
	c := &burstClients{environment: w.environment, workload: w.workload, invariants: w.invariants, fleet: w.fleet,
		giveUp: cancel, free: map[*load][]*client{}, lists: map[*invariant]bool{}}
	defer c.close()

	w.lock()
	t := w.timeline
	t.bursting = true
	faults := t.faults
	beganAlone := t.activeFaults == 1
	config := burst.Config{Limits: limits, Commands: len(w.system.Load), Bound: t.timeLimit}
	config.ShowsBacklog = slices.ContainsFunc(w.invariants.all, func(i *invariant) bool { return i.Eventually })
	w.unlock()

	result := burst.Run(ctx, c, config)

	w.lock()
	defer w.unlock()
	t.bursting = false
	if !beganAlone || t.faults != faults { // the other fault may have kept the application behind
		result.Outcome = burst.Undecided
	}

	w.bursts.report(number, result, w.workload.loads[0].Service, w.findings)
	return result, nil
}

// whole takes the place of a container's name in a finding about the application as a whole.
const whole = "the application"

// report records the result of a burst. It blames a lag on the service of the load.
func (b *bursts) report(number int, result burst.Result, service string, to *findings) {
	switch result.Outcome {
	case burst.CaughtUp:
		b.caughtUp = append(b.caughtUp, number)

	case burst.StaysBehind:
		now := time.Now()
		behind := trouble{Service: service, Container: whole, Symptom: application.Behind, Detail: result.Lag(), since: now}
		to.conclude(recovery{fault: number, since: now, troubles: []trouble{behind}})

	case burst.LockedOut:
		b.lockedOut = true
		to.suspect(number, whole, "still rate-limits the load minutes after a burst; this may be a quota, or a "+
			"limiter that leaked its slots; raise the quota, or set --not-promised burst")
	}
}

// breakdown matches the problem of a request that has got a status of the class 5xx, or no answer. For the latter, curl exits with 7, 28,
// 52 or 56 ("Exit codes" in its manual), and timeout(1) with 124.
var breakdown = regexp.MustCompile(`(?i)(status|error|code|http|http/[\d.]+)\W+5\d\d\b|\b5\d\d (internal|server|service|bad|gateway)|` +
	`timed? ?out|deadline|did not end|connection (refused|reset)|exit code (7|28|52|56|124)\b`)

// tolerateRefusal marks the load as locked out if it still fails after a burst, though not with a server error. The burst may have used up a
// stock, which the control can't show, because it gets fewer requests.
func (b *bursts) tolerateRefusal(l *load, a wait, serverErred bool, found *findings) {
	isRefused := l.failed.After(a.deadline) && !breakdown.MatchString(l.problem) && !serverErred
	if b.requests > 0 && isRefused && !b.lockedOut {
		b.lockedOut = true
		found.suspect(a.fault, whole, "still rejects the load after a burst, though not with a server error; the burst may have used up a stock or a "+
			"quota; raise that, or set --not-promised burst")
	}
}

// burstClients is the clients of one burst, and implements burst.Application. Its exported methods acquire the lock.
type burstClients struct {
	*environment
	workload   *workload
	invariants *invariantChecker
	fleet      *fleet

	giveUp context.CancelFunc
	free   map[*load][]*client
	lists  map[*invariant]bool // it has printed several lines, so a single number is an id, and no count
}

// Prepare opens shells, which takes longer in containers than most requests do.
func (c *burstClients) Prepare(ctx context.Context, requests int) {
	for _, l := range c.workload.loads {
		for len(c.free[l])*len(c.system.Load) < requests*len(l.commands) {
			shell, err := l.twin.Open(ctx)
			if err != nil {
				return // the request tries again, and reports it
			}
			c.release(&client{workload: c.workload, load: l, shell: shell})
		}
	}
}

// Request runs the next command of the load, and says how it has failed.
func (c *burstClients) Request(ctx context.Context) string {
	wl := c.workload
	c.lock()
	command := c.system.Load[wl.bursts.requests%len(c.system.Load)]
	wl.bursts.requests++
	id := wl.ids.next()
	client := c.take(command.Service)
	c.unlock()

	defer c.release(client)
	_, problem := client.tracedRequest(ctx, command, id)
	return problem
}

// take returns a free client for the load beside a service.
func (c *burstClients) take(service string) *client {
	l := c.workload.loadOf(service)
	free := c.free[l]
	if len(free) == 0 {
		return &client{workload: c.workload, load: l}
	}

	c.free[l] = free[:len(free)-1]
	return free[len(free)-1]
}

// release frees a client. It acquires the lock.
func (c *burstClients) release(client *client) {
	c.lock()
	defer c.unlock()
	c.free[client.load] = append(c.free[client.load], client)
}

func (c *burstClients) close() {
	var closing sync.WaitGroup
	for _, l := range c.workload.loads {
		for _, client := range c.free[l] {
			closing.Go(func() { client.Close() })
		}
	}
	closing.Wait()
}

// Backlog returns the size of the largest backlog that an invariant in `eventually` shows. It also ends the burst if a container has exited
// for good, because no wait would help.
func (c *burstClients) Backlog(ctx context.Context) (size int, known bool) {
	c.lock()
	if c.fleet.any((*container).hasExitedByItself) {
		c.giveUp()
	}
	c.unlock()

	known = true
	for _, i := range c.invariants.all {
		if i.Eventually {
			found := c.invariants.try(ctx, i)
			known = known && found.ran
			size = max(size, c.sizeOf(i, found.output))
		}
	}
	return size, known
}

// sizeOf reads an output that lists or counts the work that is not done.
func (c *burstClients) sizeOf(i *invariant, output string) int {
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

// IdleSince reports whether each worker that polls quickly has found its queue empty since a time.
func (c *burstClients) IdleSince(t time.Time) bool {
	c.lock()
	defer c.unlock()

	for _, worker := range c.fleet.running() {
		for _, ask := range c.fleet.asksForWork(worker) {
			isQuick := ask.Every <= c.workload.timeline.timeLimit/3
			// A poll dates all that it finds, so the first one after t may have older messages.
			isBusy := worker.request(ask).idleAt.Before(t.Add(pollEvery)) && !c.fleet.isReplaced(worker, ask, t)
			if isQuick && isBusy {
				return false
			}
		}
	}
	return true
}
