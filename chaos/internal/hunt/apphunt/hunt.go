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
	"raftlab/internal/sets"
)

// listing is the hunt of an application. It gives the plans of a ledger to copies, and the results of these to the ledger. The lock guards
// its fields.
type appHunt struct {
	*hunt.State
	list   *applist.List
	ledger ledger.Ledger
	table  *apptable.Table
	costs  costModel

	activeRuns          []*activeRun  // without the control
	runEnded            chan struct{} // has an element when a copy has ended
	lastScaledAt        time.Time     // of the number of copies, by a start or because of an overload
	lastNotOverloadedAt time.Time     // when the machine last had no overload, or was relieved of a copy
	randomPlans         uint64
	doneEntries         map[string]bool // the entries that the line of progress has counted
	endSearch           context.CancelFunc
	control             controlRun

	failedRuns       map[*ledger.RunResult]*failedRun
	containerReplay  *summary.Ordinary // of a failure without faults in virtual time
	loggedOnce       map[string]bool   // the lines that the user gets only once
	extendedWaitRank map[string][]int  // for each check, the ledger.Rarity of the most ordinary entry that has had an overtime

	observed             application.Record // of the first run, but a container is observed once any run has seen it work
	containersWithErrors []string           // the containers that have had errors under load in a later run
	errorsUnderLoad      []string           // these errors
}

// Run goes through the list, and writes the summary. It returns an error if the search could not begin.
func Run(ctx context.Context, h hunt.Hunt) (summary.Summary, error) { return h.Conduct(ctx, runHunt) }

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

// endUnseen ends a hunt whose first run has given it no list.
func endWithoutList(state *hunt.State, firstRun *hunt.Outcome) error {
	state.Space = &swarm.Space{List: state.Unseen}
	state.Summary.Describe(state.Space, verdict.Result{Summary: firstRun.Summary})
	_, err := newAppHunt(state, firstRun)
	return err
}

// newListing takes in the first run.
func newAppHunt(state *hunt.State, firstRun *hunt.Outcome) (*appHunt, error) {
	h := &appHunt{
		State: state, list: state.Space.List, table: newTable(state.Space.List, state.NewList()),
		runEnded: make(chan struct{}, 1), failedRuns: map[*ledger.RunResult]*failedRun{}, loggedOnce: map[string]bool{}, extendedWaitRank: map[string][]int{},
		doneEntries: map[string]bool{},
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

	firstRun.Kept = true // its logs show what the baseline takes for usual
	h.table.FirstRun = firstRun.Dir

	h.addShardEntries(h.list.Entries)
	h.costs.initialForecast = h.costs.wallTime(h.ledger.Queue(min(h.priorityLimit(), ledger.ThroughList)), h.Workers)
	if !firstRun.Interrupted && len(firstRun.Symptoms) == 0 {
		h.printIntroduction()
	}
	h.recordRun(&activeRun{plan: &ledger.Plan{Load: h.list.Load()}, controlIsOldEnough: true}, firstRun)
	return h, h.saveBaseline(h.list.Known.Baseline)
}

// enlist adds those entries that belong to this shard.
func (h *appHunt) addShardEntries(entries []ledger.Entry) {
	h.ledger.AddEntries(sets.Filter(entries, h.Shard.Has)...)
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

func (h *appHunt) eventOnce(line string) {
	if !h.loggedOnce[line] {
		h.loggedOnce[line] = true
		h.Event(line)
	}
}

// search starts copies until none runs and none is wanted.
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

// isDecided reports whether the rest of the list would tell the user nothing more.
func (h *appHunt) canStopEarly() bool {
	return h.Summary.GaveUp || slices.ContainsFunc(h.ledger.Findings(), func(finding ledger.Finding) bool {
		example := finding.Failures[0]
		needsNoFault := len(example.Suspects) == 0 // each further copy would fail too
		return example.State == ledger.Confirmed && (needsNoFault || h.UntilFail && h.hasBestExample(finding))
	})
}

// hasBestEntry reports whether the first pass and the steps before it can say no more about a finding. A kill may break an invariant by
// luck, and only a step then names the cause. A service that fails at a step may fail after any kill.
func (h *appHunt) hasBestExample(finding ledger.Finding) bool {
	isViolated := func(invariant application.Invariant) bool { return invariant.Name == finding.Failures[0].Check }
	bestPhase := ledger.FirstPassPhase
	if application.IsWorkCheck(finding.Failures[0].Check) || slices.ContainsFunc(h.list.Known.Invariants, isViolated) {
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

// add takes in a copy that has ended.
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

		links, added := h.list.Learn(outcome.Application.Links)
		h.addShardEntries(added)
		for _, link := range links {
			h.Event("new connection added to the list: " + link.String())
		}
	}
	h.Release(outcome)

	h.updateSummary()
	h.Save()
	h.announceMilestones()
}

// countRun adds a run to the counts of the summary.
func (h *appHunt) countRun(run *ledger.RunResult, outcome *hunt.Outcome) {
	h.Summary.DropChecked(outcome.Checks)
	h.AddSignals(outcome)
	if outcome.Examines {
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
	case outcome.Interrupted:
	case outcome.Obstacle == record.WrongDescription: // only the user can settle it
		h.End()
	case run.Complete || len(run.Failures) > 0 || slices.ContainsFunc(run.EntryResults, wasNotAborted):
		h.Broken = 0
	default:
		h.eventOnce("a copy is inconclusive: " + humanize.Shorten(cmp.Or(humanize.Error(outcome.Err), outcome.Reason), summary.LineMax))
		h.NoteBroken()
	}
}

// update makes the table and the findings of the summary from the ledger.
func (h *appHunt) updateSummary() {
	table := h.table
	table.Links = h.list.Known.Links
	table.Alike = h.Tabulate(&table.List, &h.ledger, h.list.Entries)
	table.Needs = h.flagToFinishFirstPass()
	h.updateFindings()
}

// announce tells the findings and the milestones that are new.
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
