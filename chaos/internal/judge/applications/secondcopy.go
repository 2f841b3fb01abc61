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

// This file checks the fault `second-copy`, which runs two replicas of a service and stops one during a request.

// checkSecondCopies returns a check for each service that was stopped during a request from another one.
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

// checkStops has the class Recovery, so a hunt repeats its failure in a fresh copy.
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

// ForgiveSecondCopy turns failures into checks that are not covered, if a second copy that the project does not claim to support has
// caused them.
func ForgiveSecondCopy(a *application.Record, reports []check.Report) {
	doubled, _ := a.Unpromised()
	for i, c := range reports {
		if a.Excused() && a.Title(c.Name) != "" {
			why := "it failed with a second copy of " + doubled.Service + ", which may be meant to run alone"
			reports[i] = check.Report{Name: c.Name, Class: c.Class}.Uncovered(why)
		}
	}
}
