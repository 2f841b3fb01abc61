package program

import (
	"context"
	"maps"
	"sync"
	"time"
)

// lookupTimeout limits one lookup of an address, because a busy container engine can need seconds to answer.
const lookupTimeout = 500 * time.Millisecond

// address is the last known endpoint of a node. Lookups run in the background, so that a slow lookup delays no operation.
type address struct {
	known chan struct{} // closed when the first lookup has ended

	mu      sync.Mutex
	lookup  func(context.Context) (string, error)
	looking bool
	last    string // empty if the node does not run
}

// refresh starts a lookup, unless one is running.
func (a *address) refresh() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.looking {
		return
	}

	a.looking = true
	lookup := a.lookup
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
		defer cancel()
		endpoint, err := lookup(ctx)
		late := ctx.Err() != nil

		a.mu.Lock()
		defer a.mu.Unlock()
		a.looking = false
		switch {
		case err == nil:
			a.last = endpoint
		case !late: // after a timeout, the node may still run
			a.last = ""
		}

		select {
		case <-a.known:
		default:
			close(a.known)
		}
	}()
}

// running returns the last known endpoint of each running node, by name. The result omits the node `except`. For a node that
// was never looked up, running waits until the first lookup ends.
func (s *System) running(ctx context.Context, except string) map[string]string {
	s.mu.Lock()
	addresses := maps.Clone(s.addresses)
	s.mu.Unlock()

	delete(addresses, except)
	for _, a := range addresses {
		a.refresh()
	}

	running := map[string]string{}
	for node, a := range addresses {
		select {
		case <-a.known:
		case <-ctx.Done():
		}
		a.mu.Lock()
		if a.last != "" {
			running[node] = a.last
		}
		a.mu.Unlock()
	}
	return running
}
