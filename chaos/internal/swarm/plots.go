package swarm

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/schedule"
)

// The patterns in this file give each node a part to play, so they choose the targets themselves.

// possible returns the pattern, or a simpler one if the cluster or the user's choice of faults does not allow it.
func (d *drawer) possible(c card) pattern {
	free := !d.speltOut(c.lead)
	switch c.pattern {
	case relay, heir:
		if !d.named() || c.pattern == heir && !free {
			return chain
		}
	case absence:
		if !free || len(d.nodes) < 3 {
			return burst
		}
	case tear:
		if !free || d.Nameless || d.refuses(d.torn(), d.nodes) != "" {
			return burst
		}
	case interrupt:
		if !free || len(d.forms[fault.Crash]) == 0 || d.speltOut(fault.Crash) || slices.Contains(d.NotPromised, majorityRestarts) { // see blames
			return weaken
		}
	case handover:
		if !free || len(d.nodes) < 3 || len(d.having(d.keepsAway)) == 0 || d.refuses(toLost, d.nodes) != "" {
			return weaken
		}
	}
	return c.pattern
}

func (d *drawer) relay(at time.Duration) []schedule.Event {
	order := d.r.Perm(len(d.nodes))
	group := func(from, to int) (names fault.Target) {
		for _, i := range order[from:to] {
			names += "," + fault.Target(d.nodes[i])
		}
		return names[1:]
	}
	minority := (len(d.nodes) - 1) / 2
	behind := d.aimed(d.event(pick(d.r, d.kinds), at), group(0, minority))
	behind.For = between(d.r, 3000, 4500)
	returns := at + behind.For
	// One node of the majority that has the new writes is hit, and the others are away when it returns.
	hit := d.aimed(d.event(d.kinds[0], returns-between(d.r, 500, 900)), group(minority, minority+1))
	hit.For = returns - hit.When.Time + between(d.r, 0, 200)
	away := d.aimed(d.event(d.kinds[len(d.kinds)-1], hit.When.Time+between(d.r, 0, 300)), group(minority+1, len(d.nodes)))
	away.For = between(d.r, 4000, 8000)
	if len(d.forms[fault.Pause]) > 0 && !d.speltOut(fault.Pause) && d.r.IntN(2) == 0 {
		away.Fault = fault.Fault{Kind: fault.Pause, Target: away.Fault.Target}
	}
	return []schedule.Event{behind, hit, away}
}

// named reports whether faults can name a minority and a majority of the nodes.
func (d *drawer) named() bool { return !d.Nameless && len(d.nodes) >= 3 }

// victim returns a node that is the same in the whole run, so that a majority is never hit.
func (d *drawer) victim() string { return d.nodes[d.s.Seed%uint64(len(d.nodes))] }

func (d *drawer) heir(at time.Duration) (events []schedule.Event) {
	one := d.victim()
	add := func(f fault.Fault, nodes ...string) {
		f.Target = fault.Target(strings.Join(nodes, ","))
		if f.Kind == d.kinds[0] || slices.Contains(d.kinds, f.Kind) && d.refuses(f, d.nodes) == "" {
			events = append(events, schedule.Event{When: schedule.At(at), Fault: f, For: between(d.r, 100, 400)})
			at += events[len(events)-1].For + between(d.r, 500, 900)
		}
	}
	if d.r.IntN(4) > 0 { // a clean stop writes snapshots and indexes, and leaves no log that would bring the data back
		add(fault.Fault{Kind: fault.Crash, Params: map[string]string{"signal": "TERM"}}, one)
	}
	for range 1 + d.r.IntN(3) {
		add(pick(d.r, d.chosen[d.kinds[0]]), one)
	}
	if !slices.Contains(d.NotPromised, majorityRestarts) {
		add(fault.Fault{Kind: fault.Crash}, fault.Except(d.nodes, []string{one})...)
	}
	return events
}

func (d *drawer) interrupt(at time.Duration) []schedule.Event {
	command := schedule.Event{When: schedule.At(at), For: between(d.r, 400, 900),
		Fault: fault.Fault{Kind: fault.Command, Target: fault.One, Params: map[string]string{"pause": "1ms"}}}
	kill := schedule.Event{When: schedule.At(at + command.For - 100*time.Millisecond), For: between(d.r, 400, 600),
		Fault: fault.Fault{Kind: fault.Crash, Target: fault.Same}}
	atCall := kill.Fault
	atCall.Params = map[string]string{pick(d.r, []string{"before", "after"}): "fsync", "nth": strconv.Itoa(1 + d.r.IntN(4))}
	if d.refuses(fault.Fault{Kind: fault.Crash, Target: fault.One, Params: atCall.Params}, d.nodes) == "" {
		kill.Fault = atCall
	}
	return []schedule.Event{command, kill}
}

func (d *drawer) torn() fault.Fault {
	return fault.Fault{Kind: fault.PowerCut, Target: fault.Target(d.victim()), Params: map[string]string{"before": "fsync", "keep": "some", "older": "kept"}}
}

func (d *drawer) tear(at time.Duration) []schedule.Event {
	return []schedule.Event{{When: schedule.At(at), Fault: d.torn(), For: between(d.r, 100, 400)}}
}

// absence fills the whole run.
func (d *drawer) absence(at time.Duration) []schedule.Event {
	away, _ := d.aim(fault.Fault{Kind: d.kinds[0], Target: pick(d.r, []fault.Target{fault.Follower, fault.Follower, fault.Leader})})
	events := []schedule.Event{{When: schedule.At(at), Fault: away, For: d.Length * 2 / 3}} // 12 s; after 12.6 s, TCP would wait as long again
	// On one machine, a snapshot arrives in no time, so no client could meet the node while it catches up.
	late := d.idle(0)
	for _, kind := range []fault.Kind{fault.Delay, fault.DiskSlow} {
		if len(d.forms[kind]) > 0 && !d.speltOut(kind) {
			late.Fault = fault.Fault{Kind: kind, Target: fault.Same, Params: map[string]string{"delay": "300ms"}}
		}
	}
	late.When, late.For = schedule.At(at+events[0].For), d.Length/4
	return append(events, late)
}

var toLost = fault.Fault{Kind: fault.Transfer, Target: fault.Leader, Params: map[string]string{"first": "lost"}}

// keepsAway reports whether a pattern may use the type to take any node out of the cluster, with its memory.
func (d *drawer) keepsAway(kind fault.Kind) bool {
	return (kind == fault.Partition || kind == fault.Pause) && !d.speltOut(kind)
}

func (d *drawer) handover(at time.Duration) []schedule.Event {
	kind := d.kinds[len(d.kinds)-1]
	offer := schedule.Event{When: schedule.At(at + between(d.r, 100, 600)), Fault: toLost, For: between(d.r, 300, 3500)}
	strike := schedule.Event{When: schedule.At(offer.When.Time + offer.For - 100*time.Millisecond), Fault: fault.Fault{Kind: kind, Target: fault.Same}, For: between(d.r, 2000, 3500)}
	away := schedule.Event{When: schedule.At(at), Fault: fault.Fault{Kind: kind, Target: fault.Follower}, For: strike.When.Time - at + between(d.r, 500, 1500)}
	return []schedule.Event{away, offer, strike}
}
