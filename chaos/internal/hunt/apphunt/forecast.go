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
type costModel struct {
	startup, teardown time.Duration // on its clock: until the first fault, and from the last heal to its removal
	virtual           bool
	coresPerRun       float64 // that it keeps busy; zero if nothing has measured them

	firstRunEndedAt time.Time     // the end of the first run
	initialForecast time.Duration // the forecast at that time, for all that the hunt means to try
}

// guessed holds before the first run.
var defaultCosts = costModel{startup: 20 * time.Second, teardown: 35 * time.Second}

// The first run has no faults. These numbers are fitted to the hunts in harness/gallery at b8737008.
const (
	faultCPUFactor     = 1.5 // in virtual time, a second with recoveries and trials costs so many of the first run
	faultExtraCores    = 0.2 // in containers, restarts, agents and requests add so much to a copy
	contentionSlowdown = 0.5 // a copy needs so much more time if all cores are busy

	// burstCPU is the price of the crowds in virtual time. They take almost no time there, but start a program for each of their requests.
	burstCPU = time.Minute
)

func (h *appHunt) costsFromFirstRun(firstRun *hunt.Outcome) costModel {
	const warmUp, removal = 15 * time.Second, 5 * time.Second

	costs := defaultCosts
	costs.firstRunEndedAt = time.Now()
	costs.virtual = h.Space.Virtual
	if baseline := h.list.Known.Baseline; baseline != nil {
		costs.teardown = h.list.Known.Bound + removal
		costs.startup = warmUp
		for _, usual := range baseline.Replicas {
			costs.startup = max(costs.startup, warmUp+usual.Start)
			for _, habit := range usual.Habits { // a copy waits for the first use of each
				costs.startup = max(costs.startup, warmUp+habit.Every)
			}
		}
		for _, request := range baseline.Steps.Requests {
			costs.startup += request.Took
		}
	}

	if firstRun.Speed != nil && firstRun.Speed.Virtual > 0 {
		costs.coresPerRun = faultCPUFactor * firstRun.Speed.CPU.Seconds() / firstRun.Speed.Virtual.Seconds()
	} else if h.Busy != nil {
		costs.coresPerRun = h.Busy(time.Minute)*float64(runtime.GOMAXPROCS(0)) + faultExtraCores
	}
	return costs
}

// copiesAtOnce returns how many can work at once. Idle cores do not tell: several copies may wait in long faults, and then all recover together.
func (h *appHunt) parallelRunsThatFit() int {
	if h.Room == nil || h.costs.virtual || h.costs.coresPerRun == 0 {
		return h.Workers
	}
	fitting := int(float64(runtime.GOMAXPROCS(0)) / h.costs.coresPerRun)
	return min(h.Workers, max(parallelRunsMin, fitting))
}

func totalEstimate(queue []ledger.QueuedEntry) (total time.Duration) {
	for _, queued := range queue {
		total += queued.EstimatedDuration
	}
	return total
}

// duration returns the real time of some entries, with at most so many copies at a time. Either their waits or the cores decide it.
func (c costModel) wallTime(queue []ledger.QueuedEntry, parallelRuns int) time.Duration {
	if len(queue) == 0 {
		return 0
	}
	overhead := c.startup + c.teardown
	cores := runtime.GOMAXPROCS(0)
	groups := len(ledger.RunGroups(queue))
	usefulRuns := min(parallelRuns, max(groups, int(totalEstimate(queue)/overhead)))
	total := totalEstimate(queue) + time.Duration(max(groups, usefulRuns))*overhead

	if c.virtual {
		active := total - totalEstimate(ledger.InRunGroup(queue, applist.LongFaultGroup))*3/4 // a copy is almost idle during a long fault
		cpu := time.Duration(c.coresPerRun * float64(active))
		if slices.Contains(ledger.RunGroups(queue), applist.BurstGroup) {
			cpu += burstCPU
		}
		return cpu / time.Duration(min(usefulRuns, cores))
	}

	busy := c.coresPerRun * float64(usefulRuns) / float64(cores)
	slowdown := 1 + contentionSlowdown*min(busy, 2) // the work of other programs counts for each copy, and would multiply
	return time.Duration(slowdown*float64(total)/float64(usefulRuns)) + time.Duration(usefulRuns)*runStartGap
}

// minutes rounds up.
func ceilMinutes(d time.Duration) int { return int((d + time.Minute - 1) / time.Minute) }

func formatEstimate(d time.Duration) string {
	const step = 5 * time.Second
	if d < 2*time.Minute {
		return fmt.Sprintf("about %.0f s", max(step, d.Round(step)).Seconds())
	}
	return fmt.Sprintf("about %.0f min", d.Minutes())
}

func (c costModel) forecastText(huntLedger *ledger.Ledger, shard summary.Shard, parallelRuns int) string {
	all := huntLedger.Queue(ledger.ThroughList)
	listed := sets.Filter(all, func(queued ledger.QueuedEntry) bool { return queued.Phase != ledger.RedundantPhase })
	firstPass := sets.Filter(all, func(queued ledger.QueuedEntry) bool { return queued.Phase == ledger.FirstPassPhase })

	text := fmt.Sprintf("the whole list has %s and needs %s", humanize.Count(len(listed), "entry"), formatEstimate(c.wallTime(all, parallelRuns)))
	if len(firstPass) > 0 {
		text += fmt.Sprintf("; the first pass has %d of them and needs %s", len(firstPass), formatEstimate(c.firstPassWallTime(huntLedger, parallelRuns)))
	}
	if shard.Count > 0 {
		return "in shard " + shard.String() + ", " + text
	}
	return text
}

// firstPass returns the time for what is left of it.
func (c costModel) firstPassWallTime(huntLedger *ledger.Ledger, parallelRuns int) time.Duration {
	if c.virtual { // the other lanes get the further copies: see neediest
		parallelRuns = 1
	}
	return c.wallTime(huntLedger.Queue(ledger.ThroughFirstPass), parallelRuns)
}

// forecast returns the lines that follow the first run.
func (h *appHunt) forecastLines() []string {
	lines := []string{h.costs.forecastText(&h.ledger, h.Shard, h.Workers)}
	if h.costs.firstPassWallTime(&h.ledger, h.Workers) > time.Until(h.Deadline) {
		lines = append(lines, "there is not enough time for the first pass, so this hunt is unlikely to pass; it needs "+h.flagToFinishFirstPass())
	}
	return lines
}

// needs returns the flag with which a hunt would finish the first pass, in case this one ends now. Such a hunt must not end at the same
// place because the estimate is a little too low.
func (h *appHunt) flagToFinishFirstPass() string {
	switch {
	case h.CountReached():
		return "a larger --count, or none"
	case h.isCPUBudgetSpent():
		return "a larger --cpu, or none"
	}
	remaining := h.costs.firstPassWallTime(&h.ledger, h.Workers)
	need := time.Since(h.Began) + max(remaining, h.scaleBySlowdown(remaining))
	return fmt.Sprintf("about --for %dm", ceilMinutes(need*4/3))
}

// pace returns how much longer than forecast the entries have taken so far. The forecast counts like a quarter of the list that was on
// time, so that the first starts do not decide it.
func (h *appHunt) slowdownSoFar() float64 {
	var doneWork time.Duration
	for entry := range h.ledger.All {
		if h.doneEntries[entry.Name()] {
			doneWork += entry.EstimatedDuration
		}
	}
	allWork := doneWork + totalEstimate(h.unfinishedEntries())
	if h.costs.initialForecast == 0 || allWork == 0 {
		return 1
	}

	expectedSeconds := h.costs.initialForecast.Seconds() * doneWork.Seconds() / allWork.Seconds()
	priorSeconds := h.costs.initialForecast.Seconds() / 4
	return (time.Since(h.costs.firstRunEndedAt).Seconds() + priorSeconds) / (expectedSeconds + priorSeconds)
}

// paced corrects a forecast by the measured pace.
func (h *appHunt) scaleBySlowdown(forecast time.Duration) time.Duration {
	return time.Duration(float64(forecast) * h.slowdownSoFar())
}

// noteProgress counts an entry from its first recovery or result on, although a failure of its copy may call for another try.
func (h *appHunt) markDoneEntries() {
	recovered := map[string]bool{}
	for _, run := range h.activeRuns {
		for _, entry := range slices.Concat(run.plan.Batches[:run.recoveredBatches]...) {
			recovered[entry.Name()] = true
		}
	}

	for entry, tally := range h.ledger.All {
		if entry.Phase != ledger.RedundantPhase && (huntlist.IsDone(tally.Status()) || recovered[entry.Name()]) {
			h.doneEntries[entry.Name()] = true
		}
	}
}

// status returns the line of progress.
func (h *appHunt) progressLine() string {
	h.markDoneEntries()
	remaining := h.scaleBySlowdown(h.costs.wallTime(h.unfinishedEntries(), h.Workers))
	if h.Until == huntlist.UntilDeadline || remaining > time.Until(h.Deadline) {
		remaining = time.Until(h.Deadline)
	}

	findings := len(sets.Filter(h.Summary.Findings, (*summary.Finding).Confirmed))
	return fmt.Sprintf("%d of %s done, %s, %s running, %s left", len(h.doneEntries), humanize.Count(len(h.table.Listed()), "entry"),
		humanize.Count(findings, "finding"), humanize.Count(len(h.activeRuns), "copy"), formatEstimate(remaining))
}

// Forecast says how long a list would take in containers, before any run has shown its links, its steps or its speed.
func Forecast(list *applist.List, shard summary.Shard, parallelRuns int, timeLimit time.Duration) string {
	const firstRun = 2 * time.Minute

	var huntLedger ledger.Ledger
	huntLedger.AddEntries(sets.Filter(list.Entries, shard.Has)...)
	text := fmt.Sprintf("excluding builds, a first run of %s, connections and steps, %s", formatEstimate(firstRun),
		defaultCosts.forecastText(&huntLedger, shard, parallelRuns))
	if need := firstRun + defaultCosts.firstPassWallTime(&huntLedger, parallelRuns); need > timeLimit {
		text += fmt.Sprintf("; a PASS needs --for %dm or more", ceilMinutes(need))
	}
	return text
}
