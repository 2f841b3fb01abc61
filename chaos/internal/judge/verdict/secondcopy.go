package verdict

import (
	"fmt"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/wire/steps"
)

// checkSecondCopies follows the other checks of an application, because it may turn their failures into a suspicion.
func (j *judge) checkSecondCopies(a *application.Record) {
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
			j.add(name, func() Check { return checkStops(a, name, stops) })
		}
	}

	doubled, _ := a.Unpromised()
	for i, c := range j.result.Checks {
		if a.Excused() && a.Title(c.Name) != "" {
			why := "it failed with a second copy of " + doubled.Service + ", which may be meant to run alone"
			j.result.Checks[i] = Check{Name: c.Name, Class: c.Class, Verdict: Nothing, Looked: notChecked(why)}
		}
	}
}

// checkStops has the class Recovery, so a hunt repeats its failure in a fresh copy.
func checkStops(a *application.Record, name string, stops int) Check {
	check := Check{Verdict: Pass, Class: Recovery, Looked: humanize.Count(stops, "stop") + " during a request"}
	c, failed := a.FailedStop(name)
	if !failed {
		return check
	}

	first := c.Stops[0]
	how := "did not finish a request from " + first.Caller
	if first.Killed {
		how = "had to be killed after its stop signal, and " + how
	}
	check.Verdict = Fail
	check.Reason = humanize.Printable(fmt.Sprintf("in %d of %[1]d stops, %s %s, and no other replica took over: the load failed with %s",
		len(c.Stops), c.Replica, how, first.Dropped))
	return check
}
