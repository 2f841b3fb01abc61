package tap

import (
	"context"
	"maps"
	"slices"
	"time"

	"raftlab/chaos/internal/wire/steps"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// The lab executes a request until it shows nothing new twice in a row. A load that chooses at random never does.
const (
	unchangedMin  = 2
	executionsMax = 8
)

// List adds the steps of these requests to the Catalog, which has the background. Each execution may take up to `limit`. A request that
// does not succeed gets no steps; the steady load reports why.
func (p *Project) List(ctx context.Context, names []string, limit time.Duration) {
	defer p.intercept(ctx)()

	failing := p.warmUp(ctx, names, limit)
	working := sets.Except(names, failing)
	if len(working) > 0 {
		p.measureWork(ctx, working, limit)
	}

	p.Listener.forgetTrails()
	p.Catalog.Requests = nil
	for _, name := range names {
		request := steps.Request{Name: name}
		if !slices.Contains(failing, name) {
			request = p.list(ctx, name, limit)
		}
		p.Catalog.Requests = append(p.Catalog.Requests, request)
	}
}

// intercept makes each packet wait for the Listener until the call of `end`, as in a trial. Otherwise, the Tap of containers skips bulk data,
// and the messages behind it. It fails only after an interrupt or a breakdown, which Listener.Err reports.
func (p *Project) intercept(ctx context.Context) (end func()) {
	tap := p.Listener.currentTap()
	_ = tap.Intercept(ctx, true)
	return func() { _ = tap.Intercept(context.WithoutCancel(ctx), false) }
}

// execute runs a request without a fault.
func (p *Project) execute(ctx context.Context, name string, limit time.Duration) (*trace, *execution) {
	t, end := p.follow(nil)
	defer end()

	e := p.begin(ctx, t, name, limit)
	p.finish(ctx, t, e)
	if e.Problem == "" {
		p.awaitSilence(ctx, t, p.window())
	}
	return t, e
}

// warmUp executes each request until it has succeeded once, and returns those that have not. The first execution also fills pools and
// caches, and so has messages that no other has. One request may need the data of another.
func (p *Project) warmUp(ctx context.Context, names []string, limit time.Duration) (failing []string) {
	failing = slices.Clone(names)
	progressed := time.Now()
	for {
		before := len(failing)
		failing = slices.DeleteFunc(failing, func(name string) bool {
			_, e := p.execute(ctx, name, limit)
			return e.Problem == ""
		})

		if len(failing) < before {
			progressed = time.Now()
		}
		if len(failing) == 0 || time.Since(progressed) > 2*p.Patience || !sleep.For(ctx, time.Second) {
			return failing
		}
	}
}

// workMax is how long the lab waits for the messages of a slow job.
const workMax = 10 * time.Second

// measureWork finds out how long a job can take. A late message without an id may also come from a slow timer, so it counts only if it
// follows a second round of the requests too.
func (p *Project) measureWork(ctx context.Context, names []string, limit time.Duration) {
	late, hasID := p.listenAfterRequests(ctx)
	if len(late) > 0 && !hasID {
		again, succeeded := p.causedBy(ctx, names, limit)
		maps.DeleteFunc(late, func(kind steps.Kind, _ time.Duration) bool { return succeeded && !again[kind] })
	}

	for _, delay := range late {
		p.Catalog.Work = max(p.Catalog.Work, delay)
	}
}

// causedBy executes the requests, and returns the kinds of messages that come with them or after them. A job may be quick this time.
func (p *Project) causedBy(ctx context.Context, names []string, limit time.Duration) (kinds map[steps.Kind]bool, succeeded bool) {
	kinds = map[steps.Kind]bool{}
	for _, name := range names {
		t, e := p.execute(ctx, name, limit)
		if e.Problem != "" {
			return nil, false
		}
		for kind := range t.counts {
			kinds[kind] = !t.idle[kind] // a timer has its COMMIT too
		}
	}

	late, _ := p.listenAfterRequests(ctx)
	for kind := range late {
		kinds[kind] = true
	}
	return kinds, true
}

// listenAfterRequests looks at the new messages that come although no request runs. Those that keep coming are idle: a poll that found no rows
// may now find some for ever. It returns the delays of the others, and whether any message has had an id.
func (p *Project) listenAfterRequests(ctx context.Context) (late map[steps.Kind]time.Duration, hasID bool) {
	window := p.window()
	length := max(workMax, 3*window)
	t, end := p.follow(nil)
	p.locked(func() { t.anyID = true })
	sleep.For(ctx, length)
	end()

	late = map[steps.Kind]time.Duration{}
	p.Catalog.Idle = slices.Clone(p.Catalog.Idle)
	for _, message := range t.own {
		latest := t.latest[message.Kind].Sub(t.began)
		keepsComing := t.counts[message.Kind] > 1 && latest > length/2
		switch {
		case !keepsComing:
			late[message.Kind] = window + latest
		case message.Nth == 1:
			p.Catalog.Idle = append(p.Catalog.Idle, steps.Listed{Kind: message.Kind, Meaning: message.Meaning})
		}
	}
	return late, slices.ContainsFunc(t.lines, func(line steps.Line) bool { return line.ID != 0 })
}

// list returns the steps of one request. A message that only one execution has sent is no step, because no trial could count on it.
func (p *Project) list(ctx context.Context, name string, limit time.Duration) steps.Request {
	request := steps.Request{Name: name}
	var messages []steps.Listed
	var succeeded []int64
	times := map[steps.Step]int{}

	unchanged := 0
	for n := 0; n < executionsMax && unchanged < unchangedMin && ctx.Err() == nil; n++ {
		t, e := p.execute(ctx, name, limit)
		if e.Problem != "" {
			continue
		}
		succeeded = append(succeeded, e.ID)
		request.Took = max(request.Took, e.took)
		request.Pause = max(request.Pause, t.longest)
		request.Lines = t.diagram()

		unchanged++
		for _, message := range t.own {
			message.Request = name
			times[message.Step]++
			if times[message.Step] == 1 {
				messages = append(messages, message)
				unchanged = 0
			}
		}
	}

	request.Steps = slices.DeleteFunc(slices.Clone(messages), func(m steps.Listed) bool {
		isGuess := m.Opaque && p.Catalog.IsIdle(m.Kind)
		return times[m.Step] < 2 || (isGuess && times[m.Step] < len(succeeded))
	})
	request.Varying = len(messages) - len(request.Steps)
	request.Stored = p.Listener.storedBy(succeeded)
	request.Untraced = p.Listener.untraced(request)
	return request
}
