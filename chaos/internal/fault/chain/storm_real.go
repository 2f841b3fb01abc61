package chain

import (
	"context"
	"slices"
	"time"

	"raftlab/internal/sleep"
)

// In real time, the lab can need seconds to inject or to heal a fault. A storm would be over before its first faults are in force, and
// an agent would start in a container that another fault is killing. So the times of a storm stand still meanwhile.

// waitForLab returns when the appointment that was due at the given time is complete. Only the steady load goes on.
func (s *storm) waitForLab(ctx context.Context, due time.Duration) {
	for {
		now := s.now()
		s.postpone(now - due)
		due = now

		s.collectJobs()
		if len(s.jobs) == 0 || ctx.Err() != nil {
			return
		}

		isDue := func(a appointment) bool { return a.isSteady && a.at <= now }
		if n := slices.IndexFunc(s.agenda, isDue); n >= 0 {
			operate := s.agenda[n].do
			s.agenda = slices.Delete(s.agenda, n, n+1)
			operate()
		}
		s.readBack(ctx)
		sleep.For(ctx, tick)
	}
}

func (s *storm) postpone(by time.Duration) {
	s.began += by
	s.end += by

	agenda := s.agenda
	s.agenda = make([]appointment, 0, len(agenda))
	for _, a := range agenda {
		if !a.isSteady {
			a.at += by
		}
		s.enter(a)
	}
}
