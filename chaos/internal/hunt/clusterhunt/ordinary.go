package clusterhunt

import (
	"context"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/schedule"
)

// searchFirstMax limits the time for which awaitsSearch puts off the tries, so that a long hunt that is interrupted has had them.
const searchFirstMax = 10 * time.Minute

// awaitsSearch reports whether the tries of a variant wait: for the last scenarios, or because they would take the only worker from the
// search for minutes. They do not wait if the end of the hunt depends on them. The caller holds the lock.
func (s *searcher) awaitsSearch(v *Variant, searchEnded bool) bool {
	due := v.stage == ordinaryTries && v.Ordinary != nil
	if !due || s.UntilFail || searchEnded {
		return false
	}

	searchFirst := min(s.Deadline.Sub(s.Began)*2/3, searchFirstMax)
	fitsRun := time.Since(s.Began)+s.LongestSearch < searchFirst
	return !s.list.isDone() || s.Workers == 1 && fitsRun
}

// ordinaryMin is what a hunt must have left for the tries with ordinary builds. The first one builds the nodes and the client.
const ordinaryMin = time.Minute

// tryOrdinary repeats the smallest run of a confirmed finding with ordinary builds, until the finding appears.
func (s *searcher) tryOrdinary(ctx context.Context, f *Variant) {
	s.Lock()
	due := f.Ordinary != nil && f.Confirmed() && !f.merged && s.Pays(ordinaryMin) && hunt.TimeLeft(ctx) >= ordinaryMin
	s.Unlock()
	if !due {
		return
	}

	r := f.Ordinary
	s.Lock()
	r.Problem = s.noOrdinary
	if slices.ContainsFunc(f.shown.Run.Events, deliversMessages) {
		r.Problem = "its schedule delivers individual messages, which needs virtual time"
	}
	if r.WantsTry() && s.Folder != "" {
		s.Tell(fmt.Sprintf("rerunning violation %d in containers; Docker builds or pulls the project's images first", f.Number))
	}
	s.Unlock()

	for r.WantsTry() && ctx.Err() == nil {
		o := s.execute(ctx, hunt.Outcome{Run: f.shown.Run, Replayed: f.Dir})

		s.Lock()
		o.CountAsOrdinary(&f.Finding, f.failure)
		neverStarted := r.Tries == 0 && o.Verdict == verdict.Environment && o.Counts.Operations == 0
		if neverStarted {
			s.noOrdinary = r.Problem
		}
		s.examined(o, f)
		s.Unlock()
	}
	s.Tell(fmt.Sprintf("violation %d %s", f.Number, r))
}

// deliversMessages reports whether an event is a chain that a run with ordinary builds would skip.
func deliversMessages(e schedule.Event) bool { return e.Fault.Plan().Needs(chain.Messages) }
