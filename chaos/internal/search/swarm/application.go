package swarm

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/schedule"
)

// An application has no leader and no majority, and few enough services that a hunt can try each fault at each of them. Most of its bugs
// need only one fault. So a hunt first goes through a list, and draws only then.

// step is a group of faults, after which a run waits for the recovery. Its times count from its beginning.
type step []schedule.Event

// chapter is the steps of one run of the list.
type chapter struct {
	about string
	steps []step
}

const (
	down    = 3 * time.Second
	stalled = 5 * time.Second // longer than most timeouts of requests
	// After a pause, a worker is busy with its backlog. A kill at this time meets a job in progress.
	backlog = 400 * time.Millisecond
	stepGap = time.Second // between two steps, beside the wait for the recovery
)

func event(at, lasts time.Duration, kind fault.Kind, target fault.Target, params ...string) schedule.Event {
	e := schedule.Event{When: schedule.At(at), For: lasts, Fault: fault.Fault{Kind: kind, Target: target}}
	for _, pair := range params {
		name, value, _ := strings.Cut(pair, "=")
		if e.Fault.Params == nil {
			e.Fault.Params = map[string]string{}
		}
		e.Fault.Params[name] = value
	}
	return e
}

func namesOf(containers []application.Container) (names []string) {
	for _, c := range containers {
		names = append(names, c.Name)
	}
	return names
}

// all returns the target for all replicas of a service.
func (s *Space) all(service string) fault.Target {
	return fault.Named(namesOf(s.Application.Of(service)))
}

// each returns a target for each of the first replicas. They may differ, because a proxy prefers one, or one holds a lock.
func (s *Space) each(service string) (targets []fault.Target) {
	const most = 3
	for _, name := range namesOf(s.Application.Of(service)) {
		targets = append(targets, fault.Named([]string{name}))
	}
	return targets[:min(len(targets), most)]
}

func (s *Space) clientsOf(service string) int {
	return len(slices.DeleteFunc(slices.Clone(s.Application.Links), func(l application.Link) bool { return l.Server != service }))
}

// exposure is 0 for a service that only takes its work from others, and otherwise 1.
func (s *Space) exposure(service string) int {
	return min(1, s.clientsOf(service)+len(s.Application.Of(service)[0].Ports))
}

// chapters returns the list. Short runs come first, and among them those at the services on which most others depend.
func (s *Space) chapters() []chapter {
	a := s.Application
	services := a.Services()
	slices.SortStableFunc(services, func(x, y string) int { return s.clientsOf(y) - s.clientsOf(x) })
	// Workers come second, because they hold data that is nowhere else.
	slices.SortStableFunc(services[min(1, len(services)):], func(x, y string) int { return s.exposure(x) - s.exposure(y) })
	var processes, pairs, links, long []chapter
	moves := chapter{about: "new addresses"}
	for _, name := range services {
		all, serves := s.all(name), s.clientsOf(name) > 0
		processes = append(processes, chapter{"each fault at " + name, s.atService(name)})
		if a.Of(name)[0].Movable && (serves || len(a.Links) == 0) {
			moves.steps = append(moves.steps, step{event(0, time.Second, fault.NewAddress, all)})
		}
		if serves { // its clients may give up
			long = append(long, chapter{"long absence of " + name, []step{{event(0, application.Long, fault.Crash, all)}}})
		}
		if !serves || len(a.Load) > 0 { // its work goes to another replica, or its clients repeat requests that it still executes
			long = append(long, chapter{"long pause of " + name, []step{{event(0, application.Long, fault.Pause, s.each(name)[0])}}})
		}
		both := chapter{about: "faults at " + name + " and its clients"}
		for _, l := range a.Links {
			if l.Server == name {
				both.steps = append(both.steps, s.atBothEnds(l)...)
			}
		}
		pairs = append(pairs, both)
	}
	for _, l := range a.Links {
		links = append(links, chapter{"each fault at " + l.String(), s.atLink(l)})
		cut := event(0, application.Long, fault.Partition, s.all(l.Server), "from="+string(s.all(l.Client)))
		long = append(long, chapter{"long cut of " + l.String(), []step{{cut}}})
	}
	return slices.Concat(processes, []chapter{moves}, pairs, links, long, s.namedChapters())
}

func (s *Space) atService(name string) []step {
	all, serves, loaded := s.all(name), s.clientsOf(name) > 0, len(s.Application.Load) > 0
	steps := []step{{event(0, down, fault.Crash, all)}}
	for _, one := range s.each(name) {
		steps = append(steps, step{event(0, stalled, fault.Pause, one)})
	}
	if serves && loaded {
		steps = append(steps, stutter(s.each(name)[0]))
	}
	steps = append(steps, step{event(0, stalled, fault.Pause, all), event(stalled+backlog, time.Second, fault.Crash, all)})
	if !serves && loaded { // it may drop the jobs that it has fetched ahead
		return append(steps, step{event(0, down, fault.Pause, all), event(down+backlog, time.Second, fault.Crash, all, "signal=TERM")},
			step{event(0, time.Second, fault.Crash, all, "signal=TERM")})
	}
	return append(steps, step{event(0, time.Second, fault.Crash, all, "signal=TERM")})
}

// atBothEnds returns the steps in which a client fails while its server does.
func (s *Space) atBothEnds(l application.Link) []step {
	server, client := s.all(l.Server), s.all(l.Client)
	// After a restart of the machine, the engine ignores depends_on.
	steps := []step{{event(0, stalled+time.Second, fault.Crash, server), event(backlog, time.Second, fault.Crash, client)}}
	if len(s.Application.Load) > 0 { // the client dies in the middle of its work: after a commit, and before the message about it
		steps = append(steps, step{event(0, down, fault.Pause, server), event(2*backlog, down, fault.Crash, client)})
	}
	return steps
}

func (s *Space) atLink(l application.Link) []step {
	server, from := s.all(l.Server), "from="+string(s.all(l.Client))
	steps := []step{
		// TCP mends a connection after a cut. If the server has restarted behind it, a client that only waits is never told. The pause
		// makes clients wait whose requests have arrived, so that they have nothing to send again.
		{event(0, down, fault.Pause, server), event(down/2, 2*stalled, fault.Partition, server, from),
			event(stalled, time.Second, fault.Crash, server)},
		{event(0, stalled, fault.Reset, server, from)},
		{event(0, stalled, fault.Partition, server, from)},
	}
	if len(s.Application.Load) > 0 { // at some moment, the answer comes just after the client has tried again
		steps = append(steps, step{event(0, 3*stalled, fault.Delay, server, from, "direction=out", "delay=2.5s", "grow=15s")})
	}
	return steps
}

// stutter pauses a service several times. Each pause holds all requests, so that the next one meets them at their next call.
func stutter(target fault.Target) (events step) {
	var at time.Duration
	for _, gap := range []time.Duration{10, 40, 100, 0} {
		events = append(events, event(at, down, fault.Pause, target))
		at += down + gap*time.Millisecond
	}
	return events
}

// listed are the types of faults in the list.
var listed = []fault.Kind{fault.Crash, fault.Pause, fault.NewAddress, fault.Reset, fault.Partition, fault.Delay}

// namedChapters returns a run for each element of Only that the list lacks: a whole fault, or another type at each service.
func (s *Space) namedChapters() (chapters []chapter) {
	for _, text := range s.Only {
		c := chapter{about: text}
		if kind := fault.Kind(text); !slices.Contains(fault.Kinds(), kind) {
			f, _ := fault.ParseFault(text) // New has checked it
			c.steps = []step{{{For: stalled, Fault: f}}}
		} else if !slices.Contains(listed, kind) || kind == fault.Delay && len(s.Application.Load) == 0 {
			for _, name := range s.Application.Services() {
				c.steps = append(c.steps, step{event(0, stalled, kind, s.all(name))})
			}
		}
		chapters = append(chapters, c)
	}
	return chapters
}

// manyNodes keeps the promises about majorities away from an application.
const manyNodes = 99

// fitApplication is New for an application.
func (s *Space) fitApplication() (*Space, error) {
	c := cluster{nodes: namesOf(s.Application.Containers), forms: map[fault.Kind][]fault.Fault{}, deck: make([]card, 20)}
	left := map[string][]string{} // by reason
	unfit := func(e schedule.Event) bool {
		why := s.refusesAtService(e.Fault)
		if why != "" {
			left[why] = fault.Union(left[why], []string{string(e.Fault.Kind)})
		}
		return why != ""
	}
	for _, chapter := range s.chapters() {
		chapter.steps = slices.DeleteFunc(chapter.steps, func(events step) bool { return slices.ContainsFunc(events, unfit) })
		for _, e := range slices.Concat(chapter.steps...) {
			c.forms[e.Fault.Kind] = append(c.forms[e.Fault.Kind], e.Fault)
		}
		if len(chapter.steps) > 0 {
			s.list = append(s.list, chapter)
		}
	}
	for why, kinds := range left {
		s.Gaps = append(s.Gaps, Gap{humanize.List(kinds), why})
	}
	slices.SortFunc(s.Gaps, func(a, b Gap) int { return cmp.Compare(a.Why, b.Why) })
	if len(s.list) == 0 {
		return nil, s.nothing()
	}
	s.clusters = []cluster{c}
	const unlinked = "connections that the first run did not show"
	if why := s.Application.Unlinked; why != "" {
		s.Gaps = append(s.Gaps, Gap{unlinked, why})
	} else if len(s.Application.Load) == 0 {
		s.Gaps = append(s.Gaps, Gap{unlinked, "many are opened only for a request; add a load to x-raftlab"})
	}
	s.Gaps = append(s.Gaps, Gap{"faults of disks, clocks, memory and names",
		"a hunt of an application tries them only if --faults names them"})
	return s, nil
}

func (s *Space) refusesAtService(f fault.Fault) string {
	if len(s.Only) > 0 && !slices.ContainsFunc(s.Only, func(text string) bool {
		whole, _ := fault.ParseFault(text)
		return text == string(f.Kind) || whole.String() == f.String()
	}) {
		return "not in --faults"
	}
	if word := s.NotPromised.excludes(f, manyNodes); word != "" {
		return "the settings say that the system does not promise " + word
	}
	if f.Target.NeedsLeader() || fault.Target(f.Params["from"]).NeedsLeader() {
		return "an application has no leader"
	}
	if err := cmp.Or(f.Validate(), s.Possible(f)); err != nil {
		return humanize.Error(err)
	}
	return ""
}

// List returns the runs that a hunt of an application executes before it draws. It is empty for a cluster.
func (s *Space) List(seed uint64) (runs []Run) {
	for _, c := range s.list {
		runs = append(runs, Run{Schedule: s.scheduleOf(c.steps, seed), About: c.about, Listed: true})
	}
	return runs
}

func (s *Space) scheduleOf(steps []step, seed uint64) schedule.Schedule {
	run := schedule.Schedule{Seed: seed, Load: s.Load.Or(application.Load)}
	for _, events := range steps {
		begins := run.End + stepGap
		for _, e := range events {
			e.When.Time += begins - events[0].When.Time
			run.Events, run.End = append(run.Events, e), max(run.End, e.When.Time+e.For)
		}
	}
	run.End += stepGap
	return run
}

// Rest returns a run with the steps that a run of an application has not reached, because it has failed after `begun` faults.
func (s *Space) Rest(run Run, begun int) (Run, bool) {
	var steps []step
	for _, found := range s.Application.Steps(run.Schedule.Events) {
		if found.First > begun {
			steps = append(steps, run.Schedule.Events[found.First-1:found.Last])
		}
	}
	return Run{Schedule: s.scheduleOf(steps, run.Schedule.Seed), About: run.About, Listed: true}, begun > 0 && len(steps) > 0
}

// drawSteps returns some short steps of the list with other lengths and replicas. In one run of three, two services fail at once.
func (s *Space) drawSteps(seed uint64) Run {
	r := schedule.Random(seed, runStream)
	var short, single, steps []step
	for _, c := range s.list {
		for _, events := range c.steps {
			if events[0].For < application.Long {
				short = append(short, events)
			}
			if f := events[0].Fault; len(events) == 1 && events[0].For < application.Long && f.Kind.Type().Impact.StopsProcess() {
				single = append(single, events)
			}
		}
	}
	for range 3 + r.IntN(2) {
		steps = append(steps, s.vary(pick(r, short), r))
	}
	if len(single) > 0 && r.IntN(3) == 0 {
		a, b := pick(r, single)[0], pick(r, single)[0]
		a.For, b.When.Time = 2*stalled, time.Duration(1+r.IntN(8))*time.Second
		if both := (step{a, b}); s.Application.Steps(both)[0].Target == "" {
			steps[0] = both
		}
	}
	run := Run{Schedule: s.scheduleOf(steps, seed)}
	var names []string
	for _, found := range s.Application.Steps(run.Schedule.Events) {
		names = append(names, cmp.Or(strings.TrimSpace(fmt.Sprint(found.Name, " ", found.Target)), "two services at once"))
	}
	run.About = strings.Join(names, "; ")
	return run
}

// vary stretches the faults of a step, changes the gaps between those that follow each other, and may choose another replica.
func (s *Space) vary(events step, r *rand.Rand) (varied step) {
	factor := pick(r, []float64{0.5, 0.8, 1, 1.5, 2.5})
	stretch := func(d time.Duration) time.Duration { return time.Duration(float64(d) * factor).Round(time.Millisecond) }
	target := events[0].Fault.Target
	if service := s.Application.Steps(events)[0].Target; len(s.Application.Of(service)) > 1 && !s.speltOut(events[0].Fault.Kind) {
		target = pick(r, []fault.Target{s.all(service), fault.Named([]string{pick(r, s.Application.Of(service)).Name})})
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
