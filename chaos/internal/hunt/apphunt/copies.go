package apphunt

import (
	"context"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/huntlist"
	"raftlab/internal/sets"
)

// This file decides when a copy of an application starts, and answers it when it asks for more.

// copyRun is a copy in progress. The lock guards its fields.
type copyRun struct {
	plan       *ledger.Plan
	began      time.Time
	recovered  int           // number of its rounds
	cpu        time.Duration // so far
	controlled bool          // it has failed, and the control has become as old
}

const (
	// copyGap is the time between two starts in real time. A start needs much more CPU time than a run.
	copyGap = 4 * time.Second
	// copiesMin copies run even on a busy machine.
	copiesMin = 2
	// A hunt allows a further copy if all together would then need less than this share of the cores. Other programs may have made the
	// first one seem larger.
	grownShare = 0.85
)

// startCopies reports whether any copy runs afterwards.
func (l *listing) startCopies(ctx context.Context) bool {
	l.Lock()
	defer l.Unlock()

	if l.isDecided() {
		l.endSearch()
	}
	if l.staysOverloaded() {
		l.shed()
		l.lastCalm = time.Now()
	}
	if len(l.copies) == l.Workers && l.bearsOneMore() {
		l.Workers = min(l.Workers+1, l.Parallel)
	}

	for ctx.Err() == nil && len(l.copies) < l.Workers {
		plan := l.nextPlan(ctx)
		if plan == nil {
			break
		}

		c := &copyRun{plan: plan, began: time.Now()}
		l.copies = append(l.copies, c)
		l.lastChange = time.Now()
		go l.runCopy(ctx, c)
	}

	if len(l.copies) > 0 {
		l.startControl(ctx)
	}
	l.SetStatus(l.status())
	return len(l.copies) > 0
}

// bearsOneMore judges by the last minute, if the same copies have run in all of it.
func (l *listing) bearsOneMore() bool {
	if l.Room == nil || l.Broken > 0 || time.Since(l.lastChange) <= time.Minute {
		return false
	}

	running := l.Workers
	if l.control.lives {
		running++
	}
	shareOfOne := l.Busy(time.Minute) / float64(running)
	return shareOfOne*float64(running+1) < grownShare
}

// nextPlan returns nil if no further copy should start now.
func (l *listing) nextPlan(ctx context.Context) *ledger.Plan {
	if !l.neglectsFirstPass() {
		plan := l.ledger.Probe(false)
		if plan != nil {
			return plan
		}
	}
	if l.cpuUsedUp() || !l.hasRoom() {
		return nil
	}

	queue := l.queue(ctx, l.costs.start)
	if l.firstPassNeedsMachine() {
		queue = sets.Filter(queue, func(w ledger.Waiting) bool { return w.Urgency <= ledger.ThroughFirstPass })
		if len(queue) == 0 {
			return nil
		}
	}
	if l.CountReached() { // a known finding does not use up --count
		queue = sets.Filter(ledger.InLane(queue, ledger.KnownLane), func(w ledger.Waiting) bool { return w.Part == ledger.FirstPass })
	} else if len(queue) == 0 || queue[0].Urgency >= ledger.ThroughList {
		if plan := l.ledger.Probe(true); plan != nil {
			return plan
		}
	}

	lane := l.neediest(queue)
	if lane == "" {
		return l.draw(ctx)
	}
	if lane != ledger.KnownLane || l.Drawn == 0 { // the first pass counts as one run even if all of it is known
		l.Drawn++
	}
	return l.ledger.Begin(ledger.InLane(queue, lane))
}

// neglectsFirstPass reports whether the first pass could go on, but all copies do something else. A further probe must then wait.
func (l *listing) neglectsFirstPass() bool {
	waiting := sets.Filter(l.ledger.Queue(ledger.ThroughFirstPass), func(w ledger.Waiting) bool { return w.Part == ledger.FirstPass })
	isServed := func(w ledger.Waiting) bool { return l.ledger.Copies(w.Lane) > 0 }
	mayGoOn := len(waiting) > 0 && !l.cpuUsedUp() && !l.CountReached()
	return mayGoOn && len(l.copies) > 0 && !slices.ContainsFunc(waiting, isServed)
}

// firstPassNeedsMachine reports whether a copy with other entries would slow down the first pass. In virtual time, each copy has a core.
func (l *listing) firstPassNeedsMachine() bool {
	inFirstPass := func(w ledger.Waiting) bool { return w.Part == ledger.FirstPass }
	return !l.Space.Virtual && slices.ContainsFunc(l.left(), inFirstPass)
}

// left returns the entries that wait, and those whose recovery a copy has not reported yet.
func (l *listing) left() []ledger.Waiting {
	left := l.ledger.Queue(l.through())
	for _, c := range l.copies {
		for _, e := range slices.Concat(c.plan.Rounds[c.recovered:]...) {
			left = append(left, ledger.Waiting{Entry: e})
		}
	}
	return left
}

func (l *listing) hasRoom() bool {
	switch {
	case l.Space.Virtual || len(l.copies) == 0:
		return true
	case time.Since(l.lastChange) < copyGap:
		return false
	}

	// A copy may be idle during its start, and shows only afterwards what it needs.
	starting := sets.Filter(l.copies, func(c *copyRun) bool { return time.Since(c.began) < l.costs.start })
	if l.Room == nil || len(l.copies) < copiesMin {
		return true
	}
	busy := max(l.Busy(2*copyGap), l.Busy(l.costs.start)) // all copies may wait at the same moment
	return len(starting) < max(copiesMin, l.Parallel/copiesPerCoreMax) && busy < usableShare
}

func (l *listing) cpuUsedUp() bool {
	used := l.Summary.CPU.Spent()
	for _, c := range l.copies {
		used += c.cpu
	}
	return l.CPU > 0 && used >= l.CPU
}

// through says how far the hunt goes now. What follows the list must not take a copy from it, or delay its last watch.
func (l *listing) through() ledger.Urgency {
	isOpen := func(c huntlist.Cell) bool { return c.Listed && c.Status == ledger.Untried }
	switch {
	case l.Until == huntlist.UntilFirstPass:
		return ledger.ThroughFirstPass
	case l.Until == huntlist.UntilList || slices.ContainsFunc(l.table.Cells, isOpen):
		return ledger.ThroughList
	}
	return ledger.ThroughAll
}

// queue returns the entries that wait, and that would have a result in time in a copy that is ready after a delay. The first pass is worth
// a try until the end.
func (l *listing) queue(ctx context.Context, delay time.Duration) []ledger.Waiting {
	return sets.Filter(l.ledger.Queue(l.through()), func(w ledger.Waiting) bool {
		return w.Part == ledger.FirstPass || l.Space.Virtual || delay+w.Takes+l.costs.end < hunt.TimeLeft(ctx)
	})
}

// neediest returns the lane that gains most from a further copy. It is empty if that copy would cost more time than it saves.
func (l *listing) neediest(queue []ledger.Waiting) (neediest string) {
	most := l.costs.start + l.costs.end
	for _, lane := range ledger.Lanes(queue) {
		copies := l.ledger.Copies(lane)
		if copies == 0 {
			return lane
		}

		each := planned(ledger.InLane(queue, lane)) / time.Duration(copies)
		if lane == ledger.FirstLane && each > 3*l.costs.start && !l.Space.Virtual { // a verdict waits for it
			return lane
		}
		if each > most {
			most = each
			neediest = lane
		}
	}
	return neediest
}

// draw returns random faults if all entries have had their turn. It takes only those from which the application has recovered.
func (l *listing) draw(ctx context.Context) *ledger.Plan {
	isLate := !l.Space.Virtual && hunt.TimeLeft(ctx) < 2*(l.costs.start+l.costs.end)
	if l.through() != ledger.ThroughAll || len(l.ledger.Queue(ledger.ThroughAll)) > 0 || isLate || l.CountReached() {
		return nil
	}

	recovered := sets.Filter(l.list.Entries, func(e ledger.Entry) bool {
		return l.Shard.Has(e) && slices.Contains([]ledger.Status{ledger.Passed, ledger.Undeclared}, l.ledger.Status(e.Name()))
	})
	if len(recovered) == 0 {
		return nil
	}
	l.Drawn++
	l.draws++
	plan := l.list.Draw(l.Seed+l.Shard.FirstSeed()+l.draws, recovered)
	l.ledger.List(plan.Entries()...)
	return plan
}

func (l *listing) runCopy(ctx context.Context, c *copyRun) {
	guide := func(r application.Report) application.Order {
		switch {
		case r.Advice != "": // the first run has given it
			return application.Order{}
		case len(r.Overdue) > 0:
			return l.orderOvertime(ctx, c, r.Overdue)
		case len(r.Failed) > 0:
			return l.orderAfterFailure(ctx, c, r)
		}
		return l.nextOrder(ctx, c, r)
	}
	o := l.Run(ctx, hunt.Outcome{Run: c.plan.Schedule(l.Seed), Examines: c.plan.IsProbe(), Guide: guide})

	l.Lock()
	defer l.Unlock()
	l.copies = sets.Without(l.copies, c)
	l.add(c, o)
	if o.Busy {
		l.shed()
	}

	select {
	case l.changed <- struct{}{}:
	default:
	}
}

func (l *listing) nextOrder(ctx context.Context, c *copyRun, r application.Report) application.Order {
	l.Lock()
	defer l.Unlock()
	c.recovered = len(c.plan.Rounds)
	c.cpu = r.CPU

	goingOn := sets.Filter(l.copies, func(other *copyRun) bool { return other.plan.Lane != "" })

	var queue []ledger.Waiting
	if ctx.Err() == nil && !l.cpuUsedUp() && len(goingOn) <= l.Workers && !l.hasNews(c, r) {
		queue = l.queue(ctx, 0)
	}
	if !l.ledger.Extend(c.plan, queue) {
		return application.Order{}
	}
	return application.Order{Schedule: c.plan.Schedule(l.Seed).String()}
}

// hasNews reports whether the last round of a copy has done the first damage of its kind. The copy then ends, because the ledger learns of
// a failure only at that time, and a short hunt must still confirm it.
func (l *listing) hasNews(c *copyRun, r application.Report) bool {
	return slices.ContainsFunc(r.Damaged, func(check string) bool {
		isAccepted := func(e ledger.Entry) bool {
			return l.ledger.Accepts(ledger.Failure{Check: check, Hit: true, Blamed: []string{e.Name()}})
		}
		lastRound := c.plan.Rounds[len(c.plan.Rounds)-1]
		return !l.ledger.HasSeen(ledger.Failure{Check: check, Hit: true}) && !slices.ContainsFunc(lastRound, isAccepted)
	})
}

// overloadMax outlasts the start of a copy, or a burst. To end a copy for such a peak would only add the start of its successor.
const overloadMax = 90 * time.Second

func (l *listing) staysOverloaded() bool {
	const fullShare = 0.9 // the load also counts threads that wait for a disk
	hasIdleCores := l.Busy != nil && l.Busy(time.Minute) < fullShare
	if l.Space.Virtual || l.lastCalm.IsZero() || hasIdleCores || !l.Overloaded() {
		l.lastCalm = time.Now()
	}
	return time.Since(l.lastCalm) > overloadMax
}

// shed lowers the number of copies on an overloaded machine.
func (l *listing) shed() {
	fewer := min(l.Workers, len(l.copies)) - 1
	if fewer >= copiesMin {
		l.Workers = fewer
		l.lastChange = time.Now()
		l.eventOnce("the machine is overloaded, so fewer copies will run until its load drops")
	}
}

// orderAfterFailure waits for the control if the copy can make a finding. The failure of an older copy is first tried in a fresh one.
func (l *listing) orderAfterFailure(ctx context.Context, c *copyRun, r application.Report) application.Order {
	l.Lock()
	defer l.Unlock()

	entries := ledger.Names(c.plan.Entries())
	isNew := func(check string) bool {
		return !l.ledger.Accepts(ledger.Failure{Check: check, Hit: slices.Contains(r.Damaged, check), Blamed: entries})
	}
	switch {
	case len(entries) == 0:
		c.controlled = true
	case (c.plan.IsAlone() || c.plan.IsProbe()) && slices.ContainsFunc(r.Failed, isNew):
		c.controlled = l.awaitControl(ctx, r.Age)
	}
	return application.Order{Baseline: l.control.baseline}
}
