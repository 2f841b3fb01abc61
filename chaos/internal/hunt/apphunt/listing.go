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
type listing struct {
	*hunt.State
	list   *applist.List
	ledger ledger.Ledger
	table  *apptable.Table
	costs  costs

	copies     []*copyRun    // without the control
	changed    chan struct{} // has an element when a copy has ended
	lastChange time.Time     // of the number of copies, by a start or because of an overload
	lastCalm   time.Time     // when the machine last had no overload, or was relieved of a copy
	draws      uint64
	done       map[string]bool // the entries that the line of progress has counted
	endSearch  context.CancelFunc
	control    controlCopy

	failed   map[*ledger.Try]*failedRun
	ordinary *summary.Ordinary // of a failure without faults in virtual time
	told     map[string]bool   // the lines that the user gets only once
	timed    map[string][]int  // for each check, the ledger.Rarity of the most ordinary entry that has had an overtime

	record  application.Record // of the first run, but a container is observed once any run has seen it work
	doubted []string           // the containers that have had errors under load in a later run
	doubts  []string           // these errors
}

// Run goes through the list, and writes the summary. It returns an error if the search could not begin.
func Run(ctx context.Context, h hunt.Hunt) (summary.Summary, error) { return h.Conduct(ctx, conduct) }

func conduct(ctx context.Context, s *hunt.State) error {
	passOnAdvice := func(r application.Report) application.Order {
		if r.Advice != "" {
			s.Event(r.Advice)
		}
		return application.Order{}
	}
	first, err := s.RunFirst(ctx, s.Unseen.Load(), passOnAdvice) // its baseline must fit the load of the list
	if errors.Is(err, hunt.ErrNoFirstRun) {
		return endUnseen(s, first)
	} else if err != nil {
		return err
	}

	atATime, err := s.Fit(first)
	if err != nil && first.IsWrong() {
		return errors.Join(err, endUnseen(s, first))
	} else if err != nil {
		return err
	}
	_ = s.ReadCode(ctx, first.Dir) // few applications have coverage, so its lack is no gap

	l, err := newListing(s, first)
	if err != nil {
		return err
	}
	s.Tell("at most " + atATime)
	l.search(ctx)
	return nil
}

// endUnseen ends a hunt whose first run has given it no list.
func endUnseen(s *hunt.State, first *hunt.Outcome) error {
	s.Space = &swarm.Space{List: s.Unseen}
	s.Summary.Describe(s.Space, verdict.Result{Summary: first.Summary})
	_, err := newListing(s, first)
	return err
}

// newListing takes in the first run.
func newListing(s *hunt.State, first *hunt.Outcome) (*listing, error) {
	l := &listing{
		State: s, list: s.Space.List, table: newTable(s.Space.List, s.NewList()),
		changed: make(chan struct{}, 1), failed: map[*ledger.Try]*failedRun{}, told: map[string]bool{}, timed: map[string][]int{},
		done: map[string]bool{},
	}
	l.record = l.list.Known
	l.record.Containers = slices.Clone(l.record.Containers)
	l.ledger.Known = l.table.AcceptedUnder
	l.ledger.Earlier = summary.ReadEarlier(s.Earlier, s.Summary.System)
	l.costs = l.firstCosts(first)
	l.Workers = l.copiesAtOnce()
	l.control.changed = make(chan struct{})
	s.Summary.Table = l.table
	if s.Replay != nil {
		l.ordinary = &summary.Ordinary{}
	}

	first.Kept = true // its logs show what the baseline takes for usual
	l.table.FirstRun = first.Dir

	l.enlist(l.list.Entries)
	l.costs.whole = l.costs.duration(l.ledger.Queue(min(l.through(), ledger.ThroughList)), l.Workers)
	if !first.Interrupted && len(first.Symptoms) == 0 {
		l.introduce()
	}
	l.add(&copyRun{plan: &ledger.Plan{Load: l.list.Load()}, controlled: true}, first)
	return l, l.shareBaseline(l.list.Known.Baseline)
}

// enlist adds those entries that belong to this shard.
func (l *listing) enlist(entries []ledger.Entry) {
	l.ledger.List(sets.Filter(entries, l.Shard.Has)...)
	for _, kind := range l.list.Kinds() {
		l.Summary.Faults[string(kind)] = l.Summary.Faults[string(kind)].Plus(summary.Injections{})
	}
}

func (l *listing) introduce() {
	known := &l.list.Known
	l.Event(fmt.Sprintf("services: %s; connections: %s", humanize.List(known.Services()), known.LinksText()))
	if listed := l.table.StepsText(); listed != "" {
		l.Tell(listed)
	}
	for _, c := range known.Containers {
		if c.UsualError.Count > 0 {
			l.Tell(c.UsualErrorText() + "; see its log in " + l.table.FirstRun)
		}
	}
	if len(l.ledger.Earlier) > 0 {
		l.Tell("resuming an earlier hunt, starting with the least recently tested entries")
	}
	l.Tell(l.forecast()...)
}

func (l *listing) eventOnce(line string) {
	if !l.told[line] {
		l.told[line] = true
		l.Event(line)
	}
}

// search starts copies until none runs and none is wanted.
func (l *listing) search(whole context.Context) {
	ctx, end := context.WithCancel(whole)
	l.endSearch = end
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()

	for l.startCopies(ctx) {
		select {
		case <-l.changed:
		case <-ticker.C:
		}
	}
	end()
	l.control.running.Wait()

	l.tryInContainers(whole)
	l.update()
	l.releaseUnnamed()
}

// isDecided reports whether the rest of the list would tell the user nothing more.
func (l *listing) isDecided() bool {
	return l.Summary.GaveUp || slices.ContainsFunc(l.ledger.Findings(), func(f ledger.Finding) bool {
		example := f.Cases[0]
		needsNoFault := len(example.Blamed) == 0 // each further copy would fail too
		return example.Standing == ledger.Confirmed && (needsNoFault || l.UntilFail && l.hasBestEntry(f))
	})
}

// hasBestEntry reports whether the first pass and the steps before it can say no more about a finding. A kill may break an invariant by
// luck, and only a step then names the cause. A service that fails at a step may fail after any kill.
func (l *listing) hasBestEntry(f ledger.Finding) bool {
	isBroken := func(i application.Invariant) bool { return i.Name == f.Cases[0].Check }
	wanted := ledger.FirstPass
	if application.IsWorkCheck(f.Cases[0].Check) || slices.ContainsFunc(l.list.Known.Invariants, isBroken) {
		wanted = ledger.Opening
	}

	isOpen := false
	for e, tally := range l.ledger.All {
		isAsGood := e.Part == wanted || wanted == ledger.Opening && e.Place == ledger.AtStep
		if isAsGood && slices.Contains(f.Entries(), e.Name()) {
			return true
		}
		isOpen = isOpen || e.Part == wanted && !huntlist.IsDone(tally.Status())
	}
	return !isOpen
}

// add takes in a copy that has ended.
func (l *listing) add(c *copyRun, o *hunt.Outcome) {
	try := l.tryOf(c, o)
	l.ledger.Add(try)
	l.noteFailures(try, o)
	l.countRun(try, o)

	if o.Application != nil {
		for _, suspicion := range l.observe(c.plan, o) {
			l.Event("inconclusive: " + suspicion.String())
			o.Kept = true
		}

		links, added := l.list.Learn(o.Application.Links)
		l.enlist(added)
		for _, link := range links {
			l.Event("new connection added to the list: " + link.String())
		}
	}
	l.Release(o)

	l.update()
	l.Save()
	l.announce()
}

// countRun adds a run to the counts of the summary.
func (l *listing) countRun(try *ledger.Try, o *hunt.Outcome) {
	l.Summary.DropChecked(o.Checks)
	l.AddSignals(o)
	if o.Examines {
		l.AddExamining(o)
	} else {
		l.AddRun(o)
	}

	entries := try.Entries()
	for i, result := range try.Results {
		count := summary.Injections{Proven: 1}
		if result.Outcome == ledger.Missed {
			count = summary.Injections{Unproven: 1}
		} else if result.Outcome == ledger.Cut {
			continue
		}
		for _, e := range entries[i].Events {
			kind := string(e.Fault.Kind)
			l.Summary.Faults[kind] = l.Summary.Faults[kind].Plus(count)
		}
	}

	counts := func(r ledger.Result) bool { return r.Outcome != ledger.Cut }
	switch {
	case o.Interrupted:
	case o.Obstacle == record.WrongDescription: // only the user can settle it
		l.End()
	case try.Complete || len(try.Failures) > 0 || slices.ContainsFunc(try.Results, counts):
		l.Broken = 0
	default:
		l.eventOnce("a copy is inconclusive: " + humanize.Shorten(cmp.Or(humanize.Error(o.Err), o.Reason), summary.LineMax))
		l.NoteBroken()
	}
}

// update makes the table and the findings of the summary from the ledger.
func (l *listing) update() {
	t := l.table
	t.Links = l.list.Known.Links
	t.Alike = l.Tabulate(&t.List, &l.ledger, l.list.Entries)
	t.Needs = l.needs()
	l.updateFindings()
}

// announce tells the findings and the milestones that are new.
func (l *listing) announce() {
	for _, f := range l.Summary.Findings {
		if f.Standing == summary.Confirmed {
			l.eventOnce(fmt.Sprintf("finding %d is confirmed", f.Number))
		}
	}

	isOpen := func(c huntlist.Cell) bool { return c.Listed && !huntlist.IsDone(c.Status) }
	firstPass := sets.Filter(l.table.Cells, func(c huntlist.Cell) bool { return c.FirstPass })
	if len(firstPass) > 0 && !slices.ContainsFunc(firstPass, isOpen) {
		l.eventOnce("finished the first pass")
	}
	if !slices.ContainsFunc(l.table.Cells, isOpen) {
		l.eventOnce("finished the list")
	}
}
