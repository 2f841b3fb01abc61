package hunt

import (
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/search/swarm"
	"raftlab/chaos/schedule"
	"raftlab/chaos/verdict"
)

// listing is the source of an application. It goes through the entries of a swarm.List, and draws when none is left.
//
// The start of a copy costs more than most entries, so a run has many. It ends with its first failure, and a new copy goes on with the
// entries that it has not reached. An entry that a run has not judged gets a second try.
type listing struct {
	*state
	list  *swarm.List
	table *Table
	costs costs

	pending []queued            // the first pass comes first
	running map[string][]queued // by the text of the schedule
	fresh   uint64              // number of drawn runs
	// baseline is the time from the start of the hunt to the end of its first run.
	baseline time.Duration
	told     map[string]bool // the parts of the list whose end the user knows
}

// queued is an entry that has no result yet.
type queued struct {
	swarm.Entry
	retried    bool
	mayExplain bool // see cause.go
}

// copyGap is the time between the starts of the first copies. A start needs much more CPU time than a run, and the copies of the first pass
// should not wait for those of the rest.
const copyGap = 5 * time.Second

func newListing(s *state, calm *outcome) *listing {
	l := &listing{state: s, list: s.space.List, running: map[string][]queued{}, baseline: time.Since(s.began), told: map[string]bool{}}
	l.costs = firstCosts(calm)
	l.table = newTable(l.list, s.Shard)
	s.summary.Table = l.table
	if !s.space.Virtual {
		s.startGap = copyGap
	}

	l.enqueue(l.list.Entries)
	l.noteNeed()
	known := &l.list.Known
	calm.notes = []string{
		fmt.Sprintf("an application of %s; connections: %s", humanize.List(known.Services()), known.LinksText()),
	}
	if listed := l.table.stepsText(); listed != "" {
		calm.notes = append(calm.notes, listed)
	}
	calm.notes = append(calm.notes, l.costs.forecast(s.Shard.Of(l.list.Entries), s.workers))
	if calm.Interrupted { // it has shown nothing
		calm.notes = nil
	}
	return l
}

// enqueue adds those entries that belong to this shard.
func (l *listing) enqueue(entries []swarm.Entry) {
	for _, e := range l.Shard.Of(entries) {
		l.table.list(e)
		l.pending = append(l.pending, queued{Entry: e})
	}
	l.sortPending()

	for _, kind := range l.list.Kinds() {
		l.summary.Faults[string(kind)] = l.summary.Faults[string(kind)].plus(Injections{})
	}
}

// part returns the part of the list to which an entry belongs, from the most urgent one. A run has entries of only one part.
func (q queued) part() int {
	switch {
	case q.mayExplain:
		return 0
	case q.FirstPass:
		return 1
	}
	return 2
}

func (l *listing) sortPending() {
	slices.SortStableFunc(l.pending, func(a, b queued) int { return a.part() - b.part() })
}

func entriesOf(queue []queued) (entries []swarm.Entry) {
	for _, q := range queue {
		entries = append(entries, q.Entry)
	}
	return entries
}

// unfinished returns the entries that wait for a run, or are in one.
func (l *listing) unfinished() []swarm.Entry {
	open := entriesOf(l.pending)
	for _, queue := range l.running {
		open = append(open, entriesOf(queue)...)
	}
	return open
}

func (l *listing) next(left time.Duration) (swarm.Run, bool) {
	isLate := !l.space.Virtual && l.drawn > 0 && left < l.costs.real(copyTime)
	if isLate {
		l.giveUpCause()
	}
	firstPass := len(l.pending) > 0 && l.pending[0].FirstPass
	if isLate && !firstPass {
		return swarm.Run{}, false
	}

	if len(l.pending) == 0 {
		l.fresh++
		return l.list.Draw(l.Seed + l.Shard.firstSeed() + l.fresh), true
	}

	// A run of the first pass has no other entries, so that it ends soon. Only then does the hunt learn its results and its links.
	share := l.share(firstPass)
	head := l.pending[0]
	fits := func(q queued) bool { return q.part() == head.part() && q.ManyClients == head.ManyClients }
	taken := 1
	for taken < len(l.pending) && fits(l.pending[taken]) && planned(entriesOf(l.pending[:taken])) < share {
		taken++
	}

	run := l.list.Run(l.Seed, entriesOf(l.pending[:taken])...)
	l.running[run.Schedule.String()] = slices.Clone(l.pending[:taken])
	l.pending = l.pending[taken:]
	return run, true
}

// share returns the planned time of the entries in a new run. It divides the first pass, or the whole list, among the workers.
func (l *listing) share(firstPass bool) time.Duration {
	open := l.unfinished()
	if firstPass {
		open = firstPassOf(open)
	}

	copies := l.workers
	if l.Runs > 0 {
		copies = min(copies, l.Runs-l.drawn+len(l.running))
	}
	share := max(planned(open)/time.Duration(copies), shareMin)
	if !firstPass {
		share = min(share, shareMax)
	}
	if l.CPU > 0 { // no other limit ends a run that uses up --cpu
		share = min(share, l.costs.affordable((l.CPU-l.summary.CPU.spent())/time.Duration(copies)))
	}
	return share
}

// bound leaves a run the time for its last watch. An unfinished first pass is worth less than that, so its faults may begin until the end,
// and it yields to no repetition.
// A run needs no limit in virtual time, because each wait after a group has its own.
func (l *listing) bound(o *outcome, left time.Duration) {
	queue := l.running[o.run.String()]
	firstPass := len(queue) > 0 && queue[0].FirstPass
	if !l.space.Virtual && !firstPass {
		o.within = max(shortest, left-l.costs.real(copyTime))
		o.mayYield = o.searches()
	}
}

func (l *listing) add(o *outcome) (lines []string) {
	o.groups = groupsOf(o, l.list)
	lines = l.table.add(o)
	l.summary.dropChecked(o.Checks)

	if o.searches() {
		l.addCounts(o)
		l.costs.add(o)
		l.requeue(o)
	}

	if o.Application != nil {
		links, added := l.list.Learn(o.Application.Links)
		l.enqueue(added)
		for _, link := range links {
			l.table.Links = l.list.Known.Links
			lines = append(lines, "a further connection joins the list: "+link.String())
		}
		if o.searches() && o.Verdict == verdict.Fail {
			l.seekCause(o)
			o.trim()
		}
	}

	l.noteNeed()
	return append(lines, l.milestones()...)
}

// addCounts counts the faults of a run by their types.
func (l *listing) addCounts(o *outcome) {
	for _, group := range o.groups {
		var count Injections
		switch {
		case group.noEvidence:
			count.Unproven = 1
		case group.proven || len(group.blamed) > 0:
			count.Proven = 1
		}
		for _, f := range group.faults {
			kind := string(f.Fault.Kind)
			l.summary.Faults[kind] = l.summary.Faults[kind].plus(count)
		}
	}
}

// requeue puts back the entries of a run that have no result.
func (l *listing) requeue(o *outcome) {
	queue := l.running[o.run.String()]
	delete(l.running, o.run.String())

	// If the run could be executed, its first entry counts as tried even if it has not begun. Otherwise the list might never get on.
	tried := max(1, len(o.groups))
	if o.err != nil || o.Verdict == verdict.Environment {
		tried = len(o.groups)
	}

	var open []queued
	for i, q := range queue {
		q.mayExplain = false
		var group triedGroup
		if i < len(o.groups) {
			group = o.groups[i]
		}
		isBlamed := len(group.blamed) > 0 && len(o.failure) > 0
		sharedFailure := q.AtStep && !q.Alone && len(o.failure) > 0 && len(group.failed) == 0

		switch {
		case o.yielded(): // only its last watch could have shown a slow failure of a proven entry
			open = append(open, q)
		case group.proven:
		case i >= tried || (o.Interrupted && !isBlamed):
			open = append(open, q)
		case sharedFailure && (isBlamed || i > 0): // another trial of its batch may be the cause, and may have hidden a second one
			q.Alone = isBlamed
			open = append(open, q)
		case isBlamed:
		case !q.retried:
			open = append(open, queued{Entry: l.list.Again(q.Entry), retried: true})
		default:
			l.table.cell(q.Group).GivenUp = true
		}
	}

	// A second try comes after the entries that have had none.
	retries := slices.DeleteFunc(slices.Clone(open), func(q queued) bool { return !q.retried })
	untried := slices.DeleteFunc(open, func(q queued) bool { return q.retried })
	l.pending = slices.Concat(untried, l.pending, retries)
	l.sortPending()
}

// milestones returns a line when the last entry of the first pass, or of the list, has had its tries.
func (l *listing) milestones() (lines []string) {
	open := l.unfinished()
	tell := func(ended bool, line string) {
		if ended && !l.told[line] && l.drawn > 0 {
			lines = append(lines, line)
		}
		l.told[line] = ended
	}
	tell(len(firstPassOf(open)) == 0, "the hunt has been through its first pass")
	tell(len(open) == 0, "the hunt has been through its whole list, and now draws random faults")
	return lines
}

// noteNeed says in the table which flag a hunt would need to finish the first pass, in case this one ends now.
func (l *listing) noteNeed() {
	firstPass := firstPassOf(l.Shard.Of(l.list.Entries))
	// A hunt with more time must not end at the same place because the estimate is a little too low.
	generous := func(estimate, given time.Duration) time.Duration { return max(estimate*5/4, given*3/2) }

	switch {
	case l.countReached():
		l.table.Needs = "a larger --count, or none"
	case l.cpuSpent():
		need := generous(l.costs.cpu(firstPass, l.workers), l.CPU)
		l.table.Needs = fmt.Sprintf("about --cpu %v", need.Truncate(time.Second)+time.Second)
	default:
		var tooShort time.Duration
		if time.Until(l.Deadline) < copyTime {
			tooShort = l.Deadline.Sub(l.began)
		}
		need := generous(l.baseline+l.costs.duration(firstPass, l.workers), tooShort)
		l.table.Needs = fmt.Sprintf("about --for %dm", minutes(need))
	}
}

// guesses returns the entries at which the run may have failed, each alone in a fresh copy, and a run of the same length without faults.
// A run without faults that is as short as the former comes first if the load alone may have broken an invariant, and in virtual time, where
// the lab itself may break a service.
func (l *listing) guesses(f *Finding) (runs []schedule.Schedule) {
	first := f.first
	if len(first.groups) == 0 {
		return nil
	}
	control := func(length time.Duration) schedule.Schedule {
		run := first.run
		run.Events = nil
		run.End = (max(0, length) + first.Application.Bound).Round(time.Second) + time.Second
		return run
	}

	causes := first.likelyCauses(f.Checks)
	if len(causes) > 0 && (l.space.Virtual || (f.Safety && !causes[0].AtStep)) {
		faults := causes[0].faults
		runs = append(runs, control(faults[len(faults)-1].HealedAt-faults[0].From+time.Second))
	}
	for _, group := range causes {
		alone := l.list.Run(first.run.Seed, swarm.Entry{Events: group.events}).Schedule
		alone.Load = first.run.Load
		runs = append(runs, alone)
	}
	return append(runs, control(first.Faults[len(first.Faults)-1].HealedAt-first.ScheduleFrom))
}
