package hunt

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/search/ledger"
	"raftlab/chaos/internal/search/swarm"
	"raftlab/internal/sets"
)

// Until says where the hunt of an application ends, if its time allows.
type Until string

const (
	UntilDeadline  Until = "" // after the list come the entries that are like those in it, and then random faults
	UntilFirstPass Until = "first-pass"
	UntilList      Until = "list"
)

// listing is the hunt of an application. It gives the plans of a ledger to copies, and the results of these to the ledger. state.mu guards
// its fields.
type listing struct {
	*state
	list   *swarm.List
	ledger ledger.Ledger
	table  *Table
	costs  costs

	copies     []*copyRun    // without the control
	changed    chan struct{} // has an element when a copy has ended
	lastChange time.Time     // of the number of copies, by a start or because of an overload
	lastCalm   time.Time     // when the machine last had no overload, or was relieved of a copy
	draws      uint64
	endSearch  context.CancelFunc
	control    controlCopy

	failed   map[*ledger.Try]*failedRun
	ordinary *Ordinary       // of a failure without faults in virtual time
	told     map[string]bool // the lines that the user gets only once
}

// newListing takes in the first run.
func newListing(s *state, first *outcome) (*listing, error) {
	l := &listing{
		state: s, list: s.space.List, table: newTable(s.space.List, s.Shard),
		changed: make(chan struct{}, 1), failed: map[*ledger.Try]*failedRun{}, told: map[string]bool{},
	}
	l.ledger.Known = l.acceptedUnder
	l.ledger.Earlier = readEarlier(s.Earlier, s.summary.System)
	l.costs = l.firstCosts(first)
	l.workers = l.copiesAtOnce()
	l.control.changed = make(chan struct{})
	l.table.Until = s.Until
	s.summary.Table = l.table
	if s.Replay != nil {
		l.ordinary = &Ordinary{}
	}

	l.enlist(l.list.Entries)
	if !first.Interrupted && len(first.failure) == 0 {
		l.introduce()
	}
	l.add(&copyRun{plan: &ledger.Plan{Load: l.list.Load()}, controlled: true}, first)
	return l, l.shareBaseline(l.list.Known.Baseline)
}

// enlist adds those entries that belong to this shard.
func (l *listing) enlist(entries []ledger.Entry) {
	l.ledger.List(sets.Filter(entries, l.Shard.Has)...)
	for _, kind := range l.list.Kinds() {
		l.summary.Faults[string(kind)] = l.summary.Faults[string(kind)].plus(Injections{})
	}
}

func (l *listing) introduce() {
	known := &l.list.Known
	l.event(fmt.Sprintf("an application of %s; connections: %s", humanize.List(known.Services()), known.LinksText()))
	if listed := l.table.stepsText(); listed != "" {
		l.tell(listed)
	}
	if len(l.ledger.Earlier) > 0 {
		l.tell("this hunt continues after an earlier one, with the entries that have waited longest")
	}
	l.tell(l.forecast()...)
}

// event prints a line with the time.
func (s *state) event(line string) {
	s.Say(fmt.Sprintf("%6s  %s", time.Since(s.began).Round(time.Second), humanize.Printable(line)))
}

func (l *listing) eventOnce(line string) {
	if !l.told[line] {
		l.told[line] = true
		l.event(line)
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
	return l.summary.GaveUp || slices.ContainsFunc(l.ledger.Findings(), func(f ledger.Finding) bool {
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
		isOpen = isOpen || e.Part == wanted && !isDone(tally.Status())
	}
	return !isOpen
}

func isDone(status ledger.Status) bool { return status != ledger.Untried && status != ledger.Suspected }

// add takes in a copy that has ended.
func (l *listing) add(c *copyRun, o *outcome) {
	try := tryOf(c, o)
	l.ledger.Add(try)
	l.noteFailures(try, o)
	l.countRun(try, o)

	if o.Application != nil {
		for _, suspicion := range l.table.add(c.plan, o) {
			l.event("suspicion: " + suspicion.String())
			o.kept = true
		}

		links, added := l.list.Learn(o.Application.Links)
		l.enlist(added)
		for _, link := range links {
			l.event("a further connection joins the list: " + link.String())
		}
	}
	l.release(o)

	l.update()
	l.save()
	l.announce()
}

// countRun adds a run to the counts of the summary.
func (l *listing) countRun(try *ledger.Try, o *outcome) {
	l.summary.dropChecked(o.Checks)
	maps.Copy(l.reached, readSignals(o.Result))
	if o.examines {
		l.summary.Examining++
	} else {
		l.summary.add(o)
	}

	entries := try.Entries()
	for i, result := range try.Results {
		count := Injections{Proven: 1}
		if result.Outcome == ledger.Missed {
			count = Injections{Unproven: 1}
		} else if result.Outcome == ledger.Cut {
			continue
		}
		for _, e := range entries[i].Events {
			kind := string(e.Fault.Kind)
			l.summary.Faults[kind] = l.summary.Faults[kind].plus(count)
		}
	}

	counts := func(r ledger.Result) bool { return r.Outcome != ledger.Cut }
	switch {
	case o.Interrupted:
	case try.Complete || len(try.Failures) > 0 || slices.ContainsFunc(try.Results, counts):
		l.broken = 0
	default:
		l.eventOnce("a copy has no result: " + humanize.Shorten(cmp.Or(humanize.Error(o.err), o.Reason), lineMax))
		l.noteBroken()
	}
}

// update makes the table and the findings of the summary from the ledger.
func (l *listing) update() {
	t := l.table
	t.Links = l.list.Known.Links
	t.Cells = nil
	t.Alike = 0
	t.Elsewhere = nil

	positions := map[string]int{}
	for i, e := range l.list.Entries {
		positions[e.Name()] = i + 1
		if e.Part != ledger.Alike && !l.Shard.Has(e) {
			t.Elsewhere = append(t.Elsewhere, cellOf(e, i+1, ledger.Tally{}))
		}
	}

	for e, tally := range l.ledger.All {
		c := cellOf(e, cmp.Or(positions[e.Name()], len(positions)+1), tally)
		past := l.ledger.Earlier[e.Name()]
		c.LastTried = l.began.UTC().Truncate(time.Second)
		c.FailedBefore = past.Failed && c.Status == ledger.Untried
		if c.Status == ledger.Untried && tally.Missed == 0 { // one that misses each time must not stay at the head of the queue
			c.LastTried = past.Tried
		}

		if !c.Listed && c.Status == ledger.Untried {
			t.Alike++
		}
		if c.Listed || !c.LastTried.IsZero() {
			t.Cells = append(t.Cells, c)
		}
	}

	t.Needs = l.needs()
	t.Known = nil
	for _, f := range l.Known {
		t.Known = append(t.Known, KnownFinding{Finding: f, Expired: f.Expired(l.began)})
	}
	l.updateFindings()
}

// announce tells the findings and the milestones that are new.
func (l *listing) announce() {
	for _, f := range l.summary.Findings {
		if f.Standing == confirmed {
			l.eventOnce(fmt.Sprintf("finding %d is confirmed", f.Number))
		}
	}

	isOpen := func(c Cell) bool { return c.Listed && !isDone(c.Status) }
	firstPass := sets.Filter(l.table.Cells, func(c Cell) bool { return c.FirstPass })
	if len(firstPass) > 0 && !slices.ContainsFunc(firstPass, isOpen) {
		l.eventOnce("the hunt has been through its first pass")
	}
	if !slices.ContainsFunc(l.table.Cells, isOpen) {
		l.eventOnce("the hunt has been through its whole list")
	}
}
