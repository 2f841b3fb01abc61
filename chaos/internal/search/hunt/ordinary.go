package hunt

import (
	"context"
	"fmt"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/verdict"
)

// Ordinary says what became of a finding from virtual time with ordinary builds, in real time.
type Ordinary struct {
	Tries    int    `json:"tries"` // those that reached a verdict
	Appeared bool   `json:"appeared"`
	Doubtful bool   `json:"doubtful,omitempty"` // a try has failed in the same way, but with an excuse
	Backend  string `json:"backend,omitempty"`
	Other    string `json:"other,omitempty"`   // verdict and reason of the latest try that neither passed nor showed the finding
	Problem  string `json:"problem,omitempty"` // why a try could not be executed
	Dir      string `json:"run,omitempty"`     // of the try that showed the finding, or else of the one in Other
}

const ordinaryMax = 3

// searchFirstMax limits the time for which awaitsSearch puts off the tries, so that a long hunt that is interrupted has had them.
const searchFirstMax = 10 * time.Minute

// awaitsSearch reports whether the tries of a variant wait, because they would take the only worker from the search for minutes. They do
// not wait if the end of the hunt depends on them. The caller holds s.mu.
func (s *state) awaitsSearch(v *Variant, searchEnded bool) bool {
	due := v.stage == lastTries && v.Ordinary != nil
	searchFirst := min(s.Deadline.Sub(s.began)*2/3, searchFirstMax)
	fitsRun := time.Since(s.began)+s.longestSearch < searchFirst
	return due && !s.UntilFail && s.workers == 1 && !searchEnded && fitsRun
}

// tryOrdinary repeats the smallest run of a confirmed finding with ordinary builds, until the finding appears.
func (s *state) tryOrdinary(ctx context.Context, f *Finding) {
	s.mu.Lock()
	due := f.Ordinary != nil && f.Confirmed() && !f.merged
	s.mu.Unlock()
	if !due {
		return
	}

	r := f.Ordinary
	for r.wantsTry() && ctx.Err() == nil {
		o := s.again(ctx, outcome{run: f.shown.run, replayed: f.Dir})

		s.mu.Lock()
		r.add(o, f)
		s.examined(o, f)
		s.mu.Unlock()
	}
	s.tell(fmt.Sprintf("violation %d %s", f.Number, r))
}

// again executes a run that examines a finding. Only one at a time has ordinary builds, because the containers of a project may have fixed
// names or ports.
func (s *state) again(ctx context.Context, o outcome) *outcome {
	if o.replayed != "" {
		select {
		case s.real <- struct{}{}:
			defer func() { <-s.real }()
		case <-ctx.Done():
		}
	}
	return s.execute(ctx, o)
}

func (r *Ordinary) wantsTry() bool { return r.Tries < ordinaryMax && !r.Appeared && r.Problem == "" }

// add counts a try of the finding.
func (r *Ordinary) add(o *outcome, f *Finding) {
	switch {
	case o.shows(f):
		r.Appeared = true
	case o.Interrupted:
		return
	case f.failure.Recurs(o.failure):
		r.Doubtful = true
	case o.err != nil:
		r.Problem = humanize.Shorten(humanize.OneLine(o.err), lineMax)
	case o.Verdict == verdict.Environment:
		r.Problem = humanize.Shorten(o.Reason, lineMax)
	case o.Verdict == verdict.Pass:
		r.Tries++
		r.Backend = o.Backend
		return
	case o.busy:
		r.Other = string(o.Verdict) + " on an overloaded machine: " + humanize.Shorten(o.Reason, lineMax)
	default:
		r.Other = string(o.Verdict) + ": " + humanize.Shorten(o.Reason, lineMax)
	}

	o.kept = true
	if r.Problem == "" {
		r.Tries++
		r.Backend = o.Backend
		r.Dir = o.Dir
	}
}

// passed reports whether there was a try, and each has passed.
func (r *Ordinary) passed() bool { return r.Tries > 0 && !r.Appeared && !r.Doubtful && r.Other == "" }

// String returns the rest of a sentence whose subject is the finding.
func (r *Ordinary) String() string {
	switch {
	case r.Appeared:
		return fmt.Sprintf("also appeared with ordinary builds (backend %s), in try %d", r.Backend, r.Tries)
	case r.Doubtful:
		return fmt.Sprintf("also appeared with ordinary builds (backend %s), but this machine or the lab may be to blame for that try",
			r.Backend)
	case r.Tries == 0 && r.Problem != "":
		return "could not be tried with ordinary builds: " + r.Problem
	case r.Tries == 0:
		return "was not tried with ordinary builds, because the hunt ended before a try could finish"
	}

	text := fmt.Sprintf("did not appear in %s with ordinary builds (backend %s), where timing differs each time",
		humanize.Count(r.Tries, "try"), r.Backend)
	if r.Other != "" {
		text += "; a try had the verdict " + r.Other
	}
	if r.Problem != "" {
		text += "; the next try could not be executed: " + r.Problem
	}
	return text
}
