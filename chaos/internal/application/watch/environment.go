package watch

import (
	"context"
	"sync"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/wire/tap"
	"raftlab/internal/backend/containers"
	"raftlab/internal/sleep"
)

// environment is what every part is given: the access to the application, the lock, and the lifetime of the goroutines. It holds no state
// of the run, and its fields never change.
type environment struct {
	inside   containers.Containers
	listener *tap.Listener
	system   *application.System // nil, like the listener, if only the health checks of the services beside a cluster are watched

	mu         sync.Mutex
	ctx        context.Context // ends with Watch.Stop, which then waits for the goroutines
	stop       context.CancelFunc
	goroutines sync.WaitGroup
}

func (e *environment) lock()   { e.mu.Lock() }
func (e *environment) unlock() { e.mu.Unlock() }

// until calls `done` with the lock held, until it returns true or ctx ends.
func (e *environment) until(ctx context.Context, done func() bool) bool {
	for ; ctx.Err() == nil; sleep.For(ctx, 100*time.Millisecond) {
		e.lock()
		over := done()
		e.unlock()
		if over {
			return true
		}
	}
	return false
}
