package run

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/run/console"
	"raftlab/harness"
	"raftlab/internal/backend/containers"
)

// startingSystem is the system while its nodes start or restart. It keeps the last error of Ready for each node, so that the run can print
// them while it waits, and measures how long the nodes were not ready.
type startingSystem struct {
	harness.System
	witness containers.Witness // gets the messages of the nodes; may be nil

	mu   sync.Mutex
	last map[string]string            // by endpoint, because a backend calls Ready before the run knows the names of the nodes
	told func(context.Context) string // see WaitsFor

	firstRefusal, lastRefusal time.Time
}

// WaitsFor lets a backend that waits for more than Ready describe its wait, as compose does for images and health checks.
func (s *startingSystem) WaitsFor(describe func(context.Context) string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.told = describe
}

// Witness implements containers.Witnessed.
func (s *startingSystem) Witness() containers.Witness { return s.witness }

// Unwrap gives access to the optional interfaces of the system: see harness.Capability.
func (s *startingSystem) Unwrap() harness.System { return s.System }

func (s *startingSystem) Ready(ctx context.Context, endpoint string) error {
	asked := time.Now()
	err := s.System.Ready(ctx, endpoint)

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last == nil {
		s.last = map[string]string{}
	}
	if err == nil {
		delete(s.last, endpoint)
	} else if !errors.Is(err, context.Canceled) {
		s.last[endpoint] = humanize.Error(err)
		s.firstRefusal = cmp.Or(s.firstRefusal, asked)
		s.lastRefusal = time.Now()
	}
	return err
}

// unreadyFor returns how long the lab has seen nodes that were not ready. This leaves out builds, pulls and health checks.
func (s *startingSystem) unreadyFor() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lastRefusal.Sub(s.firstRefusal)
}

// why says what the nodes are waiting for.
func (s *startingSystem) why() string {
	s.mu.Lock()
	told := s.told
	last := console.ByNode(s.last)
	s.mu.Unlock()

	if told == nil {
		return last
	}
	ctx, cancel := context.WithTimeout(context.Background(), record.OperationMax)
	defer cancel()
	return told(ctx) // may call Ready
}
