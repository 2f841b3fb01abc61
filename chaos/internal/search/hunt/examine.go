package hunt

import (
	"context"
	"fmt"
	"slices"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/search/failure"
	"raftlab/chaos/internal/search/swarm"
	"raftlab/chaos/verdict"
)

// repetitionsMax limits the runs that repeat the first run of a finding unchanged.
const repetitionsMax = 3

// examine finds out whether a finding repeats, and searches for a smaller run that fails too.
func (s *state) examine(ctx context.Context, f *Finding) {
	s.tell(fmt.Sprintf("violation %d is now repeated and shrunk; after Ctrl-C, the summary still has it", f.Number))
	if !s.guess(ctx, f) {
		s.repeatAndShrink(ctx, f)
	}

	s.mu.Lock()
	f.final = true
	s.tell(fmt.Sprintf("violation %d %s", f.Number, f.repetitions()))
	s.merge()
	s.mu.Unlock()

	s.tryOrdinary(ctx, f)

	s.mu.Lock()
	defer s.mu.Unlock()
	s.busy--
	s.save()
	found := s.UntilFail && f.Confirmed()
	if found || f.ofVirtualTime() { // without faults, each further run would fail too
		s.end()
	}
}

func (s *state) repeatAndShrink(ctx context.Context, f *Finding) {
	// The record of a run proves a wrong answer, and in virtual time the first smaller run proves that it repeats.
	proven := s.space.Virtual && f.Safety
	if !proven || f.OnlyOrdinary {
		s.repeat(ctx, f)
	}
	s.mu.Lock()
	shrinks := (proven || f.Repeated > 0) && len(f.first.run.Events) > 0 && !f.OnlyOrdinary && !f.merged
	s.mu.Unlock()
	if shrinks {
		s.shrink(ctx, f)
	}
	if proven && s.affords(f.first.elapsed) {
		s.repeat(ctx, f)
	}
}

// tell prints lines that belong to a finding.
func (s *state) tell(lines ...string) {
	for _, line := range lines {
		s.Say(indent + line)
	}
}

func (s *state) merge() {
	s.tell(s.summary.merge()...)
	s.waiting = slices.DeleteFunc(s.waiting, func(f *Finding) bool { return f.merged })
}

// repeat tries the first run of a finding again, unless the finding has repeated already.
func (s *state) repeat(ctx context.Context, f *Finding) {
	due := func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return ctx.Err() == nil && f.Tries < f.triesMax() && f.Repeated == 0 && !f.merged
	}
	for n := 0; n < 2*repetitionsMax && due(); n++ { // a repetition without a verdict is no try
		o := s.again(ctx, outcome{run: f.first.run, model: f.first.model, replayed: f.first.replayed, alone: !f.Safety, examines: true})
		s.mu.Lock()
		s.credit(o, f)
		s.examined(o, f)
		s.creditLesser(o, f)
		s.mu.Unlock()
	}
}

// retryExcused executes a run again alone if its verdict has excused a failed check that no finding has. A
// violation of the second run is filed as any other. If that run excuses the check too, the cause is a fault and not this machine.
func (s *state) retryExcused(ctx context.Context, first *outcome) {
	excused := failure.Excused(first.Result).Without(first.failure.Names())
	if slices.Contains(s.space.NotPromised, swarm.Availability) {
		excused = excused.Of(verdict.Safety)
	}
	if len(excused) == 0 {
		return
	}
	tried := false
	for n := 0; n < repetitionsMax && !tried && ctx.Err() == nil; n++ {
		o := s.execute(ctx, outcome{run: first.run, model: first.model, alone: true, examines: true})
		tried = !o.Interrupted && o.err == nil && (o.Verdict != verdict.Environment || len(failure.Excused(o.Result)) > 0)
		s.mu.Lock()
		s.examined(o, nil)
		s.mu.Unlock()
	}
	if !tried {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.summary.Unrepeated++
	}
}

// credit counts a repetition as a try of the examined finding. It also counts for another finding of the same schedule if it shows that
// one.
func (s *state) credit(o *outcome, examined *Finding) {
	for _, f := range s.summary.Findings {
		switch {
		case f.first.run.String() != o.run.String() || f.first.replayed != o.replayed || f.first.model != o.model:
		case o.shows(f):
			f.Tries, f.Repeated = f.Tries+1, f.Repeated+1
			f.Exact = o.Fingerprint != "" && o.Fingerprint == f.first.Fingerprint
		case f.failure.Recurs(o.failure) && o.alone:
			f.Tries, f.Persists = f.Tries+1, f.Persists+1
		case f == examined && o.tests(f):
			f.Tries++
		}
	}
}

// creditLesser handles a repetition that has shown only a lesser wait of the examined finding, and has begun a finding with it. This wait
// has then appeared again alone.
func (s *state) creditLesser(o *outcome, examined *Finding) {
	for _, f := range s.summary.Findings {
		switch {
		case f.first != o || f.Safety || !o.alone || !f.failure.Recurs(examined.failure):
		case o.excuse == "":
			f.Tries, f.Repeated = 1, 1
		default:
			f.Tries, f.Persists = 1, 1
		}
	}
}

// examined files a run that has examined the finding.
func (s *state) examined(o *outcome, f *Finding) {
	s.summary.Examining++
	if f != nil && len(failure.Excused(o.Result).Of(verdict.Safety)) > 0 {
		s.summary.Excused++
		s.summary.addUndecided(string(verdict.Unknown), o)
	}
	s.tell(s.file(o, o.failure, f)...)
	s.tell(o.notes...)
	s.release(o)
}

func (f *Finding) repetitions() string {
	switch {
	case f.Tries == 0:
		return "was not repeated, because the time for that ran out or no repetition had a verdict"
	case f.Exact:
		return "repeats exactly: a second run failed at the same moment in the same way"
	case f.persists():
		return "appeared again alone"
	case f.Repeated == 0:
		return "did not appear again in " + humanize.Count(f.Tries, "repetition")
	}
	return fmt.Sprintf("appeared again in %d of %s", f.Repeated, humanize.Count(f.Tries, "repetition"))
}
