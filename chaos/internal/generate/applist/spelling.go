package applist

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/chaos/schedule"
	"raftlab/internal/host/ownname"
)

// This file spells the names of Faults as faults of a schedule, so that a single run and the hunt of a cluster take them too.

// kill is a listed fault, and also a word for the type crash: see fault.KindOf.
const kill = "kill"

// listedEvents returns those of a listed fault by the clock. Only the faults of a connection use `client`, which may be empty.
func listedEvents(name string, server, client fault.Target) []schedule.Event {
	again := server
	if server.Names() == nil { // a word such as `one` would be drawn anew
		again = fault.Same
	}
	var from []string
	if client != "" {
		from = []string{"from=" + string(client)}
	}

	return map[string][]schedule.Event{
		"kill":        {event(0, down, fault.Crash, server)},
		"stop":        {event(0, time.Second, fault.Crash, server, "signal=TERM")},
		"pause":       {event(0, stalled, fault.Pause, server)},
		"new-address": {event(0, time.Second, fault.NewAddress, server)},
		"long-kill":   {event(0, application.Long, fault.Crash, server)},
		"long-pause":  {event(0, application.Long, fault.Pause, server)},
		"busy-stop":   {event(0, time.Second, fault.Crash, server, "signal=TERM")},
		"busy-kill":   {event(0, stalled, fault.Pause, server), event(stalled, time.Second, fault.Crash, again)},

		"reset":    {event(0, stalled, fault.Reset, server, from...)},
		"cut":      {event(0, stalled, fault.Partition, server, from...)},
		"long-cut": {event(0, application.Long, fault.Partition, server, from...)},
		// After a restart of the machine, the engine ignores depends_on.
		"early-start": {
			event(0, stalled+time.Second, fault.Crash, server),
			event(400*time.Millisecond, time.Second, fault.Crash, cmp.Or(client, fault.Other)),
		},
		// TCP repairs a connection after a cut. If the server has restarted behind it, a client that only waits is never told. The pause
		// makes clients wait whose requests have arrived, so that they have nothing to send again.
		"hidden-restart": {
			event(0, down, fault.Pause, server),
			event(down/2, 2*stalled, fault.Partition, again, from...),
			event(stalled, time.Second, fault.Crash, again),
		},
	}[name]
}

// needsCrowd reports whether a listed fault comes under many requests at once.
func needsCrowd(name string) bool { return name == "busy-stop" || name == "busy-kill" }

// LoadFor returns what the elements of --faults ask of the load.
func LoadFor(items []string) (load schedule.Load) {
	for _, item := range items {
		name, _, _ := listedItem(item)
		if needsCrowd(name) {
			load.Clients = crowdClients
		}
	}
	return load
}

// IsListed reports whether an element of --faults begins with a name that is no type of faults, such as "kill db". With parameters,
// kill is the type crash.
func IsListed(item string) bool {
	name, rest, _ := strings.Cut(item, " ")
	isCrash := name == kill && strings.Contains(rest, "=")
	return slices.Contains(OwnNames(), name) && !isCrash
}

// spell returns the events of such an element: "kill", "kill db", "long-cut at api → db" or "step-close". It finds the replicas of a
// service in `known`, which is nil for a cluster.
func spell(item string, known *application.Record) ([]schedule.Event, error) {
	name, where, _ := listedItem(item)
	for _, strike := range strikesAt(steps.Step{Nth: 1}) {
		switch {
		case strike.Label() != name:
			continue
		case known == nil:
			return nil, fmt.Errorf("%s is a fault at a step, and only an application has steps", name)
		case where != "":
			return nil, fmt.Errorf("here, %s goes to all steps in turn; to name one, use the type step: see `%s list step`", name, ownname.Command())
		case strike.Fault == steps.Truncate:
			strike = truncationAt(strike.Step)
		}
		return entryOf(strike).Events, nil
	}

	client, server, isLink := strings.Cut(strings.ReplaceAll(where, "->", "→"), "→")
	if !isLink {
		server = cmp.Or(where, string(fault.One))
		client = ""
	}
	isOfLink := func(f Fault) bool { return f.Name == name && f.Where == eachConnection }
	if isLink && !slices.ContainsFunc(Faults, isOfLink) {
		return nil, fmt.Errorf("%s applies to a service, not a connection", name)
	}

	events := listedEvents(name, targetOf(server, known), targetOf(client, known))
	for _, e := range events {
		if err := e.Fault.Validate(); err != nil {
			return nil, fmt.Errorf("%s: %w", item, err)
		}
	}
	return events, nil
}

func targetOf(text string, known *application.Record) fault.Target {
	text = strings.TrimSpace(text)
	if known == nil || len(known.Of(text)) == 0 {
		return fault.Target(text)
	}
	return fault.Named(namesOf(known.Of(text)))
}

// InTurn returns a schedule that has the elements of --faults one after the other, as a hunt has its entries. It has each at least once,
// and repeats them while they fit into `total`. `parse` returns the faults for which an element that is not listed stands. `known` is
// nil for a cluster.
func InTurn(items []string, known *application.Record, parse func(string) ([]fault.Fault, error), total time.Duration,
	seed uint64) (schedule.Schedule, error) {
	r := schedule.Random(seed, runStream)
	eventsAt := func(item string) ([]schedule.Event, error) {
		if IsListed(item) {
			return spell(item, known)
		}
		faults, err := parse(item)
		if err != nil {
			return nil, err
		}
		return []schedule.Event{{For: stalled, Fault: pick(r, faults)}}, nil
	}

	plan := ledger.Plan{Load: LoadFor(items)}
	var run schedule.Schedule
	for n := 0; ; n++ {
		item := items[n%len(items)]
		events, err := eventsAt(item)
		if err != nil {
			return run, err
		}
		isRepeat := n >= len(items)
		if isRepeat && events[0].Fault.Kind == fault.AtStep { // it takes as long as its requests need
			return run, nil
		}

		plan.Batches = append(plan.Batches, ledger.FaultBatch{{Events: events}})
		longer := plan.Schedule(seed)
		if isRepeat && longer.End > total {
			return run, nil
		}
		run = longer
	}
}

// ForCluster replaces the listed names among the elements of --faults. The hunt of a cluster draws the lengths, the overlaps and the load
// by itself, so it takes only a name that says nothing about them.
func ForCluster(items []string) (spelt []string, _ error) {
	for _, item := range items {
		if !IsListed(item) {
			spelt = append(spelt, item)
			continue
		}

		events, err := spell(item, nil)
		if err != nil {
			return nil, err
		}
		name, where, _ := listedItem(item)
		first := events[0]
		switch {
		case len(events) > 1 || first.For >= application.Long || needsCrowd(name):
			return nil, fmt.Errorf("a cluster hunt picks durations, overlaps and loads itself; instead of %s, write %s, "+
				"or use `%s run --faults %[1]s`", name, first.Fault.Kind, ownname.Command())
		case where == "" && len(first.Fault.Params) == 0:
			spelt = append(spelt, string(first.Fault.Kind))
		default:
			spelt = append(spelt, first.Fault.String())
		}
	}
	return spelt, nil
}
