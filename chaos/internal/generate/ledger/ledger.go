package ledger

import (
	"slices"
	"time"

	"raftlab/internal/sets"
)

// Ledger has the entries of a hunt, and all tries. Set its fields before the first call.
type Ledger struct {
	// Known returns the failures that the team has accepted under an entry. It may be nil.
	Known func(entry string) []Acceptance
	// Earlier has what the last hunt knew about each entry. It changes only the order.
	Earlier map[string]Past

	accounts []*account // in the order of the list
	byName   map[string]*account
	running  []*Plan
	tries    []*Try
	cases    []Case
}

// Acceptance lets one check fail under an entry.
type Acceptance struct {
	Check   string
	OnlyHit bool // see Failure.Hit
	// Common means that the check is about data, and is accepted under all entries. So it does not tell which of them will end a copy.
	Common bool
}

// Past is what an earlier hunt knew about an entry.
type Past struct {
	Tried  time.Time // zero if never
	Failed bool
	Checks []string // that it has failed, as far as they are stored
}

// account is an entry with all that the ledger knows about it.
type account struct {
	Entry
	Tally
	position int
	accepted []Acceptance // see Ledger.Known
	everOpen []OpenCheck  // in any try
}

// Tally sums up the tries of an entry.
type Tally struct {
	Recovered  int           // with evidence, and all checks have passed
	Unobserved int           // those of them in which the target has shown no sign of work
	Asked      int           // those of them whose run has raised a question
	Missed     int           // without evidence
	Unjudged   int           // with a failure, or without a verdict
	Took       time.Duration // the longest recovery that the lab has observed

	// The checks for whose failure it is blamed, by the standing of that failure.
	Failed, Suspected, Known []string

	NotJudged []OpenCheck
}

// Try is what one copy has shown.
type Try struct {
	*Plan
	// Results has one for each entry that the copy has begun, in their order.
	Results  []Result
	Failures []Failure
	Complete bool          // the copy has had its last watch, and each check has a result
	Lasted   time.Duration // since the beginning of its schedule
}

// Result is what one try has shown about one entry.
type Result struct {
	Outcome   Outcome
	Took      time.Duration // of the recovery
	Watched   time.Duration // from its heal to the end of the copy
	Asks      bool          // its run has had an undeclared exit or reply, which any of the run's entries may have caused
	NotJudged []OpenCheck
}

// Outcome is the kind of a Result.
type Outcome int

const (
	Cut        Outcome = iota // the copy has ended before a late failure would have shown; this try does not count
	Missed                    // the fault has no evidence
	Unjudged                  // a check has failed, or has no result
	Unobserved                // no check has failed, but the target shows no sign of work
	Recovered
	Excused // a check has failed, but the entry can give only a suspicion, which a further try would repeat
)

// Failure is a check that has failed in a try. Only with Hit can a try have several of one check.
type Failure struct {
	Check      string
	Blamed     []string // the entries that may have caused it, the likeliest first; none if no fault had begun
	Proven     bool     // by the record of the run, as wrong data is
	Doubtful   bool     // the machine may be to blame, or the control has not become as old
	Overloaded bool     // the lab has measured an overload in its run

	// Hit means that only requests which the blamed entries have hit are wrong. The copy has gone on.
	Hit bool
	// Prompt means that it has shown in the wait that followed the blamed entries, and that the machine gives it no excuse.
	Prompt bool
}

// isLike reports whether both may be the same bug. The loss of some requests is no proof of a worker that stops, nor the other way round.
func (f Failure) isLike(other Failure) bool { return f.Check == other.Check && f.Hit == other.Hit }

// Status is what a hunt has shown about an entry. The values are those of hunt.json.
type Status string

const (
	Untried     Status = "untried"
	NoResult    Status = "no result"   // none of its tries had evidence and a verdict
	NotReached  Status = "not reached" // in place of these two, for a scenario whose situation did not arise
	NotObserved Status = "not observed"
	Undeclared  Status = "undeclared" // in place of Passed, if a try has raised a question
	Passed      Status = "passed"
	Known       Status = "known" // it has failed only checks that the team has accepted
	Suspected   Status = "suspected"
	Failed      Status = "failed"
)

// Word returns the status as the console and the pages show it.
func (s Status) Word() string {
	switch s {
	case Untried, NotObserved:
		return "not covered"
	case NoResult, NotReached, Undeclared, Suspected:
		return "inconclusive"
	}
	return string(s)
}

// An entry gets so many tries without evidence, and so many without any result.
const (
	missesMax = 2
	triesMax  = 3
)

// Status decides what an entry has shown.
func (t Tally) Status() Status {
	switch {
	case len(t.Failed) > 0:
		return Failed
	case len(t.Suspected) > 0:
		return Suspected
	case len(t.Known) > 0:
		return Known
	case t.Asked > 0:
		return Undeclared
	case t.Recovered > t.Unobserved:
		return Passed
	case t.Recovered > 0:
		return NotObserved
	case t.Missed >= missesMax || t.Missed+t.Unjudged >= triesMax:
		return NoResult
	}
	return Untried
}

// List adds the entries that the ledger lacks.
func (l *Ledger) List(entries ...Entry) {
	if l.byName == nil {
		l.byName = map[string]*account{}
	}

	for _, e := range entries {
		if l.byName[e.Name()] != nil {
			continue
		}
		a := &account{Entry: e, position: len(l.accounts)}
		if l.Known != nil {
			a.accepted = l.Known(e.Name())
		}
		l.accounts = append(l.accounts, a)
		l.byName[e.Name()] = a
	}
}

// All yields the entries in the order of the list.
func (l *Ledger) All(yield func(Entry, Tally) bool) {
	for _, a := range l.accounts {
		if !yield(a.Entry, a.Tally) {
			return
		}
	}
}

// Status returns that of an entry of the ledger.
func (l *Ledger) Status(entry string) Status { return l.byName[entry].Status() }

// Accepts reports whether the team has accepted a failure under each entry that it blames.
func (l *Ledger) Accepts(f Failure) bool {
	covers := func(a Acceptance) bool { return a.Check == f.Check && (f.Hit || !a.OnlyHit) }
	isNew := func(entry string) bool { return !slices.ContainsFunc(l.byName[entry].accepted, covers) }
	return len(f.Blamed) > 0 && !slices.ContainsFunc(f.Blamed, isNew)
}

// HasSeen reports whether a copy has had a failure like this one, which the hunt still pursues or has confirmed.
func (l *Ledger) HasSeen(f Failure) bool {
	return slices.ContainsFunc(l.cases, func(c Case) bool { return c.isLike(f) && c.Standing >= Open })
}

// Add takes in a copy that has ended. Its entries without a result wait for another copy.
func (l *Ledger) Add(t *Try) {
	l.running = sets.Without(l.running, t.Plan)
	if len(t.Failures) > 0 || t.IsProbe() {
		l.tries = append(l.tries, t)
	}

	entries := t.Entries()
	l.List(entries...)
	for i, result := range t.Results {
		l.byName[entries[i].Name()].count(result)
		l.byName[entries[i].Name()].noteOpen(result.NotJudged)
	}
	l.review()
}

func (t *Tally) count(r Result) {
	switch r.Outcome {
	case Missed:
		t.Missed++
	case Unjudged:
		t.Unjudged++
	case Excused:
		t.Unjudged = triesMax
	case Unobserved:
		t.Recovered++
		t.Unobserved++
	case Recovered:
		t.Recovered++
		t.Took = max(t.Took, r.Took)
		if r.Asks {
			t.Asked++
		}
	}
}

// review decides all failures again, because a new try may explain an old one.
func (l *Ledger) review() {
	l.cases = nil
	for _, t := range l.tries {
		for number := range t.Failures {
			l.cases = append(l.cases, l.examine(t, number))
		}
	}
	l.joinFindings()
	l.Blame(l.cases)
	l.reviewOpen()
}

// Blame replaces the failures that count against the entries, until the next Add.
func (l *Ledger) Blame(cases []Case) {
	for _, a := range l.accounts {
		a.Failed = nil
		a.Suspected = nil
		a.Known = nil
	}
	for _, c := range cases {
		for _, name := range c.Blamed {
			l.byName[name].blame(c)
		}
	}
}

func (t *Tally) blame(c Case) {
	check := []string{c.Check}
	switch c.Standing {
	case Confirmed, Joined:
		t.Failed = sets.Union(t.Failed, check)
	case Open, Unrepeated:
		t.Suspected = sets.Union(t.Suspected, check)
	case Accepted:
		t.Known = sets.Union(t.Known, check)
	}
}
