package burst

import (
	"context"
	"errors"
	"sync"

	"raftlab/chaos/internal/wire/steps"
)

// clients executes requests without waiting for their answers.
type clients struct {
	app     Application
	most    int
	running sync.WaitGroup

	mu     sync.Mutex
	counts counts
}

type counts struct {
	begun, succeeded, failed int
	mostOpen                 int
	problem                  string // of the request that has ended last
}

func (c counts) open() int { return c.begun - c.succeeded - c.failed }

func newClients(app Application, most int) *clients { return &clients{app: app, most: most} }

var errNoAnswer = errors.New("no answer within " + steps.Long.String())

// start begins a request, unless all clients are busy.
func (c *clients) start(ctx context.Context) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.counts.open() == c.most {
		return false
	}

	c.counts.begun++
	c.counts.mostOpen = max(c.counts.mostOpen, c.counts.open())
	c.running.Go(func() { c.execute(ctx) })
	return true
}

func (c *clients) execute(ctx context.Context) {
	ctx, cancel := context.WithTimeoutCause(ctx, steps.Long, errNoAnswer)
	defer cancel()
	problem := c.app.Request(ctx)

	c.mu.Lock()
	defer c.mu.Unlock()
	c.counts.problem = problem
	if problem == "" {
		c.counts.succeeded++
	} else {
		c.counts.failed++
	}
}

func (c *clients) count() counts {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.counts
}

func (c *clients) wait() { c.running.Wait() }
