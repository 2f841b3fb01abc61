package httpkv

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"raftlab/harness"
)

// Unwrap lets harness.Capability find an Administrator if the store has Tasks, and an Inspector if it has a StatusPath. Otherwise, it
// returns nil.
func (s *System) Unwrap() harness.System {
	if len(s.Tasks) > 0 {
		return administrator{System: s, store: s}
	}
	return s.inspector()
}

func (s *System) inspector() harness.System {
	if s.StatusPath == "" {
		return nil
	}
	return inspector{System: s, store: s}
}

// inspector is a store with a StatusPath. It embeds only the interface, so it has no method Unwrap.
type inspector struct {
	harness.System
	store *System
}

var _ harness.AppliedReporter = inspector{}

func (inspector) ReportsOnlyLeader() {}

func (i inspector) ReportsApplied() bool { return i.store.applied.Load() }

func (i inspector) Inspect(ctx context.Context, endpoint string) (harness.Status, error) {
	s := i.store
	body, err := s.Call(ctx, http.MethodGet, endpoint, s.StatusPath)
	if err != nil {
		return harness.Status{}, err
	}

	parse := s.ParseStatus
	if parse == nil {
		parse = parseStatus
	}
	status, err := parse(body)
	if err != nil {
		return harness.Status{}, fmt.Errorf("%s: cannot read the status %.200q: %w", s.Name(), body, err)
	}

	status.Role = strings.ToLower(status.Role)
	if status.Applied > 0 || status.Hash != "" {
		s.applied.Store(true)
	}
	return status, nil
}

// parseStatus is the default of System.ParseStatus.
func parseStatus(body []byte) (harness.Status, error) {
	var reply struct {
		Role, Hash                string
		Term                      *uint64
		Commit, Applied, Snapshot uint64
	}
	err := json.Unmarshal(body, &reply)
	if err == nil && (reply.Role == "" || reply.Term == nil) {
		err = errors.New(`it lacks "role" or "term"`)
	}
	if err != nil {
		return harness.Status{}, fmt.Errorf("%w; for another form, set ParseStatus", err)
	}

	return harness.Status{
		Role: reply.Role, Term: *reply.Term, Commit: reply.Commit, Applied: reply.Applied, Hash: reply.Hash, Snapshot: reply.Snapshot,
	}, nil
}
