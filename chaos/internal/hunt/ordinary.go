package hunt

import (
	"context"
	"fmt"
	"path/filepath"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/verdict"
)

// Ordinary says what became of a finding from virtual time with ordinary builds, in real time.
type Ordinary struct {
	Tries    int    `json:"tries"` // those that reached a verdict
	Appeared bool   `json:"appeared"`
	Backend  string `json:"backend,omitempty"`
	Other    string `json:"other,omitempty"`   // verdict and reason of the latest try that neither passed nor showed the finding
	Problem  string `json:"problem,omitempty"` // why a try could not be executed
	Dir      string `json:"run,omitempty"`     // of the try that showed the finding, or else of the one in Other
}

const ordinaryMax = 3

// tryOrdinary repeats the smallest run of a confirmed finding with ordinary builds, until the finding appears.
func (s *state) tryOrdinary(ctx context.Context, f *Finding) {
	s.mu.Lock()
	due := f.Ordinary != nil && f.Confirmed() && f.same == nil
	s.mu.Unlock()
	if !due {
		return
	}
	select { // the containers of a project may have fixed names or ports
	case s.real <- struct{}{}:
		defer func() { <-s.real }()
	case <-ctx.Done():
	}
	for r := f.Ordinary; r.Tries < ordinaryMax && !r.Appeared && r.Problem == "" && ctx.Err() == nil; {
		o := outcome{parent: filepath.Join(s.Dir, "runs", fmt.Sprintf("ordinary-%d-%d", f.Number, r.Tries+1))}
		o.Result, o.err = s.Replay(ctx, f.Dir, o.parent)
		o.busy = o.Verdict == verdict.Fail && o.Failure != safety && s.Overloaded()
		s.mu.Lock()
		appeared := s.repeats(f, s.violation(o))
		s.mu.Unlock()
		switch {
		case appeared:
			r.Tries, r.Backend, r.Appeared, r.Dir = r.Tries+1, o.Backend, true, o.Dir
		case ctx.Err() != nil:
			s.discard(o)
		case o.err != nil:
			r.Problem = shortened(humanize.OneLine(o.err), lineMax)
		case o.Verdict == verdict.Environment:
			r.Problem = shortened(o.Reason, lineMax)
		case o.Verdict == verdict.Pass:
			r.Tries, r.Backend = r.Tries+1, o.Backend
			s.discard(o)
		default:
			r.Tries, r.Backend, r.Dir = r.Tries+1, o.Backend, o.Dir
			if r.Other = string(o.Verdict); o.busy {
				r.Other += " on an overloaded machine"
			}
			r.Other += ": " + shortened(o.Reason, lineMax)
		}
	}
	s.Say(fmt.Sprintf("        violation %d %s", f.Number, f.Ordinary))
}

// String returns the rest of a sentence whose subject is the finding.
func (r *Ordinary) String() string {
	switch {
	case r.Appeared:
		return fmt.Sprintf("also appeared with ordinary builds (backend %s), in try %d", r.Backend, r.Tries)
	case r.Tries == 0 && r.Problem != "":
		return "could not be tried with ordinary builds: " + r.Problem
	case r.Tries == 0:
		return "was not tried with ordinary builds, because the hunt ended before a try could finish"
	}
	text := fmt.Sprintf("did not appear in %s with ordinary builds (backend %s), where timing differs each time", humanize.Count(r.Tries, "try"), r.Backend)
	if r.Other != "" {
		text += "; a try had the verdict " + r.Other
	}
	if r.Problem != "" {
		text += "; the next try could not be executed: " + r.Problem
	}
	return text
}
