package apphunt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/generate/applist"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/apptable"
	"raftlab/chaos/internal/hunt/huntlist"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/declare"
	"raftlab/internal/sets"
)

// appHunt is the hunt of an application. It executes the ledger's plans as runs, and records their results in the ledger. The lock of
// hunt.State guards its fields.
type appHunt struct {
	*hunt.State
	list   *applist.List // the entries of all shards; list.Known is the record of the first run
	ledger ledger.Ledger
	table  *apptable.Table // the results by entry, as the summary shows them
	costs  costModel

	activeRuns          []*activeRun    // excluding the control run
	runEnded            chan struct{}   // has an element when a run has ended
	lastScaledAt        time.Time       // when a run last started, or an overload lowered the limit
	lastNotOverloadedAt time.Time       // also reset when an overload lowers the limit
	randomPlans         uint64          // how many have been drawn
	doneEntries         map[string]bool // those that the progress line has counted
	endSearch           context.CancelFunc
	control             controlRun

	failedRuns       map[*ledger.RunResult]*failedRun
	containerReplay  *summary.Ordinary // the result of replaying a fault-free failure from virtual time in containers
	loggedOnce       map[string]bool   // the lines that eventOnce has printed
	extendedWaitRank map[string][]int  // for each check, the lowest ledger.ExampleRank of an entry that had an extended wait

	observed             application.Record // the first run's record, updated when a later run sees a container work
	containersWithErrors []string           // the containers that had errors under load in a later run
	errorsUnderLoad      []string           // one description for each of these containers
}

// Run hunts for bugs in an application, and writes the summary. It returns an error if the search could not begin.
func Run(ctx context.Context, h hunt.Hunt) (summary.Summary, error) { return h.Conduct(ctx, runHunt) }

// runHunt executes the first run, which has no faults, derives the list from it, and searches.
func runHunt(ctx context.Context, state *hunt.State) error {
	passOnAdvice := func(report application.Report) application.Order {
		if report.Advice != "" {
			state.Event(report.Advice)
		}
		return application.Order{}
	}
	firstRun, err := state.RunFirst(ctx, state.Unseen.Load(), passOnAdvice) // its baseline must fit the load of the list
	if errors.Is(err, hunt.ErrNoFirstRun) {
		return endWithoutList(state, firstRun)
	} else if err != nil {
		return err
	}

	parallelismText, err := state.Fit(firstRun)
	if err != nil && firstRun.IsWrong() {
		return errors.Join(err, endWithoutList(state, firstRun))
	} else if err != nil {
		return err
	}
	_ = state.ReadCode(ctx, firstRun.Dir) // few applications have coverage, so its lack is no gap

	h, err := newAppHunt(state, firstRun)
	if err != nil {
		return err
	}
	state.Tell("at most " + parallelismText)
	h.search(ctx)
	return nil
}

// endWithoutList ends a hunt whose first run did not yield a list. The summary reports the list that was guessed before that run.
func endWithoutList(state *hunt.State, firstRun *hunt.Outcome) error {
	state.Space = &swarm.Space{List: state.Unseen}
	state.Summary.Describe(state.Space, verdict.Result{Summary: firstRun.Summary})
	_, err := newAppHunt(state, firstRun)
	return err
}

// newAppHunt sets up a hunt, and records the first run.
func newAppHunt(state *hunt.State, firstRun *hunt.Outcome) (*appHunt, error) {
	h := &appHunt{
		State: state, list: state.Space.List, table: newTable(state.Space.List, state.NewList()),
		runEnded: make(chan struct{}, 1), failedRuns: map[*ledger.RunResult]*failedRun{}, loggedOnce: map[string]bool{},
		extendedWaitRank: map[string][]int{}, doneEntries: map[string]bool{},
	}
	h.observed = h.list.Known
	h.observed.Containers = slices.Clone(h.observed.Containers)
	h.ledger.KnownFailures = h.table.AcceptedUnder
	h.ledger.EarlierResults = summary.ReadEarlier(state.Earlier, state.Summary.System)
	h.costs = h.costsFromFirstRun(firstRun)
	h.Workers = h.parallelRunsThatFit()
	h.control.changed = make(chan struct{})
	state.Summary.Table = h.table
	if state.Replay != nil {
		h.containerReplay = &summary.Ordinary{}
	}

	firstRun.Kept = true // its logs show what the baseline considers normal
	h.table.FirstRun = firstRun.Dir

	h.addShardEntries(h.list.Entries)
	h.costs.initialForecast = h.costs.wallTime(h.ledger.Queue(min(h.priorityLimit(), ledger.ThroughList)), h.Workers)
	if !firstRun.Interrupted && len(firstRun.Symptoms) == 0 {
		h.printIntroduction()
	}
	h.recordRun(&activeRun{plan: &ledger.Plan{Load: h.list.Load()}, controlIsOldEnough: true}, firstRun)
	return h, h.saveBaseline(h.list.Known.Baseline)
}

// addShardEntries adds the entries that belong to this shard to the ledger.
func (h *appHunt) addShardEntries(entries []ledger.Entry) {
	h.ledger.AddEntries(sets.Filter(entries, h.Shard.Has)...)
	// Adding zero makes the summary list a fault kind even if it is never injected.
	for _, kind := range h.list.Kinds() {
		h.Summary.Faults[string(kind)] = h.Summary.Faults[string(kind)].Plus(summary.Injections{})
	}
}

func (h *appHunt) printIntroduction() {
	known := &h.list.Known
	h.Event(fmt.Sprintf("services: %s; connections: %s", humanize.List(known.Services()), known.LinksText()))
	if listed := h.table.StepsText(); listed != "" {
		h.Tell(listed)
	}
	for _, container := range known.Containers {
		if container.UsualError.Count > 0 {
			h.Tell(container.UsualErrorText() + "; see its log in " + h.table.FirstRun)
		}
	}
	if len(h.ledger.EarlierResults) > 0 {
		h.Tell("resuming an earlier hunt, starting with the least recently tested entries")
	}
	h.Tell(h.forecastLines()...)
}

// eventOnce prints a line unless it has printed it before.
func (h *appHunt) eventOnce(line string) {
	if !h.loggedOnce[line] {
		h.loggedOnce[line] = true
		h.Event(line)
	}
}

// search starts runs until none is active and none is needed, and then completes the summary.
func (h *appHunt) search(huntCtx context.Context) {
	ctx, end := context.WithCancel(huntCtx)
	h.endSearch = end
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()

	for h.startRuns(ctx) {
		select {
		case <-h.runEnded:
		case <-ticker.C:
		}
	}
	end()
	h.control.goroutines.Wait()

	h.replayInContainers(huntCtx)
	h.updateSummary()
	h.removeUnreferencedRuns()
}

// canStopEarly reports whether the rest of the list would tell the user nothing more.
func (h *appHunt) canStopEarly() bool {
	// The hunt gives up after too many runs that could not be executed. With UntilFail, the user wants only one finding.
	return h.Summary.GaveUp || slices.ContainsFunc(h.ledger.Findings(), func(finding ledger.Finding) bool {
		example := finding.Failures[0]
		needsNoFault := len(example.Suspects) == 0 // every further run would fail too
		return example.State == ledger.Confirmed && (needsNoFault || h.UntilFail && h.hasBestExample(finding))
	})
}

// hasBestExample reports whether a finding already has the kind of entry that explains it best, or no such entry is left to run.
func (h *appHunt) hasBestExample(finding ledger.Finding) bool {
	isViolated := func(invariant application.Invariant) bool { return invariant.Name == finding.Failures[0].Check }
	// For a service that fails, a plain kill from the first pass is the simplest example.
	bestPhase := ledger.FirstPassPhase
	if application.IsWorkCheck(finding.Failures[0].Check) || slices.ContainsFunc(h.list.Known.Invariants, isViolated) {
		// For lost or duplicated work and for invariants, a kill fails only by luck. A fault at a request step names the cause.
		bestPhase = ledger.QuickWinPhase
	}

	hasUnfinishedEntry := false
	for entry, tally := range h.ledger.All {
		isAsGood := entry.Phase == bestPhase || bestPhase == ledger.QuickWinPhase && entry.TargetKind == ledger.RequestStepTarget
		if isAsGood && slices.Contains(finding.Entries(), entry.Name()) {
			return true
		}
		hasUnfinishedEntry = hasUnfinishedEntry || entry.Phase == bestPhase && !huntlist.IsDone(tally.Status())
	}
	return !hasUnfinishedEntry
}

// recordRun adds a finished run to the ledger and the summary, and saves the summary.
func (h *appHunt) recordRun(run *activeRun, outcome *hunt.Outcome) {
	result := h.runResult(run, outcome)
	h.ledger.RecordRun(result)
	h.recordFailures(result, outcome)
	h.countRun(result, outcome)

	if outcome.Application != nil {
		for _, suspicion := range h.recordObservations(run.plan, outcome) {
			h.Event("inconclusive: " + suspicion.String())
			outcome.Kept = true
		}

		// A connection that this run saw for the first time gets entries of its own.
		links, added := h.list.Learn(outcome.Application.Links)
		h.addShardEntries(added)
		for _, link := range links {
			h.Event("new connection added to the list: " + link.String())
		}
	}
	h.advanceDependencies()
	h.Release(outcome)

	h.updateSummary()
	h.Save()
	h.announceMilestones()
}

// advanceDependencies advances the entries at the dependencies of each service with an undeclared exit. A declaration accepts only
// the errors that the hunt has seen, and the first pass may cause neither a timeout nor an error reply. Without these entries, the next
// hunt would ask again.
func (h *appHunt) advanceDependencies() {
	for _, container := range h.list.Known.Containers {
		namesContainer := func(missing declare.Missing) bool { return slices.Contains(missing.Containers, container.Name) }
		entries := h.list.AtDependenciesOf(container.Service)
		if len(entries) > 0 && slices.ContainsFunc(h.Summary.Undeclared, namesContainer) {
			h.ledger.Advance(entries...)
			h.eventOnce(container.Service + " has an undeclared exit or crash; testing its dependencies next, to collect its other errors")
		}
	}
}

// countRun adds a run and its faults to the summary's counts. It also tracks runs that could not be executed, because the hunt gives
// up after several in a row.
func (h *appHunt) countRun(run *ledger.RunResult, outcome *hunt.Outcome) {
	h.Summary.DropChecked(outcome.Checks)
	h.AddSignals(outcome)
	if outcome.Examines { // a rerun, or the control run
		h.AddExamining(outcome)
	} else {
		h.AddRun(outcome)
	}

	entries := run.Entries()
	for i, result := range run.EntryResults {
		count := summary.Injections{Proven: 1}
		if result.Outcome == ledger.FaultUnverified {
			count = summary.Injections{Unproven: 1}
		} else if result.Outcome == ledger.Aborted {
			continue
		}
		for _, event := range entries[i].Events {
			kind := string(event.Fault.Kind)
			h.Summary.Faults[kind] = h.Summary.Faults[kind].Plus(count)
		}
	}

	wasNotAborted := func(result ledger.EntryResult) bool { return result.Outcome != ledger.Aborted }
	switch {
	case outcome.Interrupted: // says nothing about whether runs can be executed
	case outcome.Obstacle == record.WrongDescription: // the project's settings are wrong, and only the user can fix them
		h.End()
	case run.Complete || len(run.Failures) > 0 || slices.ContainsFunc(run.EntryResults, wasNotAborted):
		h.Broken = 0 // the run had a result, which ends the streak
	default:
		h.eventOnce("a copy is inconclusive: " + humanize.Shorten(cmp.Or(humanize.Error(outcome.Err), outcome.Reason), summary.LineMax))
		h.NoteBroken()
	}
}

// updateSummary rebuilds the summary's table and findings from the ledger.
func (h *appHunt) updateSummary() {
	table := h.table
	table.Links = h.list.Known.Links
	table.Alike = h.Tabulate(&table.List, &h.ledger, h.list.Entries)
	table.Needs = h.flagToFinishFirstPass()
	h.updateFindings()
}

// announceMilestones prints each confirmed finding, the end of the first pass and the end of the list, once each.
func (h *appHunt) announceMilestones() {
	for _, finding := range h.Summary.Findings {
		if finding.Standing == summary.Confirmed {
			h.eventOnce(fmt.Sprintf("finding %d is confirmed", finding.Number))
		}
	}

	isUnfinished := func(cell huntlist.Cell) bool { return cell.Listed && !huntlist.IsDone(cell.Status) }
	firstPass := sets.Filter(h.table.Cells, func(cell huntlist.Cell) bool { return cell.FirstPass })
	if len(firstPass) > 0 && !slices.ContainsFunc(firstPass, isUnfinished) {
		h.eventOnce("finished the first pass")
	}
	if !slices.ContainsFunc(h.table.Cells, isUnfinished) {
		h.eventOnce("finished the list")
	}
}
