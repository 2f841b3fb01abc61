package apphunt

import (
	"fmt"
	"runtime"
	"slices"
	"time"

	"raftlab/chaos/internal/generate/applist"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/huntlist"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/internal/sets"
)

// This file says how long the list of an application takes. Each entry has an estimate on the clock of a copy, and the first run shows
// what that time costs. The first forecast assumes that nothing fails; later ones follow the measured pace.

// costs is what a hunt knows about the price of a copy.
type costs struct {
	start, end time.Duration // on its clock: until the first fault, and from the last heal to its removal
	virtual    bool
	cores      float64 // that it keeps busy; zero if nothing has measured them

	from  time.Time     // the end of the first run
	whole time.Duration // the forecast at that time, for all that the hunt means to try
}

// guessed holds before the first run.
var guessed = costs{start: 20 * time.Second, end: 35 * time.Second}

// The first run has no faults. These numbers are fitted to the hunts in harness/gallery at b8737008.
const (
	density    = 1.5 // in virtual time, a second with recoveries and trials costs so many of the first run
	faultCores = 0.2 // in containers, restarts, agents and requests add so much to a copy
	crowding   = 0.5 // a copy needs so much more time if all cores are busy

	// burstCPU is the price of the crowds in virtual time. They take almost no time there, but start a program for each of their requests.
	burstCPU = time.Minute
)

func (l *listing) firstCosts(first *hunt.Outcome) costs {
	const warmUp, removal = 15 * time.Second, 5 * time.Second

	c := guessed
	c.from = time.Now()
	c.virtual = l.Space.Virtual
	if baseline := l.list.Known.Baseline; baseline != nil {
		c.end = l.list.Known.Bound + removal
		c.start = warmUp
		for _, usual := range baseline.Replicas {
			c.start = max(c.start, warmUp+usual.Start)
			for _, habit := range usual.Habits { // a copy waits for the first use of each
				c.start = max(c.start, warmUp+habit.Every)
			}
		}
		for _, request := range baseline.Steps.Requests {
			c.start += request.Took
		}
	}

	if first.Speed != nil && first.Speed.Virtual > 0 {
		c.cores = density * first.Speed.CPU.Seconds() / first.Speed.Virtual.Seconds()
	} else if l.Busy != nil {
		c.cores = l.Busy(time.Minute)*float64(runtime.GOMAXPROCS(0)) + faultCores
	}
	return c
}

// copiesAtOnce returns how many can work at once. Idle cores do not tell: several copies may wait in long faults, and then all recover together.
func (l *listing) copiesAtOnce() int {
	if l.Room == nil || l.costs.virtual || l.costs.cores == 0 {
		return l.Workers
	}
	fitting := int(float64(runtime.GOMAXPROCS(0)) / l.costs.cores)
	return min(l.Workers, max(copiesMin, fitting))
}

func planned(queue []ledger.Waiting) (total time.Duration) {
	for _, w := range queue {
		total += w.Takes
	}
	return total
}

// duration returns the real time of some entries, with at most so many copies at a time. Either their waits or the cores decide it.
func (c costs) duration(queue []ledger.Waiting, copies int) time.Duration {
	if len(queue) == 0 {
		return 0
	}
	overhead := c.start + c.end
	cores := runtime.GOMAXPROCS(0)
	lanes := len(ledger.Lanes(queue))
	useful := min(copies, max(lanes, int(planned(queue)/overhead)))
	total := planned(queue) + time.Duration(max(lanes, useful))*overhead

	if c.virtual {
		active := total - planned(ledger.InLane(queue, applist.LongLane))*3/4 // a copy is almost idle during a long fault
		cpu := time.Duration(c.cores * float64(active))
		if slices.Contains(ledger.Lanes(queue), applist.BurstLane) {
			cpu += burstCPU
		}
		return cpu / time.Duration(min(useful, cores))
	}

	busy := c.cores * float64(useful) / float64(cores)
	slowness := 1 + crowding*min(busy, 2) // the work of other programs counts for each copy, and would multiply
	return time.Duration(slowness*float64(total)/float64(useful)) + time.Duration(useful)*copyGap
}

// minutes rounds up.
func minutes(d time.Duration) int { return int((d + time.Minute - 1) / time.Minute) }

func roughly(d time.Duration) string {
	const step = 5 * time.Second
	if d < 2*time.Minute {
		return fmt.Sprintf("about %.0f s", max(step, d.Round(step)).Seconds())
	}
	return fmt.Sprintf("about %.0f min", d.Minutes())
}

func (c costs) forecast(l *ledger.Ledger, shard summary.Shard, copies int) string {
	all := l.Queue(ledger.ThroughList)
	listed := sets.Filter(all, func(w ledger.Waiting) bool { return w.Part != ledger.Alike })
	firstPass := sets.Filter(all, func(w ledger.Waiting) bool { return w.Part == ledger.FirstPass })

	text := fmt.Sprintf("the whole list has %s and needs %s", humanize.Count(len(listed), "entry"), roughly(c.duration(all, copies)))
	if len(firstPass) > 0 {
		text += fmt.Sprintf("; the first pass has %d of them and needs %s", len(firstPass), roughly(c.firstPass(l, copies)))
	}
	if shard.Count > 0 {
		return "in shard " + shard.String() + ", " + text
	}
	return text
}

// firstPass returns the time for what is left of it.
func (c costs) firstPass(l *ledger.Ledger, copies int) time.Duration {
	if c.virtual { // the other lanes get the further copies: see neediest
		copies = 1
	}
	return c.duration(l.Queue(ledger.ThroughFirstPass), copies)
}

// forecast returns the lines that follow the first run.
func (l *listing) forecast() []string {
	lines := []string{l.costs.forecast(&l.ledger, l.Shard, l.Workers)}
	if l.costs.firstPass(&l.ledger, l.Workers) > time.Until(l.Deadline) {
		lines = append(lines, "there is not enough time for the first pass, so this hunt is unlikely to pass; it needs "+l.needs())
	}
	return lines
}

// needs returns the flag with which a hunt would finish the first pass, in case this one ends now. Such a hunt must not end at the same
// place because the estimate is a little too low.
func (l *listing) needs() string {
	switch {
	case l.CountReached():
		return "a larger --count, or none"
	case l.cpuUsedUp():
		return "a larger --cpu, or none"
	}
	rest := l.costs.firstPass(&l.ledger, l.Workers)
	need := time.Since(l.Began) + max(rest, l.paced(rest))
	return fmt.Sprintf("about --for %dm", minutes(need*4/3))
}

// pace returns how much longer than forecast the entries have taken so far. The forecast counts like a quarter of the list that was on
// time, so that the first starts do not decide it.
func (l *listing) pace() float64 {
	var behind time.Duration
	for e := range l.ledger.All {
		if l.done[e.Name()] {
			behind += e.Takes
		}
	}
	all := behind + planned(l.left())
	if l.costs.whole == 0 || all == 0 {
		return 1
	}

	expected := l.costs.whole.Seconds() * behind.Seconds() / all.Seconds()
	trust := l.costs.whole.Seconds() / 4
	return (time.Since(l.costs.from).Seconds() + trust) / (expected + trust)
}

// paced corrects a forecast by the measured pace.
func (l *listing) paced(forecast time.Duration) time.Duration {
	return time.Duration(float64(forecast) * l.pace())
}

// noteProgress counts an entry from its first recovery or result on, although a failure of its copy may call for another try.
func (l *listing) noteProgress() {
	recovered := map[string]bool{}
	for _, c := range l.copies {
		for _, e := range slices.Concat(c.plan.Rounds[:c.recovered]...) {
			recovered[e.Name()] = true
		}
	}

	for e, tally := range l.ledger.All {
		if e.Part != ledger.Alike && (huntlist.IsDone(tally.Status()) || recovered[e.Name()]) {
			l.done[e.Name()] = true
		}
	}
}

// status returns the line of progress.
func (l *listing) status() string {
	l.noteProgress()
	rest := l.paced(l.costs.duration(l.left(), l.Workers))
	if l.Until == huntlist.UntilDeadline || rest > time.Until(l.Deadline) {
		rest = time.Until(l.Deadline)
	}

	findings := len(sets.Filter(l.Summary.Findings, (*summary.Finding).Confirmed))
	return fmt.Sprintf("%d of %s done, %s, %s running, %s left", len(l.done), humanize.Count(len(l.table.Listed()), "entry"),
		humanize.Count(findings, "finding"), humanize.Count(len(l.copies), "copy"), roughly(rest))
}

// Forecast says how long a list would take in containers, before any run has shown its links, its steps or its speed.
func Forecast(list *applist.List, shard summary.Shard, copies int, lasts time.Duration) string {
	const firstRun = 2 * time.Minute

	var l ledger.Ledger
	l.List(sets.Filter(list.Entries, shard.Has)...)
	text := fmt.Sprintf("excluding builds, a first run of %s, connections and steps, %s", roughly(firstRun),
		guessed.forecast(&l, shard, copies))
	if need := firstRun + guessed.firstPass(&l, copies); need > lasts {
		text += fmt.Sprintf("; a PASS needs --for %dm or more", minutes(need))
	}
	return text
}
