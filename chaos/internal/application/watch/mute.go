package watch

import (
	"context"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/wire/steps"
)

// This file judges a client that has not given up a connection under the fault `mute`. The connection stays silent during the wait for the
// recovery. If all works nevertheless, only one request or thread hangs, which is a suspicion.

func (s single) HasDropped(name string, clientPort int, since time.Time) bool {
	s.w.mu.Lock()
	defer s.w.mu.Unlock()

	c := s.w.containerNamed(name)
	if c == nil || !c.polled.After(since.Add(lookEvery)) { // a slow poll may be older than the connection
		return false
	}
	for _, connection := range c.sockets {
		if connection.Open && !connection.Accepted && connection.ClientPort == clientPort {
			return false
		}
	}
	return true
}

// endSilence resets the silent connections after a verdict, and waits for the recovery from that.
func (w *Watch) endSilence(ctx context.Context, a wait) (recovery, bool) {
	project, release := w.newProject()
	defer release()
	if project.Unmute(ctx) != nil { // the next fault reports the breakdown of the Tap
		return recovery{}, false
	}

	w.mu.Lock()
	w.healed = time.Now()
	a.since = w.healed
	a.limit = a.since.Add(w.bound)
	w.mu.Unlock()
	return w.judgeGroup(ctx, a, false)
}

// suspectHung adds the suspicions of the trials since the last recovery.
func (l *trialLog) suspectHung(f fleet, all *suspicions) {
	for _, trial := range l.batch() {
		c := f.containerNamed(trial.Hung)
		if c == nil {
			continue
		}

		const text = "never gave up on a silent connection, which may block a request or thread forever; " +
			"give it a timeout or a heartbeat, or with libpq a tcp_user_timeout"
		all.add(trial.Number, c.state.Service, text)
	}
}

// listsOnlyHungWork reports whether each line names a request that may hang on a silent connection. Its work must be done only after
// endSilence.
func (l *trialLog) listsOnlyHungWork(output string) bool {
	for line := range strings.Lines(output) {
		if !slices.ContainsFunc(l.all, func(t steps.Trial) bool { return t.Hung != "" && t.NamedIn(line) }) {
			return false
		}
	}
	return true
}
