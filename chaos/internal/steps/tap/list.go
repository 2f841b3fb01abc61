package tap

import (
	"context"
	"slices"
	"time"

	"raftlab/chaos/internal/steps"
	"raftlab/internal/sleep"
)

// The lab executes a request until it shows nothing new twice in a row. A load that chooses at random never does.
const (
	unchangedMin  = 2
	executionsMax = 8
)

// List adds the steps of these requests to the Catalog, which has the background. It gives up if a request has not succeeded within
// `limit`, and leaves it to the steady load to report that.
func (p *Project) List(ctx context.Context, names []string, limit time.Duration) {
	for _, name := range names {
		if !p.awaitSuccess(ctx, name, limit) {
			return
		}
	}
	p.relearnIdle(ctx)

	p.Catalog.Requests = nil
	for _, name := range names {
		p.Catalog.Requests = append(p.Catalog.Requests, p.list(ctx, name, limit))
	}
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

// awaitSuccess executes the first request, which also fills pools and caches, and so has messages that no other has.
func (p *Project) awaitSuccess(ctx context.Context, name string, limit time.Duration) bool {
	for began := time.Now(); ctx.Err() == nil; sleep.For(ctx, time.Second) {
		_, e := p.execute(ctx, name, limit)
		if e.Problem == "" {
			return true
		}
		if time.Since(began) > p.Patience {
			break
		}
	}
	return false
}

// relearnIdle adds the messages that the project sends by itself now that it has data. A poll that found no rows may find some for ever.
func (p *Project) relearnIdle(ctx context.Context) {
	t, end := p.follow(nil)
	sleep.For(ctx, 2*p.window())
	end()

	p.Catalog.Idle = slices.Clone(p.Catalog.Idle)
	for _, message := range t.own {
		if !slices.Contains(p.Catalog.Idle, message.Kind) {
			p.Catalog.Idle = append(p.Catalog.Idle, message.Kind)
		}
	}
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

	request.Steps = slices.DeleteFunc(slices.Clone(messages), func(m steps.Listed) bool { return times[m.Step] < 2 })
	request.Varying = len(messages) - len(request.Steps)
	request.Stored = p.Listener.storedByAll(succeeded)
	return request
}
