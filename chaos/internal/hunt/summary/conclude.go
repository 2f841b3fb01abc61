package summary

import (
	"cmp"
	"fmt"
	"slices"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/findings"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/sets"
)

// Conclude sets the verdict, and its reason, which is the last line of the hunt. PASS needs faults with evidence, a verdict for most
// runs and most of their time, half of the tried scenarios reached, no type of fault that defeats the checks, no open finding, no doubt
// (doubts.go), the end of a list that the user has asked for, no interrupt, and a PASS of each regression test.
func (s *Summary) Conclude() {
	s.Proven = 0
	for _, n := range s.Faults {
		s.Proven += n.Proven
	}
	slices.SortStableFunc(s.Findings, func(a, b *Finding) int { return cmp.Compare(b.weight(), a.weight()) })

	if s.Table != nil {
		s.Verdict, s.Reason = s.decideApplication()
		s.Table = new(*s.Table)
		s.Table.Data = s.dataChecked()
	} else {
		s.Verdict, s.Reason = s.decide()
	}

	if s.Interrupted && s.Verdict == verdict.Pass {
		s.Verdict = verdict.Unknown
		s.Reason = "the hunt was interrupted; until then, " + s.Reason
	}
	s.weighRegressions()
}

func (s *Summary) judgedRuns() int {
	return s.Runs[string(verdict.Pass)] + s.Runs[Partly] + s.Runs[Slow] + s.Runs[Accepted] + s.Runs[Asks] + s.Runs[string(verdict.Fail)]
}

func (s *Summary) decide() (verdict.Verdict, string) {
	judged := s.judgedRuns()
	unjudged := s.Runs[string(verdict.Unknown)] + s.Runs[string(verdict.Environment)]
	confirmed := len(sets.Filter(s.Findings, (*Finding).Confirmed))

	tried := fmt.Sprintf("%s with %s and %s", humanize.Count(judged, "run"), humanize.Count(s.Proven, "verified fault"),
		humanize.Count(s.Operations, "operation"))

	switch {
	case confirmed > 0 && s.Proven == 0: // the faults of a run that never recovers are not counted
		return verdict.Fail, humanize.Count(confirmed, "finding") + " in " + humanize.Count(judged, "run")
	case confirmed > 0:
		return verdict.Fail, humanize.Count(confirmed, "finding") + " in " + tried
	case s.Unstarted != "":
		return verdict.Environment, s.Unstarted
	case s.GaveUp:
		return verdict.Environment, gaveUp
	}

	if doubt := s.doubt(tried, unjudged); doubt != "" {
		return verdict.Unknown, doubt + s.Scenarios.unfitClause()
	}
	return verdict.Pass, s.passed(tried) + s.Scenarios.unfitClause()
}

var gaveUp = fmt.Sprintf("the hunt gave up after %d consecutive runs failed to execute", BrokenMax)

// doubt says why a hunt without a confirmed finding cannot pass. It is empty if it can.
func (s *Summary) doubt(tried string, unjudged int) string {
	open := len(s.Findings) > 0 && !s.Findings[0].IsDismissed()
	defeating := s.kinds(Injections.defeats)
	expensive := slices.IndexFunc(s.Undecided, func(u Undecided) bool { return u.Check == TooExpensive })
	mostlyWasted := s.Pace.Unjudged > s.Pace.Judged

	switch {
	case s.Scenarios != nil && len(s.Scenarios.Missing) > 0:
		return s.Scenarios.MissingText()
	case s.Scenarios != nil && len(s.Scenarios.Stopped) > 0:
		return s.Scenarios.StoppedText()
	case s.Lost > 0:
		return fmt.Sprintf("%s of the hunt did not report back; the others found nothing in %s", humanize.Count(s.Lost, "part"), tried)
	case open && !s.Findings[0].isUnexplained():
		return s.Findings[0].openText()
	case s.doubtsText() != "":
		return s.doubtsText()
	case s.list().UnfinishedText() != "":
		return s.list().UnfinishedText()
	case expensive >= 0 && (s.Proven == 0 || unjudged >= s.judgedRuns() || mostlyWasted):
		return "a run was " + s.Undecided[expensive].Reason
	case s.Scenarios.mostlyMissed() != "":
		return s.Scenarios.mostlyMissed()
	case s.Proven == 0:
		return "no run with a verified fault reached a verdict; raise --for"
	case unjudged >= s.judgedRuns():
		return fmt.Sprintf("%s had no verdict, and only %d had one", humanize.Count(unjudged, "run"), s.judgedRuns())
	case len(defeating) > 0:
		return fmt.Sprintf("most runs with %s had no verdict (see the summary); the others found nothing in %s",
			humanize.Faults(defeating), tried)
	case s.Unrepeated > 0:
		return "a run tolerated a failed check or a slow start, and the hunt could not rerun it in isolation"
	case mostlyWasted:
		percent := 100 * s.Pace.Unjudged.Seconds() / (s.Pace.Unjudged + s.Pace.Judged).Seconds()
		return fmt.Sprintf("runs that had no verdict took %.0f %% of the hunt's time; the others found nothing in %s", percent, tried)
	}
	return ""
}

// openText says why a finding is neither confirmed nor dismissed.
func (f *Finding) openText() string {
	switch {
	case f.ofCopies():
		return "the replicas differed at the end of a run, and the hunt could not tell whether one had diverged or was lagging"
	case f.isPersistent():
		return "a run failed again in isolation: " + Excuses[cmp.Or(f.Excuse, Overloaded)]
	case f.isUnexplained():
		return fmt.Sprintf("a run failed with %q, and no overload was measured; it %s", f.Symptom, f.Repetitions())
	}
	return "a run stalled, and the hunt could not rerun it often enough to confirm the stall"
}

// Ended returns the number of runs that had the time to end, with the run without faults.
func (s *Summary) Ended() (runs int) {
	for _, n := range s.Runs {
		runs += n
	}
	return runs - s.Runs[Stopped]
}

// passed returns the reason of a PASS.
func (s *Summary) passed(tried string) string {
	if extent := s.Scenarios.Extent(); extent != "" {
		tried = humanize.Count(s.judgedRuns(), "run") + "; " + extent
	}
	if len(s.Warnings) > 0 {
		tried += "; " + humanize.Count(len(s.Warnings), "warning")
	}

	if accepted := len(s.namedDoubts()); accepted > 0 {
		tried += "; " + humanize.Count(accepted, "unconfirmed failure") + " accepted"
	}

	if known := s.Scenarios.occurred(); known > 0 {
		return fmt.Sprintf("no new findings, %d known, in %s", known, tried) + s.Scenarios.knownClause()
	}
	return "no findings in " + tried
}

// weight puts first the finding that decides the verdict. Pack keeps that one.
func (f *Finding) weight() findings.Status {
	if f.ofVirtualTime() || f.AwaitsContainers() {
		return findings.Open
	}
	return f.Status()
}

// ExitCode returns the exit code of raftlab.
func (s *Summary) ExitCode() int {
	if s.Interrupted && s.Verdict != verdict.Fail {
		return verdict.ExitInterrupted
	}
	return verdict.ExitCode(s.Verdict)
}

// BrokenMax is the number of runs in a row without a verdict after which a hunt gives up.
const BrokenMax = 6
