package ledger

import (
	"cmp"
	"slices"
	"time"

	"raftlab/chaos/internal/wire/steps"
	"raftlab/internal/sets"
)

// This file decides which entry comes next.

// Urgency orders the entries that wait. A lower one comes first.
type Urgency int

const (
	opens Urgency = iota
	inFirstPass
	knownInFirstPass
	failedBefore
	isNew
	waits   // the longest wait first
	retried // it has had a try without a result
	known
	alike
)

// These limit how far a hunt goes.
const (
	ThroughFirstPass = failedBefore
	ThroughList      = known
	ThroughAll       = alike
)

// mayEndCopy reports whether a known finding says so of the entry.
func (a *account) mayEndCopy() bool {
	return slices.ContainsFunc(a.accepted, func(known Acceptance) bool { return !known.OnlyHit && !known.Common })
}

// FailedBefore reports whether an earlier hunt has seen an entry fail by more than the damage that the team has accepted since.
func (l *Ledger) FailedBefore(entry string) bool {
	a := l.byName[entry]
	past := l.Earlier[entry]
	isNew := func(check string) bool { return !l.Accepts(Failure{Check: check, Hit: true, Blamed: []string{entry}}) }

	isSettled := len(past.Checks) > 0 && !slices.ContainsFunc(past.Checks, isNew) && !a.mayEndCopy()
	return past.Failed && !isSettled
}

func (l *Ledger) urgency(a *account) Urgency {
	past, wasListed := l.Earlier[a.Name()]
	isKnown := a.mayEndCopy()

	switch {
	case a.Part == FirstPass && isKnown:
		return knownInFirstPass
	case a.Part == FirstPass:
		return inFirstPass
	case l.FailedBefore(a.Name()) && !isKnown:
		return failedBefore
	case a.Part == Alike:
		return alike
	case isKnown:
		return known
	case a.Missed+a.Unjudged > 0:
		return retried
	case a.Part == Opening && past.Tried.IsZero():
		return opens
	case !wasListed:
		return isNew
	}
	return waits
}

// Waiting is an entry that waits for a copy.
type Waiting struct {
	Entry
	Urgency Urgency
	tried   int64 // by an earlier hunt, in Unix time
}

func compareWaiting(a, b Waiting) int {
	return cmp.Or(cmp.Compare(a.Urgency, b.Urgency), cmp.Compare(a.tried, b.tried))
}

// The lanes of the entries that name none. A copy with the first pass gets nothing else: a later kill would repair a service that fails
// late. And a known failure would take the blame for the late failure of an earlier entry.
const (
	FirstLane = "first"
	KnownLane = "known"
	mainLane  = "main"
)

// Queue returns the entries that wait, the most urgent one first, each in the form of its next try.
func (l *Ledger) Queue(through Urgency) (queue []Waiting) {
	taken := map[string]bool{}
	for _, p := range l.running {
		for _, e := range p.Entries() {
			taken[e.Name()] = true
		}
	}

	for _, a := range l.accounts {
		isWanted := l.urgency(a) <= through || a.Part == Opening // an earlier hunt may put it off, but not out
		if a.Status() == Untried && !taken[a.Name()] && isWanted {
			queue = append(queue, l.waiting(a))
		}
	}
	slices.SortStableFunc(queue, compareWaiting)
	return queue
}

func (l *Ledger) waiting(a *account) Waiting {
	w := Waiting{Entry: a.Entry, Urgency: l.urgency(a)}
	if w.Urgency > ThroughFirstPass {
		w.tried = l.Earlier[a.Name()].Tried.Unix()
	}

	switch {
	case a.mayEndCopy():
		w.Lane = KnownLane + w.Lane
	case w.Urgency > inFirstPass:
		w.Lane = cmp.Or(w.Lane, mainLane)
	default:
		w.Lane = cmp.Or(w.Lane, FirstLane)
	}

	mayFail := a.Missed+a.Unjudged > 0 || a.mayEndCopy() || w.Urgency == failedBefore
	if mayFail {
		w.Batch = ""
	}
	if a.Missed > 0 && a.Patient > 0 {
		w.Events = slices.Clone(w.Events)
		w.Events[0].For = a.Patient
		w.Takes += a.Patient
	}
	return w
}

// Lanes returns those of the entries, in their order.
func Lanes(queue []Waiting) (lanes []string) {
	for _, w := range queue {
		lanes = sets.With(lanes, w.Lane)
	}
	return lanes
}

// InLane returns the entries of one lane.
func InLane(queue []Waiting, lane string) []Waiting {
	return sets.Filter(queue, func(w Waiting) bool { return w.Lane == lane })
}

// Copies returns the number of copies that take their rounds from a lane.
func (l *Ledger) Copies(lane string) int {
	return len(sets.Filter(l.running, func(p *Plan) bool { return p.Lane == lane }))
}

// Begin returns the plan of a fresh copy, with the first round of a queue that has only one lane.
func (l *Ledger) Begin(queue []Waiting) *Plan {
	p := &Plan{Rounds: []Round{firstRound(queue)}, Load: queue[0].Load, Lane: queue[0].Lane}
	l.running = append(l.running, p)
	return p
}

// roundsMax limits the life of a copy, because a failure may have to be tried again with all rounds before it.
const roundsMax = 32

// Extend adds the next round of its lane to the plan of a copy, and reports whether there is one. A copy also ends to make room for more
// urgent entries that no copy takes.
func (l *Ledger) Extend(p *Plan, queue []Waiting) bool {
	own := InLane(queue, p.Lane)
	isNeglected := func(w Waiting) bool { return compareWaiting(w, own[0]) < 0 && l.Copies(w.Lane) == 0 }
	if len(own) == 0 || len(p.Rounds) == roundsMax || own[0].Urgency != retried && slices.ContainsFunc(queue, isNeglected) {
		p.Lane = ""
		return false
	}

	p.Rounds = append(p.Rounds, firstRound(own))
	return true
}

// batchTime keeps slow trials from waiting in one copy while another has nothing to do.
const batchTime = 100 * time.Second

func firstRound(queue []Waiting) Round {
	head := queue[0]
	round := Round{head.Entry}
	takes := head.Takes

	for _, w := range queue[1:] {
		fits := len(round) < steps.BatchMax && takes+w.Takes <= batchTime
		if fits && head.Batch != "" && w.Batch == head.Batch && compareWaiting(w, head) == 0 {
			round = append(round, w.Entry)
			takes += w.Takes
		}
	}
	return round
}
