package swarm

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/schedule"
)

// List has the runs that fit an application. An application has no leader and no majority, and few enough services that a hunt can try
// each fault at each of them. Most of its bugs need only one fault. So a hunt first goes through the entries, and draws only then.
type List struct {
	// Known is what the run without faults has shown, with the links that later runs have added.
	Known application.Record
	// Entries begins with the first pass. One entry of each other kind follows, so that a short hunt has them all, and the long entries
	// come last. Those for a link that was learnt later follow in the same order.
	Entries []Entry

	subject Subject
	refused map[string][]string // types of faults, by reason
}

// Entry is one group at one service or link. The entries for the replicas of a service have the same name.
type Entry struct {
	application.Group
	Events []schedule.Event
	// FirstPass means that no hunt passes without this entry.
	FirstPass bool
}

// Length returns the planned time of the entry in a run.
func (e Entry) Length() (length time.Duration) {
	for _, event := range e.Events {
		length = max(length, event.When.Time+event.For)
	}
	return length + groupGap
}

func (e Entry) long() bool { return e.Events[0].For >= application.Long }

func (e Entry) resets() bool { return e.Events[0].Fault.Kind == fault.Reset }

// Again returns the entry for a second try. A reset has evidence only if the link is used during it, and a client with a timer may use
// it only once a minute.
func (e Entry) Again() Entry {
	if e.resets() {
		e.Events = slices.Clone(e.Events)
		e.Events[0].For = application.Long
	}
	return e
}

// fitApplication is New for an application.
func (s *Space) fitApplication() (*Space, error) {
	l := &List{Known: *s.Application, subject: s.Subject, refused: map[string][]string{}}
	l.extend()
	s.List = l
	s.Gaps = l.gaps()

	// Before the first run, no link is known. A list that has only faults of links is then empty.
	fitsLinks := len(l.OfAnyLink()) > 0
	switch {
	case len(l.Entries) > 0 || s.Unseen && fitsLinks:
		return s, nil
	case fitsLinks:
		return nil, fmt.Errorf("%w: the settings leave only faults of connections, and the run without faults has shown none; "+
			"add a load to x-raftlab", ErrNothing)
	}
	return nil, s.nothing()
}

// OfAnyLink returns the entries that a link would have.
func (l *List) OfAnyLink() []Entry {
	services := l.Known.Services()
	if len(services) == 0 {
		return nil
	}
	other := List{Known: l.Known, subject: l.subject, refused: map[string][]string{}}
	return other.entriesOf(other.atLink(application.Link{Client: services[0], Server: services[len(services)-1]}))
}

// Learn adds the links that a run has seen. It returns those that are new, and the entries that they have added.
func (l *List) Learn(seen []application.Link) (links []application.Link, added []Entry) {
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
func (l *List) extend() []Entry {
	entries := l.entriesOf(l.groups())
	markFirstPass(entries)

	listed := func(e Entry) bool {
		return slices.ContainsFunc(l.Entries, func(old Entry) bool { return old.String() == e.String() })
	}
	added := l.ordered(slices.DeleteFunc(entries, listed))
	l.Entries = append(l.Entries, added...)
	return added
}

// entriesOf returns an entry for each group whose faults are all possible and wanted.
func (l *List) entriesOf(groups []group) (entries []Entry) {
	refused := func(e schedule.Event) bool {
		why := l.refuses(e.Fault)
		if why != "" {
			l.refused[why] = fault.Union(l.refused[why], []string{string(e.Fault.Kind)})
		}
		return why != ""
	}
	for _, events := range groups {
		if !slices.ContainsFunc(events, refused) {
			entries = append(entries, Entry{Group: l.Known.Groups(events)[0], Events: events})
		}
	}
	return entries
}

// markFirstPass marks the kill of each service, and the reset of each link. If the settings exclude kills, the first other fault of a
// service takes their place. If they leave only faults of links, the same holds for the resets.
func markFirstPass(entries []Entry) {
	onlyLinks := !slices.ContainsFunc(entries, func(e Entry) bool { return !e.Link })
	met := map[string]bool{}
	for i, e := range entries {
		entries[i].FirstPass = !met[e.Target] && (!e.Link || e.resets() || onlyLinks)
		met[e.Target] = true
	}
}

// ordered returns entries in the order of List.Entries.
func (l *List) ordered(entries []Entry) []Entry {
	var firstPass, examples, short, long []Entry
	met := map[string]bool{}
	for _, e := range entries {
		switch {
		case e.FirstPass:
			firstPass = append(firstPass, e)
		case !met[e.Name]:
			examples = append(examples, e)
		case e.long():
			long = append(long, e)
		default:
			short = append(short, e)
		}
		met[e.Name] = true
	}

	// A client may fail long after the kill of its server, and its own kill would repair it. So clients come first, and resets last.
	rank := func(e Entry) int {
		if e.Link {
			return math.MaxInt
		}
		return len(l.dependants(e.Target, nil))
	}
	slices.SortStableFunc(firstPass, func(a, b Entry) int { return cmp.Compare(rank(a), rank(b)) })
	slices.SortStableFunc(examples, func(a, b Entry) int { return cmp.Compare(a.Length(), b.Length()) })
	return slices.Concat(firstPass, examples, short, long)
}

// dependants adds to `found` the services that connect to a service, directly or through others.
func (l *List) dependants(service string, found []string) []string {
	for _, link := range l.Known.Links {
		if link.Server == service && !slices.Contains(found, link.Client) {
			found = l.dependants(link.Client, append(found, link.Client))
		}
	}
	return found
}

const unnamed = "not in --faults"

// refuses returns why the list cannot have the fault, or an empty string.
func (l *List) refuses(f fault.Fault) string {
	names := func(text string) bool {
		whole, _ := fault.ParseFault(text)
		return text == string(f.Kind) || whole.String() == f.String()
	}
	if len(l.subject.Only) > 0 && !slices.ContainsFunc(l.subject.Only, names) {
		return unnamed
	}

	// An application has no majority that it could lose.
	exceptions := Exceptions(fault.Except(l.subject.NotPromised, []string{majorityRestarts}))
	if word := exceptions.excludes(f, len(l.Known.Containers)); word != "" {
		return "the settings say that the system does not promise " + word
	}
	if f.Target.NeedsLeader() || fault.Target(f.Params["from"]).NeedsLeader() {
		return "an application has no leader"
	}
	return humanize.Error(cmp.Or(f.Validate(), l.subject.Possible(f)))
}

// gaps returns what the list leaves out.
func (l *List) gaps() (gaps []Gap) {
	for _, why := range slices.Sorted(maps.Keys(l.refused)) {
		kinds := l.refused[why]
		if why == unnamed { // --faults may name other faults of the same type
			kinds = fault.Except(kinds, humanize.Strings(l.Kinds()))
		}
		if len(kinds) > 0 {
			gaps = append(gaps, Gap{humanize.List(kinds), why})
		}
	}

	const unlinked = "connections that no run has shown"
	if l.Known.Unlinked != "" {
		gaps = append(gaps, Gap{unlinked, l.Known.Unlinked})
	} else if !l.loaded() {
		gaps = append(gaps, Gap{unlinked, "many are opened only for a request; add a load to x-raftlab"})
	}
	return append(gaps, Gap{"faults of disks, clocks, memory and names", "a hunt of an application tries them only if --faults names them"})
}

// Kinds returns the types of faults in the list, sorted.
func (l *List) Kinds() (kinds []fault.Kind) {
	for _, entry := range l.Entries {
		for _, e := range entry.Events {
			kinds = fault.Union(kinds, []fault.Kind{e.Fault.Kind})
		}
	}
	slices.Sort(kinds)
	return kinds
}

// Run returns the run that tries these entries one after the other, in one copy of the application.
func (l *List) Run(seed uint64, entries ...Entry) Run {
	run := schedule.Schedule{Seed: seed}
	if l.loaded() {
		run.Load = l.subject.Load.Or(application.Load)
	}

	for _, entry := range entries {
		begins := run.End + groupGap
		for _, e := range entry.Events {
			e.When.Time += begins - entry.Events[0].When.Time
			run.Events = append(run.Events, e)
			run.End = max(run.End, e.When.Time+e.For)
		}
	}
	run.End += groupGap

	var names []string
	for _, group := range l.Known.Groups(run.Events) {
		names = append(names, group.String())
	}
	const shown = 4
	if len(names) > shown {
		names = append(names[:shown-1], "and "+humanize.Thousands(len(names)-shown+1)+" more")
	}
	return Run{Schedule: run, About: strings.Join(names, "; ")}
}

// Draw returns some short entries with other lengths and replicas. In one run of three, two services fail at once.
func (l *List) Draw(seed uint64) Run {
	r := schedule.Random(seed, runStream)
	var short, drawn []Entry
	var stops []schedule.Event
	for _, e := range l.Entries {
		if e.long() {
			continue
		}
		short = append(short, e)
		if len(e.Events) == 1 && e.Events[0].Fault.Kind.Type().Impact.StopsProcess() {
			stops = append(stops, e.Events[0])
		}
	}

	for range 3 + r.IntN(2) {
		drawn = append(drawn, Entry{Events: l.vary(pick(r, short), r)})
	}

	if len(stops) > 0 && r.IntN(3) == 0 {
		both := group{pick(r, stops), pick(r, stops)}
		both[0].For = 2 * stalled
		both[1].When.Time = time.Duration(1+r.IntN(8)) * time.Second
		if l.Known.Groups(both)[0].Target == "" {
			drawn[0].Events = both
		}
	}
	return l.Run(seed, drawn...)
}

// vary stretches the faults of an entry, changes the gaps between those that follow each other, and may choose another replica.
func (l *List) vary(entry Entry, r *rand.Rand) (varied group) {
	factor := pick(r, []float64{0.5, 0.8, 1, 1.5, 2.5})
	stretch := func(d time.Duration) time.Duration { return time.Duration(float64(d) * factor).Round(time.Millisecond) }

	events := entry.Events
	target := events[0].Fault.Target
	replicas := l.Known.Of(entry.Target)
	if len(replicas) > 1 && !l.subject.speltOut(events[0].Fault.Kind) {
		target = pick(r, []fault.Target{l.all(entry.Target), fault.Named([]string{pick(r, replicas).Name})})
	}

	for i, e := range events {
		if i > 0 && e.When.Time >= events[i-1].When.Time+events[i-1].For {
			e.When.Time = varied[i-1].When.Time + varied[i-1].For + time.Duration(r.Int64N(int64(backlog))).Round(time.Millisecond)
		} else {
			e.When.Time = stretch(e.When.Time)
		}
		e.For = stretch(e.For)
		if e.Fault.Target == events[0].Fault.Target {
			e.Fault.Target = target
		}
		varied = append(varied, e)
	}
	return varied
}
