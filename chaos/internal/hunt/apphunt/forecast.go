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

// This file estimates how long a hunt takes. Each entry has an estimated duration on the run's own clock, and the first run shows what
// that time costs. The first forecast assumes that nothing fails; later ones are scaled by the measured slowdown.

// costModel has what a hunt knows about the cost of one run.
type costModel struct {
	// On the run's own clock: the time until the first fault, and from the last heal until the application is removed.
	startup, teardown time.Duration
	virtual           bool    // runs are simulated in virtual time, so they cost CPU time but never wait
	coresPerRun       float64 // CPU seconds per second of the run's clock; zero if not measured

	firstRunEndedAt time.Time
	initialForecast time.Duration // made at that time, for all entries that the hunt intends to run
}

// defaultCosts applies until the first run has been measured.
var defaultCosts = costModel{startup: 20 * time.Second, teardown: 35 * time.Second}

// The first run has no faults. These numbers are fitted to the hunts in harness/gallery at b8737008.
const (
	faultCPUFactor     = 1.5 // in virtual time, a run with faults needs this many times the CPU of the first run
	faultExtraCores    = 0.2 // in containers, restarts, agents and requests add this many cores to a run
	contentionSlowdown = 0.5 // a run takes longer by this fraction if all cores are busy

	// burstCPU is the CPU time of the load bursts in virtual time. They are short on the clock, but start a process for each request.
	burstCPU = time.Minute
)

// costsFromFirstRun derives the cost model from the first run, which has no faults.
func (h *appHunt) costsFromFirstRun(firstRun *hunt.Outcome) costModel {
	const warmUp, removal = 15 * time.Second, 5 * time.Second

	costs := defaultCosts
	costs.firstRunEndedAt = time.Now()
	costs.virtual = h.Space.Virtual
	if baseline := h.list.Known.Baseline; baseline != nil {
		costs.teardown = h.list.Known.Bound + removal // Bound is the time limit for a recovery
		costs.startup = warmUp
		for _, usual := range baseline.Replicas {
			costs.startup = max(costs.startup, warmUp+usual.Start)
			for _, habit := range usual.Habits { // periodic activity; a run waits until it has seen each one
				costs.startup = max(costs.startup, warmUp+habit.Every)
			}
		}
		// A run also sends each request once before its first fault.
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

// parallelRunsThatFit returns how many runs the cores can sustain. It goes by the cost model, not by idle cores: several runs may wait
// in long faults, and then all recover together.
func (h *appHunt) parallelRunsThatFit() int {
	if h.Room == nil || h.costs.virtual || h.costs.coresPerRun == 0 {
		return h.Workers
	}
	fitting := int(float64(runtime.GOMAXPROCS(0)) / h.costs.coresPerRun)
	return min(h.Workers, max(parallelRunsMin, fitting))
}

// totalEstimate sums the estimated durations of the entries.
func totalEstimate(queue []ledger.QueuedEntry) (total time.Duration) {
	for _, queued := range queue {
		total += queued.EstimatedDuration
	}
	return total
}

// wallTime estimates the wall-clock time for a queue, with at most parallelRuns runs at a time.
func (c costModel) wallTime(queue []ledger.QueuedEntry, parallelRuns int) time.Duration {
	if len(queue) == 0 {
		return 0
	}
	overhead := c.startup + c.teardown
	cores := runtime.GOMAXPROCS(0)
	groups := len(ledger.RunGroups(queue))
	// Each run group needs a run of its own. More runs are useful only while each has at least as much work as overhead.
	usefulRuns := min(parallelRuns, max(groups, int(totalEstimate(queue)/overhead)))
	total := totalEstimate(queue) + time.Duration(max(groups, usefulRuns))*overhead

	if c.virtual { // only CPU time counts, and a run uses one core
		// A run is almost idle during a long fault.
		active := total - totalEstimate(ledger.InRunGroup(queue, applist.LongFaultGroup))*3/4
		cpu := time.Duration(c.coresPerRun * float64(active))
		if slices.Contains(ledger.RunGroups(queue), applist.BurstGroup) {
			cpu += burstCPU
		}
		return cpu / time.Duration(min(usefulRuns, cores))
	}

	// In real time, the runs share the work, slow each other down, and start one after the other.
	busy := c.coresPerRun * float64(usefulRuns) / float64(cores)
	slowdown := 1 + contentionSlowdown*min(busy, 2) // capped, because coresPerRun includes other programs, which don't multiply
	return time.Duration(slowdown*float64(total)/float64(usefulRuns)) + time.Duration(usefulRuns)*runStartGap
}

func ceilMinutes(d time.Duration) int { return int((d + time.Minute - 1) / time.Minute) }

// formatEstimate rounds a duration for the user: to 5 seconds below 2 minutes, and to minutes from there on.
func formatEstimate(d time.Duration) string {
	const step = 5 * time.Second
	if d < 2*time.Minute {
		return fmt.Sprintf("about %.0f s", max(step, d.Round(step)).Seconds())
	}
	return fmt.Sprintf("about %.0f min", d.Minutes())
}

// forecastText describes how long the list and its first pass will take.
func (c costModel) forecastText(huntLedger *ledger.Ledger, shard summary.Shard, parallelRuns int) string {
	all := huntLedger.Queue(ledger.ThroughList)
	listed := sets.Filter(all, func(queued ledger.QueuedEntry) bool { return queued.Phase != ledger.RedundantPhase })
	firstPass := sets.Filter(all, inFirstPass)

	text := fmt.Sprintf("the whole list has %s and needs %s", humanize.Count(len(listed), "entry"), formatEstimate(c.wallTime(all, parallelRuns)))
	if len(firstPass) > 0 {
		text += fmt.Sprintf("; the first pass has %d of them and needs %s", len(firstPass),
			formatEstimate(c.firstPassWallTime(huntLedger, parallelRuns)))
	}
	if shard.Count > 0 {
		return "in shard " + shard.String() + ", " + text
	}
	return text
}

// firstPassWallTime estimates the wall-clock time for the rest of the first pass.
func (c costModel) firstPassWallTime(huntLedger *ledger.Ledger, parallelRuns int) time.Duration {
	if c.virtual { // additional runs go to the other run groups: see groupForNextRun
		parallelRuns = 1
	}
	return c.wallTime(huntLedger.Queue(ledger.ThroughFirstPass), parallelRuns)
}

// forecastLines returns the lines that are printed after the first run.
func (h *appHunt) forecastLines() []string {
	lines := []string{h.costs.forecastText(&h.ledger, h.Shard, h.Workers)}
	if h.costs.firstPassWallTime(&h.ledger, h.Workers) > time.Until(h.Deadline) {
		lines = append(lines, "there is not enough time for the first pass, so this hunt is unlikely to pass; it needs "+h.flagToFinishFirstPass())
	}
	return lines
}

// flagToFinishFirstPass tells the user which flag would let a hunt finish the first pass, in case this hunt ends now.
func (h *appHunt) flagToFinishFirstPass() string {
	switch {
	case h.CountReached():
		return "a larger --count, or none"
	case h.isCPUBudgetSpent():
		return "a larger --cpu, or none"
	}
	remaining := h.costs.firstPassWallTime(&h.ledger, h.Workers)
	need := time.Since(h.Began) + max(remaining, h.scaleBySlowdown(remaining))
	// Add a third, so that the next hunt doesn't end at the same place because the estimate was a little low.
	return fmt.Sprintf("about --for %dm", ceilMinutes(need*4/3))
}

// slowdownSoFar returns the ratio of the elapsed time to the time that was forecast for the entries done so far.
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
	// Pretend that another quarter of the list ran exactly on time, so that the first few runs don't dominate the ratio.
	priorSeconds := h.costs.initialForecast.Seconds() / 4
	return (time.Since(h.costs.firstRunEndedAt).Seconds() + priorSeconds) / (expectedSeconds + priorSeconds)
}

// scaleBySlowdown corrects a forecast by the slowdown measured so far.
func (h *appHunt) scaleBySlowdown(forecast time.Duration) time.Duration {
	return time.Duration(float64(forecast) * h.slowdownSoFar())
}

// markDoneEntries updates doneEntries. An entry is done from its first recovery or result on, even if a later failure of its run sends
// it back to the queue, so the count never drops.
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

// progressLine returns the status line of the console.
func (h *appHunt) progressLine() string {
	h.markDoneEntries()
	remaining := h.scaleBySlowdown(h.costs.wallTime(h.unfinishedEntries(), h.Workers))
	// Such a hunt continues with random faults after the list, and no hunt outlasts its deadline.
	if h.Until == huntlist.UntilDeadline || remaining > time.Until(h.Deadline) {
		remaining = time.Until(h.Deadline)
	}

	findings := len(sets.Filter(h.Summary.Findings, (*summary.Finding).Confirmed))
	return fmt.Sprintf("%d of %s done, %s, %s running, %s left", len(h.doneEntries), humanize.Count(len(h.table.Listed()), "entry"),
		humanize.Count(findings, "finding"), humanize.Count(len(h.activeRuns), "copy"), formatEstimate(remaining))
}

// Forecast says how long a list would take in containers, before any run has shown the application's connections, request steps or
// speed.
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
