package server

import (
	"context"
	"errors"
	"fmt"
	"time"

	"raftlab/node"
	"raftlab/node/internal/audit"
	"raftlab/node/internal/upkeep"
	"raftlab/raft"
)

// A node ends its watches if it has had no leader for leaderlessMax, or has not applied committed entries for stuckMax. Most elections are
// shorter, and all watchers would come back at once.
const (
	leaderlessMax = time.Second
	stuckMax      = 5 * time.Second
)

// every calls do after each interval, until Close.
func (s *Server) every(ctx context.Context, job audit.Job, interval time.Duration, do func(now time.Time)) {
	s.background.Go(func() {
		ticker := time.NewTicker(interval)
		defer ticker.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-ticker.C:
				audit.Ran(job)
				do(time.Now())
			}
		}
	})
}

// keepUp returns a function that proposes the commands that a leader owes. It uses the monotonic clock of the system and not Config.Clock,
// which can jump.
func (s *Server) keepUp(ctx context.Context, retryWindow time.Duration) func(time.Time) {
	began := time.Now()
	keeper := upkeep.Keeper{
		Store: s.store, RetryWindow: retryWindow, Now: func() time.Duration { return time.Since(began) },
		Leadership: func() upkeep.Leadership {
			status := s.node.Status()
			if status.Role == raft.Leader {
				return upkeep.Leadership{Term: status.Term, Led: true, StateBytesMax: status.StateBytesMax, DiskFull: status.DiskFull}
			}
			return upkeep.Leadership{Led: status.Leader != 0}
		},
	}
	return func(time.Time) {
		for command, more := keeper.Next(); command != nil; command, more = keeper.Next() {
			audit.Ran(audit.Upkeep) // under load, this loop goes on for long
			// The timeout is short, because this node may lead again while a command of its former term still waits.
			limited, cancel := context.WithTimeout(ctx, time.Second)
			_, err := s.node.Node.Propose(limited, command) // not held: the next leader decides for itself
			cancel()
			if errors.Is(err, node.ErrMemberTooOld) {
				s.log.Warn("cannot free stored transaction results", "error", err)
			}
			if err != nil || !more {
				return // after an error, the next call decides anew
			}
		}
	}
}

// blameResults adds to the reply for a full memory or disk which member sets the limit, and whether deletes would not help, because
// remembered results have filled it.
func (s *shared) blameResults(f *failure, err error) {
	if !errors.Is(err, node.ErrMemoryFull) && !errors.Is(err, node.ErrDiskFull) {
		return
	}
	status := s.node.Status()
	l := upkeep.Leadership{StateBytesMax: status.StateBytesMax, DiskFull: errors.Is(err, node.ErrDiskFull)}
	if !l.DiskFull {
		f.message = fmt.Sprintf("%s has room for %d bytes of data, and no voter has less; %s", status.LeastMemory, status.StateBytesMax, f.message)
	}
	if results := s.store.ResultsBytes(); results > upkeep.ResultsMax(s.store, l) {
		f.message += fmt.Sprintf(". Stored transaction results take up %d bytes, which the leader frees automatically: "+
			"try again; if this persists, upgrade the member named in the leader's log", results)
	}
}

// guardWatches returns a function that ends all watches if this node no longer learns of changes.
func (s *Server) guardWatches() func(now time.Time) {
	var led, moved time.Time
	var applied raft.Index
	return func(now time.Time) {
		if s.hub.Watchers() == 0 {
			led, moved = now, now
			return
		}
		status := s.node.Status()
		if status.Leader != 0 || led.IsZero() {
			led = now
		}
		if status.Applied != applied || status.Applied >= max(status.Commit, status.LeaderCommit) || moved.IsZero() {
			moved, applied = now, status.Applied
		}
		switch {
		case now.Sub(led) >= leaderlessMax:
			s.hub.End(noLeader)
		case now.Sub(moved) >= stuckMax:
			s.hub.End("behind")
		}
	}
}
