package applications

import (
	"fmt"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/check"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/wire/steps"
)

// This file checks graceful shutdown under the fault `second-copy`, which starts a second replica of a service, and stops one of the two
// while it handles a request. The request must still succeed.

// checkSecondCopies returns a report for each service that was stopped while it handled a request from another service. A stop doesn't
// count if the load called the replica directly, or if it dropped a request and the lab couldn't confirm that the stop was the cause.
func checkSecondCopies(a *application.Record) (reports []check.Report) {
	for _, service := range a.Services() {
		stops := 0
		for _, c := range a.SecondCopies {
			for _, stop := range c.Stops {
				isBehindService := stop.Caller != "" && stop.Caller != steps.Load
				isDecided := stop.Dropped == "" || c.Drops
				if c.Service == service && isBehindService && isDecided {
					stops++
				}
			}
		}

		if name := application.StopCheck(service); stops > 0 {
			reports = append(reports, named(name, checkStops(a, name, stops)))
		}
	}
	return reports
}

// checkStops fails if stopping a replica dropped its request. The report has the class Recovery, so a hunt confirms a failure in a fresh
// instance of the project.
func checkStops(a *application.Record, name string, stops int) check.Report {
	report := check.Report{Kind: checklist.Certain, Verdict: verdict.Pass, Class: verdict.Recovery, Looked: humanize.Count(stops, "stop") + " during a request"}
	c, failed := a.FailedStop(name)
	if !failed {
		return report
	}

	first := c.Stops[0]
	how := "did not finish a request from " + first.Caller
	if first.Killed {
		how = "had to be killed after its stop signal, and " + how
	}
	report.Verdict = verdict.Fail
	report.Reason = humanize.Printable(fmt.Sprintf("in %d of %[1]d stops, %s %s, and no other replica took over: the load failed with %s",
		len(c.Stops), c.Replica, how, first.Dropped))
	return report
}

// ForgiveSecondCopy marks the application's checks as not covered if one failed after the lab had started a second replica of a service
// that may be meant to run alone. It changes the reports in place.
func ForgiveSecondCopy(a *application.Record, reports []check.Report) {
	doubled, _ := a.Unpromised()
	for i, c := range reports {
		if a.Excused() && a.Title(c.Name) != "" {
			why := "it failed with a second copy of " + doubled.Service + ", which may be meant to run alone"
			reports[i] = check.Report{Name: c.Name, Class: c.Class}.Uncovered(why)
		}
	}
}
