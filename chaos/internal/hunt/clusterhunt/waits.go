package clusterhunt

import (
	"context"
	"errors"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/page/report"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/chaos/internal/record/records"
	"raftlab/harness"
)

// virtualStart is when each cluster in virtual time starts, because the clock of a bubble does (package testing/synctest).
var virtualStart = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

// stopWithin is the time in a stall at which its repetition ends. All timeouts of the clients have passed by then.
const stopWithin = 5 * time.Second

// cheapRun is CPU time for which a user does not notice the wait.
const cheapRun = 2 * time.Second

// stallOf returns the stall that the story of a variant tells, or nil. If the nodes have not recovered, that is the last one of the run.
func stallOf(v *Variant) *liveness.Stall {
	for _, symptom := range v.failure {
		if symptom.Stall != nil {
			return symptom.Stall
		}
	}

	stalls := v.shown.Stalls
	if v.Safety || len(stalls) == 0 {
		return nil
	}
	return &stalls[len(stalls)-1]
}

func stopIn(stall *liveness.Stall) time.Duration {
	return stall.From + min(stopWithin, (stall.To-stall.From)/2)
}

// affordsWaits allows a cheap repetition even if the hunt has just ended. The caller holds the lock.
func (s *searcher) affordsWaits(ctx context.Context, run *hunt.Outcome, stall *liveness.Stall) bool {
	share := float64(stopIn(stall)) / float64(max(stall.To, 1))
	cpu := costOf(run).times(share).cpu
	return cpu <= cheapRun || ctx.Err() == nil && s.Pays(cpu)
}

// addWaits repeats the run of a stall until the middle of it, and adds the places where the nodes then wait to its story.
func (s *searcher) addWaits(ctx context.Context, v *Variant) {
	s.Lock()
	shown := v.shown
	stall := stallOf(v)
	isDue := s.ExecuteUntil != nil && stall != nil && shown.Replayed == "" && s.isExample(v) && v.waitsOf != shown
	if !isDue || !s.affordsWaits(ctx, shown, stall) {
		s.Unlock()
		return
	}
	v.waitsOf = shown
	s.Unlock()

	history, err := harness.ReadHistory(shown.Dir)
	if err != nil { // its report says so
		return
	}
	stopAt := history.Header.Started.Sub(virtualStart) + stopIn(stall)
	stopped := s.State.Run(context.WithoutCancel(ctx), hunt.Outcome{Run: shown.Run, Model: shown.Model, StopAt: stopAt, Examines: true})

	s.Lock()
	defer s.Unlock()
	defer s.Release(stopped)
	if stopped.Dir == "" || v.shown != shown {
		return
	}

	err = errors.Join(records.WriteWaits(shown.Dir, stopped.Dir), report.Write(shown.Dir))
	if err != nil {
		s.Tell("could not save the stack traces of " + s.nameOf(v) + ": " + humanize.OneLine(err))
	}
	hunt.Narrate(&v.Finding, v.failure)
}
