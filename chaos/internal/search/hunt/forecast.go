package hunt

import (
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/search/swarm"
)

// The times with which a hunt plans the list of an application, on the clock of a run. See costs for the real ones.
const (
	judgeTime = 10 * time.Second // after each group, for the recovery and the invariants
	copyTime  = time.Minute      // for the start, the last watch and the removal of a copy
	stepTime  = time.Minute      // for all faults at one step
	// Fewer entries are not worth a copy of their own, and with more, a run would keep its results for too long.
	shareMin = 45 * time.Second
	shareMax = 5 * time.Minute
)

// planned returns the time of entries in a copy that runs already.
func planned(entries []swarm.Entry) (total time.Duration) {
	for _, e := range entries {
		total += e.Length()
		if !e.AtStep || e.Alone {
			total += judgeTime
		}
	}
	return total
}

func firstPassOf(entries []swarm.Entry) []swarm.Entry {
	return slices.DeleteFunc(slices.Clone(entries), func(e swarm.Entry) bool { return !e.FirstPass })
}

// costs says how much real time and CPU time the runs need for their planned time.
type costs struct {
	planned, elapsed, used time.Duration
	measured               bool // otherwise they are a guess
}

// asPlanned is the guess for containers before a run with faults has ended.
var asPlanned = costs{planned: copyTime, elapsed: copyTime}

// firstCosts guesses from the run without faults. Its real time does not help, because it includes the builds. Its CPU time
// may include some too, which only makes the first runs of a hunt with --cpu short.
func firstCosts(calm *outcome) costs {
	if calm.Speed == nil || calm.Speed.Virtual <= 0 {
		return asPlanned
	}
	return costs{planned: calm.Speed.Virtual, elapsed: calm.Speed.CPU, used: max(calm.cpu, calm.Speed.CPU)}
}

// add measures a run.
func (c *costs) add(o *outcome) {
	if len(o.groups) == 0 || o.Interrupted {
		return
	}
	if !c.measured {
		*c = costs{measured: true}
	}

	c.planned += copyTime
	for _, group := range o.groups {
		events := slices.Clone(group.events)
		for i := range events {
			events[i].When.Time -= group.events[0].When.Time
		}
		c.planned += planned([]swarm.Entry{{Group: group.Group, Events: events}})
	}
	c.elapsed += o.elapsed
	c.used += o.cpu
}

func scaled(d, numerator, denominator time.Duration) time.Duration {
	return time.Duration(float64(d) * numerator.Seconds() / max(denominator, time.Millisecond).Seconds())
}

func (c costs) real(planned time.Duration) time.Duration {
	return scaled(planned, c.elapsed, c.planned)
}

// affordable returns the planned time of the entries in a run that uses this CPU time.
func (c costs) affordable(cpu time.Duration) time.Duration {
	const enough = time.Hour // keeps the result from overflowing
	return scaled(min(cpu, enough), c.planned, c.used) - copyTime
}

// cpu returns the CPU time of entries.
func (c costs) cpu(entries []swarm.Entry, copies int) time.Duration {
	return scaled(planned(entries)+time.Duration(copies)*copyTime, c.used, c.planned)
}

// duration returns the real time of entries in so many copies at a time.
func (c costs) duration(entries []swarm.Entry, copies int) time.Duration {
	if len(entries) == 0 {
		return 0
	}
	total := planned(entries)
	perCopy := max(total/time.Duration(copies), min(total, shareMin))

	runs := (perCopy + shareMax - 1) / shareMax
	if len(firstPassOf(entries)) == len(entries) {
		runs = 1
	} else {
		runs++
	}
	return c.real(perCopy + runs*copyTime)
}

// minutes rounds up.
func minutes(d time.Duration) int { return int((d + time.Minute - 1) / time.Minute) }

// forecast says how long the first pass and the whole list will take.
func (c costs) forecast(entries []swarm.Entry, copies int) string {
	size := humanize.Count(namesIn(entries), "entry")
	atSteps := slices.DeleteFunc(slices.Clone(entries), func(e swarm.Entry) bool { return !e.AtStep })
	if len(atSteps) > 0 {
		size += fmt.Sprintf(" (%d at steps)", namesIn(atSteps))
	}
	whole := fmt.Sprintf("the whole list has %s and needs about %d min, with %s at a time",
		size, minutes(c.duration(entries, copies)), humanize.Count(copies, "copy"))

	firstPass := firstPassOf(entries)
	if len(firstPass) == 0 {
		return whole
	}
	return fmt.Sprintf("the first pass has %s and needs about %d min; %s",
		humanize.Count(namesIn(firstPass), "entry"), minutes(c.duration(firstPass, copies)), whole)
}

// namesIn counts entries as the table does, in which those for the replicas of a service have one cell.
func namesIn(entries []swarm.Entry) int {
	names := map[string]bool{}
	for _, e := range entries {
		names[e.String()] = true
	}
	return len(names)
}

// Forecast says how long a list would take in containers, before any run has shown its links or its speed, and whether a hunt that `lasts`
// so long can pass.
func Forecast(list *swarm.List, shard Shard, copies int, lasts time.Duration) string {
	const firstRun = 2 * time.Minute
	entries := shard.Of(list.Entries)
	text := fmt.Sprintf("after a first run of about %d min and the builds, %s", minutes(firstRun), asPlanned.forecast(entries, copies))
	if shard.Count > 0 {
		text = "for the shard " + shard.String() + " alone: " + text
	}

	sharers := time.Duration(copies * max(1, shard.Count))
	perLink := planned(list.OfAnyLink()) / sharers
	if perLink > 0 {
		text += fmt.Sprintf("; each connection adds about %v", perLink.Round(time.Second))
	}
	if list.WantsSteps() {
		text += fmt.Sprintf("; each step adds about %v", (stepTime / sharers).Round(time.Second))
	}

	if need := firstRun + asPlanned.duration(firstPassOf(entries), copies); need > lasts {
		text += fmt.Sprintf("; a PASS needs --for %dm or more", minutes(need))
	}
	return text
}
