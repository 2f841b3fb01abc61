package swarm

import (
	"maps"
	"slices"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/schedule"
)

// pattern is the way in which the faults of a run follow each other. A run repeats its pattern, each time with other times and nodes.
type pattern string

const (
	// burst repeats one fault as fast as the system recovers. Some windows are so short that only one of a hundred faults hits them.
	burst pattern = "burst"
	// overlap begins a second fault, and sometimes a third, while the first one is in force.
	overlap pattern = "overlap"
	// weaken makes a node slow or busy, and then strikes it. Messages and work from before the strike take effect after it.
	weaken pattern = "weaken"
	// chain strikes just after the end of the previous fault, or after an election: the system is still recovering.
	chain pattern = "chain"
	// relay lets one node fall behind, and then takes away the other nodes, so that the next majority needs that node.
	relay pattern = "relay"
	// heir strikes one node again and again, and then restarts the other nodes, so that this node may lead with what it has left.
	heir pattern = "heir"
	// interrupt ends a node in the middle of a command, and lets clients see what it has left before the next command repairs it.
	interrupt pattern = "interrupt"
	// tear cuts the power of one node in the middle of a write, again and again, so that its repaired files are torn too.
	tear pattern = "tear"
	// absence keeps one node away for so many writes that the others drop the log that it needs.
	absence pattern = "absence"
	// handover offers the leadership to a node that is away, and strikes the leader while it waits for that node.
	handover pattern = "handover"
)

// quiet is the time after the last fault. The run also waits until clients are served, and then reads every key.
const quiet = time.Second

// fill repeats the pattern until the run is long enough.
func (d *drawer) fill(p pattern) {
	episode := map[pattern]func(at time.Duration) []schedule.Event{burst: d.burst, overlap: d.overlap, weaken: d.weaken, chain: d.chain, relay: d.relay,
		heir: d.heir, interrupt: d.interrupt, tear: d.tear, absence: d.absence, handover: d.handover}[p]
	idles := d.r.IntN(5) == 0
	at := between(d.r, 300, 1000)
	// A run in a system that elects slowly has time for a second election, because its start takes as long.
	for refused := 0; at+(d.restartTime()+d.extensions())/2 < d.Length+min(d.extensions(), d.Extension) || len(d.s.Events) == 0; {
		events, extended := episode(at), d.extensions()
		if refused >= 20 { // the types of this run exclude each other
			events = []schedule.Event{d.event(d.kinds[0], at)}
		}
		if !d.add(events) {
			if refused++; refused > 20 {
				break
			}
			continue
		}
		if d.extensions() > extended { // such a system also needs long to notice the heal, and makes its mistakes only then
			d.s.End += d.Extension / 2
		}
		if p == absence {
			break
		}
		refused, at = 0, d.s.End-quiet
		if idles && d.r.IntN(2) == 0 { // a node that is behind must catch up without the help of new writes
			idle := d.idle(max(0, at-between(d.r, 0, 1000)))
			if d.add([]schedule.Event{idle}) {
				at = d.s.End - quiet
			}
		}
		at += between(d.r, 300, 1200) + d.recovery()
	}
}

// restartTime returns how much longer than planned the run will be, because of its restarts.
func (d *drawer) restartTime() (total time.Duration) {
	for _, e := range d.s.Events {
		if restarts(e.Fault) {
			total += d.Restart
		}
	}
	return total
}

func (d *drawer) extensions() (total time.Duration) {
	for _, e := range d.s.Events {
		if hard(e.Fault.Kind) && e.For >= time.Second {
			total += d.Extension
		}
	}
	return total
}

// add adds the events to the schedule, unless the result is not valid.
func (d *drawer) add(events []schedule.Event) bool {
	s := d.s
	s.Events = slices.Clone(s.Events)
	var end time.Duration
	for _, e := range events {
		if types[e.Fault.Kind].once && slices.ContainsFunc(s.Events, func(o schedule.Event) bool { return o.Fault.Kind == e.Fault.Kind }) {
			continue
		}
		if e.When.On == schedule.AtTime {
			end = max(end, e.When.Time+e.For)
		} else {
			end += reaction + e.For
		}
		s.Events = append(s.Events, e)
	}
	if s.End = max(s.End, end+quiet); end == 0 || s.Validate() != nil || s.Fits(d.nodes, d.Services...) != nil || !d.blames(s, d.cluster) {
		return false
	}
	d.s = s
	return true
}

// event returns a fault of the type, with a duration that suits it.
func (d *drawer) event(kind fault.Kind, at time.Duration) schedule.Event {
	f := pick(d.r, d.chosen[kind])
	e := schedule.Event{When: schedule.At(at), Fault: f, For: between(d.r, 2000, 3500)} // long enough for an election
	switch short := d.r.IntN(4); {
	case kills(kind) && (f.Target == fault.All || f.Target == fault.Majority || short < 2):
		e.For = between(d.r, 100, 400)
	case kind == fault.Pause && f.Target == fault.Majority, hard(kind) && short == 0:
		e.For = between(d.r, 500, 1500)
	case kind == fault.DiskHang && short < 2: // the node gives no sign of its failure, so timeouts follow each other
		e.For *= 2
	case kind.Type().Impact.Nodes == fault.Restarting:
		e.For = time.Duration(len(d.nodes)) * 1500 * time.Millisecond
	}
	if growing(f) {
		e.For = f.Duration("grow") + f.Duration("delay") + between(d.r, 0, 1500) // until late answers have caused late requests
	}
	return e
}

func growing(f fault.Fault) bool { return f.Params["grow"] != "" }

func (d *drawer) burst(at time.Duration) []schedule.Event {
	if len(d.kinds) > 1 && d.r.IntN(4) == 0 {
		return []schedule.Event{d.event(d.kinds[1], at)}
	}
	return []schedule.Event{d.event(d.kinds[0], at)}
}

func (d *drawer) overlap(at time.Duration) []schedule.Event {
	order := d.r.Perm(len(d.kinds))
	first := d.event(d.kinds[order[0]], at)
	events := []schedule.Event{first}
	for i := range 1 + d.r.IntN(2) {
		offset := between(d.r, 0, int(first.For.Milliseconds()))
		if d.r.IntN(3) == 0 {
			offset = between(d.r, 0, 100)
		}
		next := d.event(d.kinds[order[(i+1)%len(order)]], at+offset)
		if next.Fault.Target.NeedsLeader() && hard(first.Fault.Kind) && first.Fault.Target != fault.Follower && d.r.IntN(2) == 0 {
			next = d.aimed(next, fault.One) // there may be no leader, and the fault would wait for one
		}
		events = append(events, next)
	}
	slices.SortStableFunc(events, func(a, b schedule.Event) int { return int(a.When.Time - b.When.Time) })
	return events
}

func (d *drawer) weaken(at time.Duration) []schedule.Event {
	soft, strike := d.kinds[0], d.kinds[len(d.kinds)-1]
	if hard(soft) {
		soft, strike = strike, soft
	}
	first := d.event(soft, at)
	second := d.event(strike, at+first.For-between(d.r, 0, int(min(first.For, 1500*time.Millisecond).Milliseconds())))
	if growing(first.Fault) { // the strike lasts until the last late message has arrived
		second.When.Time, second.For = at+first.For, max(second.For, first.Fault.Duration("delay"))
	}
	if soft == fault.Transfer { // takes milliseconds
		second.When.Time = at + between(d.r, 0, 60)
	} else if growing(first.Fault) || d.r.IntN(2) == 0 {
		first.For = second.When.Time + second.For - at
	}
	if first.Fault.Target != fault.All && soft.Type().Impact.Members == fault.Unchanged {
		second = d.aimed(second, fault.Same)
	}
	// A node that hears late and cannot answer acts on old messages. The cut must not drop these messages.
	if opposite := map[string]string{"in": "out", "out": "in"}[first.Fault.Params["direction"]]; strike == fault.OneWay && opposite != "" && !d.speltOut(strike) {
		second.Fault.Params = map[string]string{"direction": opposite}
	}
	return []schedule.Event{first, second}
}

// reaction is the planned time from the end of a fault to the event for which the next fault waits.
const reaction = 500 * time.Millisecond

func (d *drawer) chain(at time.Duration) []schedule.Event {
	events := []schedule.Event{d.event(d.kinds[0], at)}
	for range 1 + d.r.IntN(3) {
		previous := events[len(events)-1]
		next := d.event(pick(d.r, d.kinds), 0)
		next.When = schedule.Trigger{On: schedule.WhenHeal, After: pick(d.r, []time.Duration{0, 20, 100, 300, 600}) * time.Millisecond, Within: previous.For + 3*time.Second}
		target := pick(d.r, []fault.Target{fault.Same, fault.Same, fault.Other})
		if previous.Fault.Kind.Type().Impact.Members != fault.Unchanged { // the node may be gone
			target = fault.One
		}
		switch hit := previous.Fault.Target; {
		case d.Leader && d.r.IntN(8) == 0:
			next.When.On, next.When.After, target = schedule.WhenSnapshot, 0, fault.One
		case d.Leader && (hit == fault.Leader || hit == fault.All) && d.r.IntN(2) == 0:
			next.When.On, next.When.After, target = schedule.WhenLeader, next.When.After/10, fault.Leader
		case hit == fault.All:
			target = next.Fault.Target
			if target.NeedsLeader() {
				target = fault.One
			}
			fallthrough
		case kills(previous.Fault.Kind):
			next.When.On = schedule.WhenRestart
		}
		events = append(events, d.aimed(next, target))
	}
	return events
}

// aimed returns the event with another target. A parameter that selects a link by the
// role of its other end may then select none, so the fault hits all links.
func (d *drawer) aimed(e schedule.Event, target fault.Target) schedule.Event {
	f := e.Fault
	if f.Kind == fault.BitFlip || !hard(f.Kind) && f.Kind.Type().Impact.Nodes != fault.Working || f.Kind == fault.Transfer || d.speltOut(f.Kind) {
		return e // such a fault is only right for the targets in its forms
	}
	if f.Params["from"] != "" {
		f.Params = maps.Clone(f.Params)
		delete(f.Params, "from")
	}
	f.Target = target
	e.Fault = f
	return e
}

// idle returns a time in which the clients send no writes, or nothing at all.
func (d *drawer) idle(at time.Duration) schedule.Event {
	f := fault.Fault{Kind: fault.Idle, Target: fault.All, Params: map[string]string{"writes-only": pick(d.r, []string{"false", "true"})}}
	return schedule.Event{When: schedule.At(at), Fault: f, For: between(d.r, 2000, 4000)}
}
