package clusterhunt

import (
	"cmp"
	"math"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/generate/scenarios"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/known"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/sets"
)

// list has the scenarios that fit the cluster and belong to this shard. The caller of each method holds the lock.
type list struct {
	*hunt.State
	ledger  ledger.Ledger
	entries []ledger.Entry // of all shards
	rows    []*row

	running map[uint64]*ledger.Plan // by the seed of their run
	rowOf   map[uint64]*row         // by the seed of a run, which the runs that examine it have too

	elects bool // a chain has seen an election
}

// row is what the hunt knows about a scenario beside its tally.
type row struct {
	scenarios.Scenario
	runs     int
	reached  bool
	skipped  bool // see skip
	evidence string

	withoutWrite time.Duration // the longest of its runs
	warning      string        // the first of its runs

	failures []failedCheck
	accepted []string // the names of symptoms
	weaker   string   // the model that has judged a run in place of that of the system
}

// failedCheck is a symptom in the run with this seed.
type failedCheck struct {
	symptom string
	safety  bool
	seed    uint64
}

func newList(s *hunt.State) *list {
	l := &list{State: s, running: map[uint64]*ledger.Plan{}, rowOf: map[uint64]*row{}}
	l.ledger.EarlierResults = summary.ReadEarlier(s.Earlier, s.Summary.System)
	fitting, unfit := s.Space.Scenarios()
	s.Summary.Scenarios = &summary.Scenarios{List: s.NewList(), Unfit: unfit}

	for _, scenario := range fitting {
		entry := ledger.Entry{Fault: scenario.Name, Phase: ledger.MainPhase}
		l.entries = append(l.entries, entry)
		if s.Shard.Has(entry) {
			l.enlist(entry, scenario)
		}
	}
	return l
}

func (l *list) enlist(entry ledger.Entry, scenario scenarios.Scenario) {
	l.ledger.AddEntries(entry)
	l.rows = append(l.rows, &row{Scenario: scenario})
	if len(scenario.Plan()) > 0 {
		l.Summary.Expect(l.Space.ScenarioRun(scenario, 0, false).Schedule.Planned()...)
	}
}

func (l *list) named(name string) *row {
	return l.rows[slices.IndexFunc(l.rows, func(r *row) bool { return r.Name == name })]
}

// isDone reports whether no scenario waits or runs.
func (l *list) isDone() bool { return len(l.running) == 0 && !l.hasWaiting() }

func (l *list) hasWaiting() bool { return len(l.ledger.Queue(ledger.ThroughList)) > 0 }

// anyLength is the limit for the planned length of a run in virtual time.
const anyLength time.Duration = math.MaxInt64

// waiting returns the first scenario that waits, and that is not planned for longer than `longest`, or nil.
func (l *list) waiting(longest time.Duration) *row {
	for _, waiting := range l.ledger.Queue(ledger.ThroughList) {
		r := l.named(waiting.Name())
		if longest == anyLength || l.runOf(r).Schedule.End <= longest {
			return r
		}
	}
	return nil
}

func (l *list) runOf(r *row) swarm.Run {
	return l.Space.ScenarioRun(r.Scenario, l.nextSeed(), r.runs > 0)
}

func (l *list) nextSeed() uint64 { return swarm.ScenarioSeed(l.Seed+l.Shard.FirstSeed(), len(l.rowOf)) }

func (l *list) begin(r *row) swarm.Run {
	run := l.runOf(r)
	seed := run.Schedule.Seed

	r.runs++
	l.rowOf[seed] = r
	l.running[seed] = l.ledger.StartRun([]ledger.QueuedEntry{{Entry: ledger.Entry{Fault: r.Name}}})
	return run
}

// entryOf returns the name under which a known finding lists a run.
func (l *list) entryOf(o *hunt.Outcome) string {
	if r := l.rowOf[o.Run.Seed]; r != nil {
		return r.Name
	}
	return known.Random
}

// add takes in a run of the search, and returns lines for the user.
func (l *list) add(o *hunt.Outcome) (lines []string) {
	seed := o.Run.Seed
	r := l.rowOf[seed]
	if r == nil {
		return nil
	}

	evidence, reached := r.Reached(o.Run.Load, o.Faults)
	outcome := outcomeOf(o, reached)
	l.ledger.RecordRun(&ledger.RunResult{Plan: l.running[seed], EntryResults: []ledger.EntryResult{{Outcome: outcome, HasUndeclaredBehavior: o.Asks}}})
	delete(l.running, seed)

	r.withoutWrite = max(r.withoutWrite, o.WithoutWrite)
	if r.warning == "" && len(o.Warnings) > 0 {
		r.warning = o.Warnings[0]
	}

	r.weaker = cmp.Or(r.weaker, o.Model)
	r.accepted = sets.Union(r.accepted, o.Accepted.Names())
	for _, symptom := range o.Symptoms {
		r.failures = append(r.failures, failedCheck{symptom.Name(), symptom.Check.Is(verdict.Safety), seed})
	}

	switch {
	case outcome == ledger.Aborted:
	case reached && o.Judged():
		r.reached = true
		r.evidence = evidence
	case r.reached:
	case outcome == ledger.FaultUnverified:
		r.evidence = evidence
		o.Kept = o.Kept || r.runs == 1 // its logs may say why
		lines = append(lines, "its situation did not occur: "+humanize.Printable(humanize.Shorten(evidence, summary.LineMax)))
	default:
		r.evidence = humanize.Shorten(cmp.Or(o.Expense, humanize.Error(o.Err), o.Reason), summary.LineMax)
	}
	l.skipHopeless(r, o)
	l.skipSnapshots(r, o)
	return lines
}

// skipHopeless takes the chains out of the queue if the first ones have waited in vain for any election. Each would wait as long.
func (l *list) skipHopeless(tried *row, o *hunt.Outcome) {
	if len(o.Faults) == 0 || o.Faults[0].Chain == nil || o.Interrupted {
		return
	}

	record := o.Faults[0].Chain
	l.elects = l.elects || record.Election > 0 || tried.reached
	l.Space.NoElections = l.Space.NoElections && !l.elects
	lacksLeader := func(round chain.Round) bool {
		return len(round.Reigns) == 0 || slices.ContainsFunc(round.Reigns, func(reign chain.Reign) bool { return reign.Leader == "" })
	}
	if l.elects || !slices.ContainsFunc(record.Rounds, lacksLeader) {
		return
	}

	l.Space.NoElections = true
	l.skip("the lab saw no election in "+tried.Name, func(r *row) bool { return len(r.Plan()) > 0 })
}

// skipSnapshots spares a store that reports no snapshot the many writes with which each further try would wait for one.
func (l *list) skipSnapshots(tried *row, o *hunt.Outcome) {
	waited := slices.ContainsFunc(o.Faults, func(f fault.Record) bool { return f.Chain != nil && f.Chain.LacksSnapshot() })
	if !waited || o.Interrupted || len(l.Space.Alternatives) > 0 { // another setting may take snapshots sooner
		return
	}
	if showsSnapshot(o) {
		return
	}

	why := "no status had a `snapshot` in " + tried.Name + "; report it, and take one every few hundred entries"
	l.skip(why, func(r *row) bool { return r == tried || r.AwaitsSnapshot() })
}

// skip takes scenarios out of the queue. They count as not reached.
func (l *list) skip(why string, isHopeless func(*row) bool) {
	for _, waiting := range l.ledger.Queue(ledger.ThroughList) {
		r := l.named(waiting.Name())
		if !isHopeless(r) {
			continue
		}
		r.skipped = true
		r.evidence = cmp.Or(r.evidence, "not run, because "+why)
		l.ledger.RecordRun(&ledger.RunResult{Plan: l.ledger.StartRun([]ledger.QueuedEntry{waiting}), EntryResults: []ledger.EntryResult{{Outcome: ledger.FailureTolerated}}})
	}
}

// outcomeOf lets a scenario pass only if its situation arose in a run that was judged, with its final reads.
func outcomeOf(o *hunt.Outcome, reached bool) ledger.Outcome {
	switch {
	case o.Expense != "": // a second try would cost as much
		return ledger.FailureTolerated
	case o.Interrupted:
		return ledger.Aborted
	case len(o.Symptoms) > 0 || !o.Judged() || !o.Recovered():
		return ledger.FailedOrUnchecked
	case !reached:
		return ledger.FaultUnverified
	}
	return ledger.Recovered
}

// update tells the ledger what has become of the failures, and makes the table of the summary.
func (l *list) update(variants []*Variant) {
	var cases []ledger.TriagedFailure
	for _, r := range l.rows {
		blame := func(symptom string, standing ledger.TriageState) {
			cases = append(cases, ledger.TriagedFailure{Failure: ledger.Failure{Check: symptom, Suspects: []string{r.Name}}, State: standing})
		}
		for _, f := range r.failures {
			blame(f.symptom, f.standing(variants))
		}
		for _, symptom := range r.accepted {
			blame(symptom, ledger.AcceptedAsKnown)
		}
	}
	l.ledger.AttributeFailures(cases)

	table := l.Summary.Scenarios
	l.Tabulate(&table.List, &l.ledger, l.entries)
	for i, r := range l.rows {
		c := &table.Cells[i]
		c.Evidence = r.evidence
		c.WithoutWrite = r.withoutWrite
		c.Warning = r.warning
		lacksResult := c.Status == ledger.Pending || c.Status == ledger.NoResult
		if lacksResult && (c.Unproven > 0 || r.skipped) {
			c.Status = ledger.NotReached
		}
		c.Unjudged = l.DemandsList && c.Status == ledger.NoResult
		if c.Status == ledger.Passed && r.weaker != "" {
			c.Status = ledger.NoResult
			c.Evidence = "no violation of the weaker model " + r.weaker
		}
	}
	l.SetStatus(table.Extent())
}

// standing is that of the variant that the run has begun, or else of the surest one with the symptom.
func (f failedCheck) standing(variants []*Variant) ledger.TriageState {
	if f.safety {
		return ledger.Confirmed
	}

	holders := sets.Filter(variants, func(v *Variant) bool { return slices.Contains(v.AllSymptoms(), f.symptom) })
	if own := sets.Filter(holders, func(v *Variant) bool { return v.first.Run.Seed == f.seed }); len(own) > 0 {
		holders = own
	}

	switch {
	case slices.ContainsFunc(holders, (*Variant).Confirmed):
		return ledger.Confirmed
	case len(holders) > 0 && len(sets.Filter(holders, (*Variant).IsDismissed)) == len(holders):
		return ledger.BlamedOnOverload
	}
	return ledger.Unconfirmed
}
