package applications

import (
	"slices"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/judge/check"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/sets"
)

// Regression adjusts the reports of a run that replays a schedule saved by a hunt, so that it's checked as the hunt checked it. A known
// finding is tolerated only in its own check. The check that the schedule names, and the invariants, are inconclusive if they have no
// result. The reports are changed in place.
func Regression(a *application.Record, reports []check.Report) []check.Report {
	saved := a.Regression
	if saved.Check == "" {
		return reports
	}

	saved.Known = sets.Union(saved.Known, sets.Intersect(saved.KnownDamage, a.OnlyDamaged()))
	failed := a.FailedChecks()
	onlyKnown := len(failed) > 0 && len(sets.Except(failed, saved.Known)) == 0

	for n, c := range reports {
		isOwn := c.Name == saved.Check
		isKnown := slices.Contains(saved.Known, c.Name)
		lacksFinalResult := slices.ContainsFunc(a.Invariants, func(i application.Invariant) bool { return i.Name == c.Name && !i.Final })
		// Of a service without a sign of work, the hunt too has seen only that it runs and logs no errors.
		isUnobserved := slices.ContainsFunc(a.NotObserved(), func(s string) bool { return application.Trouble{Service: s}.Check() == c.Name })

		switch {
		case isKnown && lacksFinalResult && !slices.Contains(a.Regression.Known, c.Name): // only its damage is known
			c = check.Report{Name: c.Name, Class: c.Class, Verdict: verdict.Unknown, Reason: "it hit a known finding, and its final evaluation gave no result"}
		case isKnown && slices.Contains(failed, c.Name):
			c = check.Report{Name: c.Name, Class: c.Class, Verdict: verdict.Nothing, Looked: "a known finding: " + c.Reason}
		case onlyKnown && a.IsShadowed(c.Name):
			c = check.Report{Name: c.Name, Class: c.Class}.Uncovered("it depends on something that a known finding broke")
			isUnobserved = false
		}

		needsResult := isOwn && !isUnobserved || onlyKnown && lacksFinalResult && !isKnown
		if needsResult && c.Verdict == verdict.Nothing {
			c = c.Inconclusive(c.WhyUnchecked())
		}
		reports[n] = c
	}

	if !slices.ContainsFunc(reports, func(c check.Report) bool { return c.Name == saved.Check }) {
		const reason = "the schedule names this check, but the run has no such check; if it was renamed, update the schedule's check line"
		reports = append(reports, check.Report{Name: saved.Check}.Inconclusive(reason))
	}
	return reports
}
