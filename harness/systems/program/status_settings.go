package program

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/polling"
	"raftlab/internal/sleep"
)

// statusSettings finds the settings of a client that do not fit the status of its store. A run with them would check less than its user
// thinks.
type statusSettings struct {
	mu             sync.Mutex
	*statusAnswers // nil until the first one; a pointer keeps LeaderSystem comparable
}

type statusAnswers struct {
	missing []string // the fields that each answer has lacked
	reply   string   // of the store, if the client has quoted one
	roles   map[string]bool
}

func (s *statusSettings) note(role string, missing []string, reply string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.statusAnswers == nil {
		s.statusAnswers = &statusAnswers{missing: slices.Clone(missing), roles: map[string]bool{}}
	}

	s.missing = slices.DeleteFunc(s.missing, func(field string) bool { return !slices.Contains(missing, field) })
	s.reply = reply
	if role != "" && !s.roles["leader"] {
		s.roles[role] = true
	}
}

// err wraps control.ErrOption. A cluster that has only followers and candidates lacks a leader, and not a setting.
func (s *statusSettings) err() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.statusAnswers == nil {
		return nil
	}
	if len(s.missing) > 0 {
		return fmt.Errorf("%w: the client looks for %s in the status, but no node reported it; fix the client's status settings, "+
			"or write ? after a field that may be absent; a node replied: %s", control.ErrOption, strings.Join(s.missing, ", "), s.reply)
	}

	roles := slices.Sorted(maps.Keys(s.roles))
	isUnknown := func(role string) bool {
		return role != "follower" && role != "learner" && !strings.Contains(role, "candidate")
	}
	if !s.roles["leader"] && slices.ContainsFunc(roles, isUnknown) {
		return fmt.Errorf("%w: the nodes reported the roles %q, but never \"leader\"; make the client report leader, follower or candidate",
			control.ErrOption, roles)
	}
	return nil
}

// CheckStatus returns an error that wraps control.ErrOption if a field that the program looks for never comes, or if the lab does not know
// its roles. The nodes must already serve clients.
func (s *LeaderSystem) CheckStatus(ctx context.Context, c harness.Cluster) error {
	for began := time.Now(); s.settings.err() != nil && time.Since(began) < findMax && ctx.Err() == nil; {
		sleep.For(ctx, findInterval)
		_, _, _ = polling.InspectAll(ctx, c, s) // Inspect notes the answers
	}

	if ctx.Err() != nil {
		return nil
	}
	return s.settings.err()
}
