package applist

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/chaos/schedule"
	"raftlab/internal/backend/containers"
	"raftlab/internal/sets"
)

// Subject is what a hunt knows about an application, and what the user has asked for.
type Subject struct {
	// Application is what a run without faults has shown.
	Application *application.Record
	// Unseen is true if no run was executed yet, so that Application has only what the compose file says.
	Unseen bool
	// Scalings says which services may run twice.
	Scalings map[string]containers.Scaling
	// Possible returns an error if the backend does not support a fault.
	Possible func(fault.Fault) error
	// Only restricts the list to these faults. Empty means all.
	Only        []string
	NotPromised scope.Exceptions
	// Load has the values that the user has fixed for all runs.
	Load    schedule.Load
	Virtual bool
}

// List has the entries that fit an application.
type List struct {
	// Known is what the run without faults has shown, with the links that later runs have added.
	Known application.Record
	// Entries has those first that find most bugs in a second. Those for a link that was learnt later follow in the same order.
	Entries []ledger.Entry

	subject Subject
	refused map[string][]string // names of faults, by reason
}

// New returns the list that fits the subject. An error wraps scope.ErrNothing, or else says what is wrong in Only.
func New(subject Subject) (*List, error) {
	l := &List{Known: *subject.Application, subject: subject, refused: map[string][]string{}}
	l.subject.Only = l.withWholeKills()
	if err := l.checkOnly(); err != nil {
		return nil, err
	}
	l.extend()

	// Before the first run, no link and no step is known. A list that has only their faults is then empty.
	fitsLinks := l.wantsLinks() || l.wantsSteps()
	switch {
	case len(l.Entries) > 0 || subject.Unseen && fitsLinks:
		return l, nil
	case fitsLinks && l.Known.Untapped == "":
		return nil, fmt.Errorf("%w: the settings leave only connection and step faults, but the fault-free run showed no connections or steps; "+
			"add a load to x-raftlab", scope.ErrNothing)
	}
	return nil, scope.Nothing(l.Gaps())
}

// anyTarget stands for the links and steps that no run has shown yet.
const anyTarget = "any"

func (l *List) wantsAny(entries []ledger.Entry) bool {
	return slices.ContainsFunc(entries, func(e ledger.Entry) bool {
		e.Target = anyTarget
		return l.refuses(e) == ""
	})
}

// wantsSteps reports whether the settings allow any fault at a step.
func (l *List) wantsSteps() bool {
	return l.wantsAny(sets.Map(strikesAt(steps.Step{Nth: 1}), entryOf))
}

// wantsLinks reports whether they allow any fault at a link.
func (l *List) wantsLinks() bool {
	services := l.Known.Services()
	return len(services) > 0 && l.wantsAny(l.atLink(application.Link{Client: services[0], Server: services[len(services)-1]}))
}

// Learn adds the links that a run has seen. It returns those that are new, and the entries that they have added.
func (l *List) Learn(seen []application.Link) (links []application.Link, added []ledger.Entry) {
	for _, link := range seen {
		betweenServices := len(l.Known.Of(link.Client)) > 0 && len(l.Known.Of(link.Server)) > 0
		if betweenServices && !slices.Contains(l.Known.Links, link) {
			l.Known.Links = append(slices.Clone(l.Known.Links), link)
			links = append(links, link)
		}
	}
	if len(links) == 0 {
		return nil, nil
	}
	return links, l.extend()
}

// extend adds the entries that the list lacks, and returns them.
func (l *List) extend() []ledger.Entry {
	entries := slices.Concat(sets.Filter(l.byClock(), l.allows), l.trials())
	entries = append(entries, sets.Filter(l.named(entries), l.allows)...)
	markFirstPass(entries)
	markWeaker(entries)
	l.markNamed(entries)
	slices.SortStableFunc(entries, func(a, b ledger.Entry) int { return cmp.Or(cmp.Compare(a.Phase, b.Phase), l.rank(a)-l.rank(b)) })

	listed := map[string]bool{}
	for _, old := range l.Entries {
		listed[old.Name()] = true
	}
	before := len(l.Entries)
	for _, e := range entries {
		if !listed[e.Name()] {
			listed[e.Name()] = true
			l.Entries = append(l.Entries, l.completed(e))
		}
	}
	return l.Entries[before:]
}

// allows reports whether an entry is possible and wanted, and otherwise notes why not.
func (l *List) allows(e ledger.Entry) bool {
	why := l.refuses(e)
	if why != "" {
		l.refused[why] = sets.With(l.refused[why], e.Fault)
	}
	return why == ""
}

// The run groups of the entries that need runs of their own.
const (
	LongFaultGroup = "long"  // such a run mostly waits
	crowdGroup     = "crowd" // it has many clients
	twiceGroup     = "twice" // with the name of a request, whose repetition may spoil the invariants without being a failure
)

// The numbers of clients. The load is most of the cost of a run.
const (
	usualClients = 4
	crowdClients = 24
)

// Load returns the load of most entries. It is calm, so requests and checks run when a verdict waits for them.
func (l *List) Load() schedule.Load {
	const calmRate = 2
	load := l.subject.Load.Or(schedule.Load{Clients: usualClients}).Or(application.Load)
	load.Calm = min(calmRate, load.Rate)
	return load
}

func (l *List) completed(e ledger.Entry) ledger.Entry {
	e.EstimatedDuration = l.takes(e)
	e.Load = l.Load()
	if e.RunGroup == crowdGroup {
		e.Load.Clients = crowdClients
	}
	if isLong(e) {
		e.RunGroup = LongFaultGroup
	}
	if strike, _ := strikeOf(e); strike.Fault == steps.Twice && len(l.Known.Invariants) > 0 {
		e.RunGroup = twiceGroup + strike.Request
	}
	return e
}

func isLong(e ledger.Entry) bool {
	strike, _ := strikeOf(e)
	return max(e.Events[0].For, strike.Within) >= application.Long
}

// markFirstPass marks the kill of each service, and the reset of each link. If the settings exclude kills, the first other fault of a
// service takes their place. If they leave only faults of links, the same holds for the resets.
func markFirstPass(entries []ledger.Entry) {
	onlyLinks := !slices.ContainsFunc(entries, func(e ledger.Entry) bool { return e.TargetKind == ledger.ServiceTarget && e.RunGroup != BurstGroup })
	met := map[string]bool{}
	for i, e := range entries {
		target, _, _ := strings.Cut(e.Target, ofReplica)
		fits := e.TargetKind == ledger.ServiceTarget || e.TargetKind == ledger.ConnectionTarget && (e.Fault == "reset" || onlyLinks)
		isExtra := e.RunGroup == BurstGroup && len(entries) > 1
		if fits && !met[target] && !isExtra {
			entries[i].Phase = ledger.FirstPassPhase
		}
		met[target] = true
	}
}

// stronger has the fault that begins like another one, and then goes further.
var stronger = map[string]string{"pause": "long-pause", "cut": "long-cut", "stop": "busy-stop"}

// markWeaker puts an entry after the list if the list has a stronger one, or if it can give only a suspicion.
func markWeaker(entries []ledger.Entry) {
	for i, e := range entries {
		includes := func(other ledger.Entry) bool { return other.Fault == stronger[e.Fault] && other.Target == e.Target }
		hasStronger := stronger[e.Fault] != "" && slices.ContainsFunc(entries, includes)
		if e.Phase == ledger.MainPhase && (hasStronger || isUnpromised(e)) {
			entries[i].Phase = ledger.RedundantPhase
		}
	}
}

// markNamed puts into the list what --faults names, if nothing in the list stands for it.
func (l *List) markNamed(entries []ledger.Entry) {
	for _, text := range l.subject.Only {
		isNamed := func(e ledger.Entry) bool { return l.names(text, e) || spells(text, e.Events[0].Fault) }
		if slices.ContainsFunc(entries, func(e ledger.Entry) bool { return isNamed(e) && e.Phase != ledger.RedundantPhase }) {
			continue
		}

		for i, e := range entries {
			if isNamed(e) {
				entries[i].Phase = ledger.MainPhase
			}
		}
	}
}

// rank orders the entries of one part.
func (l *List) rank(e ledger.Entry) int {
	switch {
	// A client may fail long after the kill of its server, and its own kill would repair it. So clients come first, and resets last.
	case e.Phase == ledger.FirstPassPhase && e.TargetKind == ledger.ConnectionTarget:
		return len(l.Known.Containers)
	case e.Phase == ledger.FirstPassPhase:
		return len(application.Dependants(l.Known.Links, e.Target))

	case e.Fault == string(steps.Mute): // it may wait for minutes, which must not begin at the end of the hunt
		return 4
	case isLong(e):
		return 5
	case e.RunGroup == crowdGroup || e.RunGroup == BurstGroup:
		return 3
	case e.Fault == secondCopy: // no other entry shows its bugs
		return -1
	case e.Fault == "new-address":
		return 0
	case e.TargetKind == ledger.RequestStepTarget:
		return 1
	}
	return 2
}

// Gaps returns what the list leaves out.
func (l *List) Gaps() (gaps []scope.Gap) {
	for _, why := range slices.Sorted(maps.Keys(l.refused)) {
		names := l.refused[why]
		if why == scope.Unnamed || why == outside { // the list may have them at other targets
			names = sets.Except(names, l.Faults())
		}
		if len(names) > 0 {
			gaps = append(gaps, scope.Gap{What: humanize.List(names), Why: why})
		}
	}

	const unlinked = "connections that no run has shown"
	if l.Known.Unlinked != "" {
		gaps = append(gaps, scope.Gap{What: unlinked, Why: l.Known.Unlinked})
	} else if !l.loaded() {
		gaps = append(gaps, scope.Gap{What: unlinked, Why: "many are opened only for a request; add a load to x-raftlab"})
	}
	if l.wantsSteps() {
		gaps = append(gaps, l.stepGaps()...)
	}
	return append(gaps, scope.Gap{What: "faults of disks, clocks, memory and names", Why: "an application hunt injects them only if --faults lists them"})
}

// Kinds returns the types of faults in the list, sorted.
func (l *List) Kinds() (kinds []fault.Kind) {
	for _, entry := range l.Entries {
		for _, e := range entry.Events {
			kinds = sets.With(kinds, e.Fault.Kind)
		}
	}
	slices.Sort(kinds)
	return kinds
}

// Faults returns the names of the faults in the list.
func (l *List) Faults() (names []string) {
	for _, e := range l.Entries {
		name, _, _ := strings.Cut(e.Fault, " ") // one that --faults spells out may have parameters
		names = sets.With(names, name)
	}
	return names
}

// runStream is the stream of schedule.Random for a drawn run. Those of package schedule have small numbers.
const runStream = 1002

func pick[T any](r *rand.Rand, from []T) T { return from[r.IntN(len(from))] }

// Draw returns a plan with some of these entries under the full load, and with all checks at their full rate. In one plan of three, two
// services fail at once.
func (l *List) Draw(seed uint64, entries []ledger.Entry) *ledger.Plan {
	r := schedule.Random(seed, runStream)

	// Steps would crowd out the other entries, and need no luck.
	short := sets.Filter(entries, func(e ledger.Entry) bool {
		return e.RunGroup != LongFaultGroup && e.RunGroup != crowdGroup && e.RunGroup != BurstGroup &&
			e.TargetKind != ledger.RequestStepTarget && e.Fault != secondCopy
	})
	if len(short) == 0 {
		lane := pick(r, entries).RunGroup
		short = sets.Filter(entries, func(e ledger.Entry) bool { return e.RunGroup == lane })
	}
	plan := &ledger.Plan{Load: l.subject.Load.Or(application.Load)}
	for range 3 + r.IntN(2) {
		plan.Batches = append(plan.Batches, ledger.FaultBatch{pick(r, short)})
	}

	stops := sets.Filter(short, func(e ledger.Entry) bool {
		f := e.Events[0].Fault
		return len(e.Events) == 1 && f.Kind.Type().Impact.StopsProcess() && len(f.Target.Names()) > 0
	})
	if len(stops) == 0 || r.IntN(3) > 0 {
		return plan
	}

	outer := pick(r, stops)
	inner := pick(r, stops)
	events := slices.Concat(outer.Events, inner.Events)
	events[0].For = 2 * stalled
	events[1].When.Time = time.Duration(1+r.IntN(8)) * time.Second
	if len(sets.Intersect(l.servicesOf(events[0].Fault.Target), l.servicesOf(events[1].Fault.Target))) == 0 {
		plan.Batches[0][0] = ledger.Entry{Fault: inner.Name() + " during " + outer.Fault, Target: outer.Target, Phase: ledger.RedundantPhase, Events: events}
	}
	return plan
}
