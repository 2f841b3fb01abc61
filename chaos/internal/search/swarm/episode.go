package swarm

import (
	"maps"
	"slices"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/schedule"
)

// role says which nodes a strike hits.
type role int

const (
	ownRole     role = iota // the target of its form, such as the leader, a follower, a majority or all nodes
	subjectRole             // the node that is in the state
	otherRole               // one of the other nodes
	othersRole              // all other nodes
)

var anyRole = []role{ownRole, ownRole, subjectRole, subjectRole, subjectRole, otherRole, othersRole}

// episode reaches the state of its run once, and strikes in it. A run repeats episodes, each with other moments, roles and nodes.
type episode struct {
	*drawer
	at    time.Duration // when it begins
	forms []fault.Fault // of its strikes
	role  role
	// If named is true, the faults name their nodes, and the subject is the first one of the cast. Otherwise, the subject is what the
	// fault that leads into the state has hit, such as the leader.
	named  bool
	cast   []string
	events []schedule.Event // each has its planned time, even if it waits for a signal
}

// episodeAt returns the faults that lead into the state, and the strikes.
func (d *drawer) episodeAt(at time.Duration) (opening, strikes []schedule.Event) {
	e := &episode{drawer: d, at: at, forms: d.free, role: pick(d.r, anyRole), cast: slices.Clone(d.nodes)}
	if len(d.threat) > 0 && (len(d.free) == 0 || d.r.IntN(3) > 0) {
		e.forms, e.role = d.threat, pick(d.r, d.roles)
	}
	d.r.Shuffle(len(e.cast), func(i, j int) { e.cast[i], e.cast[j] = e.cast[j], e.cast[i] })
	if d.victim != "" {
		e.cast = fault.Union([]string{d.victim}, e.cast)
	}
	needsLeader := d.state == Elected || d.state == InHandover
	e.named = d.canName() && !needsLeader && (d.victim != "" || e.role == othersRole || d.state == Receiving)
	w := d.reach(e)
	opened := len(e.events)
	e.strike(w)
	if w.holds {
		last := &e.events[opened-1]
		last.For = ends(e.events[len(e.events)-1]) - last.When.Time
	}
	return e.events[:opened], e.events[opened:]
}

// canName reports whether faults can name their nodes. After a change of the members, a name may be gone.
func (d *drawer) canName() bool {
	return !d.Nameless && len(d.nodes) >= 3 && !slices.ContainsFunc(d.kinds(), func(kind fault.Kind) bool {
		return changesMembers(kind) && kind != fault.Leave
	})
}

func (e *episode) subject() fault.Target {
	if e.named {
		return fault.Named(e.cast[:1])
	}
	return fault.Same
}

// open adds the fault that leads into the state.
func (e *episode) open() schedule.Event { return e.openFor(0) }

// openFor is like open, but sets the duration unless it is zero.
func (e *episode) openFor(lasts time.Duration) schedule.Event {
	first := e.event(pick(e.r, e.openers), e.at)
	if e.named && (single(first.Fault.Target) || damages(first.Fault.Kind)) {
		first.Fault = e.aimed(first.Fault, e.subject(), true)
	}
	if lasts > 0 {
		first.For = lasts
	}
	e.events = append(e.events, first)
	return first
}

// help adds a further fault that the state needs, and returns false if the run cannot have it.
func (e *episode) help(at, lasts time.Duration, f fault.Fault) bool {
	if !e.possible(f) {
		return false
	}
	e.events = append(e.events, schedule.Event{When: schedule.At(at), For: lasts, Fault: f})
	return true
}

// possible reports whether the run may have a fault that is none of the forms of its type.
func (d *drawer) possible(f fault.Fault) bool {
	if f.Target == fault.Same {
		f.Target = fault.One
	}
	return len(d.forms[f.Kind]) > 0 && !d.speltOut(f.Kind) && d.refuses(f, d.nodes) == ""
}

// strike adds the strikes. The first one comes at some moment of the window, and each further one soon after the heal of the last.
func (e *episode) strike(w window) {
	var opener fault.Fault
	if len(e.events) > 0 {
		opener = e.events[len(e.events)-1].Fault
	}
	at := w.from + e.moment(w.lasts)
	for n := range max(1+e.r.IntN(w.strikes), w.strikes/2+w.strikes%2) {
		next := e.event(pick(e.r, e.forms), at)
		next.Fault = e.atRole(next.Fault, opener, n)
		if growing(opener) { // until the last late message has arrived
			next.For = max(next.For, opener.Duration("delay"), 2*time.Second)
		}
		if w.signal == schedule.WhenLeader || w.signal != schedule.AtTime && n == 0 {
			next.When.On, next.When.After, next.When.Within = w.signal, e.moment(soon/4), 2*election+e.Extension
		}
		e.events = append(e.events, e.divided(next)...)
		at = ends(e.events[len(e.events)-1]) + e.moment(soon)
		if w.signal == schedule.WhenLeader {
			at += election
		}
		// A long strike ends the state, except that it causes the next election.
		elects := deposes(next.Fault) && (kills(next.Fault.Kind) || next.For >= time.Second)
		if w.signal == schedule.WhenLeader && !elects || w.signal != schedule.WhenLeader && next.For >= 2*time.Second {
			return
		}
	}
}

// moment returns a time below `within`. A protocol has steps of all lengths, so half of the times are spread over the orders of magnitude.
func (d *drawer) moment(within time.Duration) time.Duration {
	if d.r.IntN(2) == 0 {
		within >>= d.r.IntN(8)
	}
	return time.Duration(d.r.Int64N(int64(within) + 1)).Truncate(time.Millisecond)
}

// atRole aims strike number n, from 0, at the role of the episode.
func (e *episode) atRole(f, opener fault.Fault, n int) fault.Fault {
	alone := e.named || single(opener.Target) // the subject is one node
	// A node that hears late and cannot answer acts on old messages. The cut must not drop these messages.
	opposite := map[string]string{"in": "out", "out": "in"}[opener.Params["direction"]]
	if f.Kind == fault.OneWay && e.role == subjectRole && opposite != "" && !e.speltOut(f.Kind) {
		f.Params = map[string]string{"direction": opposite}
	}
	switch {
	case damages(f.Kind) && e.victim != "": // so that a majority is never damaged
		return e.aimed(f, fault.Named([]string{e.victim}), true)
	case e.victim != "" && e.role == ownRole && f.Target == fault.One:
		return e.aimed(f, fault.Named([]string{e.victim}), true)
	case e.role == ownRole, !e.named && opener.Kind == "":
		return f
	case e.role == subjectRole && e.state == Elected:
		return e.aimed(f, fault.Leader, true)
	case e.role == subjectRole:
		return e.aimed(f, e.subject(), alone)
	case e.named && e.role == othersRole && hard(f.Kind):
		return e.aimed(f, fault.Named(e.cast[1:]), false)
	case e.named:
		return e.aimed(f, fault.Named(e.cast[1:2]), true)
	case n == 0:
		return e.aimed(f, fault.Other, true)
	}
	return e.aimed(f, fault.Same, true)
}

// divided returns the strike, or two parts of a strike at all other nodes. Then a bare majority with the subject returns first, and
// must do without the rest.
func (e *episode) divided(strike schedule.Event) []schedule.Event {
	if !e.named || strike.Fault.Target != fault.Named(e.cast[1:]) || e.r.IntN(3) == 0 {
		return []schedule.Event{strike}
	}
	majority := len(e.cast)/2 + 1
	rest := schedule.Event{When: schedule.At(strike.When.Time + e.moment(300*time.Millisecond)), For: between(e.r, 3000, 6000)}
	rest.Fault = strike.Fault
	if paused := (fault.Fault{Kind: fault.Pause, Target: fault.One}); e.possible(paused) && e.r.IntN(2) == 0 {
		rest.Fault = paused
	}
	strike.Fault.Target, rest.Fault.Target = fault.Named(e.cast[1:majority]), fault.Named(e.cast[majority:])
	return []schedule.Event{strike, rest}
}

// aimed returns the fault with another target, if it is right for that target. `alone` says that the target is one node. A parameter that
// selects a link by the role of its other end may then select none, so the fault hits all links.
func (d *drawer) aimed(f fault.Fault, target fault.Target, alone bool) fault.Fault {
	fits := hard(f.Kind) || alone && (single(f.Target) || f.Kind == fault.Command || damages(f.Kind))
	atService := len(fault.Except(f.Target.Names(), d.nodes)) > 0
	relative := target.NeedsPrevious() && (damages(f.Kind) || changesMembers(f.Kind))
	if !fits || atService || relative || f.Kind == fault.Transfer || d.speltOut(f.Kind) {
		return f
	}
	if f.Params["from"] != "" {
		f.Params = maps.Clone(f.Params)
		delete(f.Params, "from")
	}
	f.Target = target
	return f
}

// single reports whether a target is one node.
func single(t fault.Target) bool {
	return t == fault.One || t == fault.Leader || t == fault.Follower || len(t.Names()) == 1
}

// event returns the fault with a duration that suits it. A fault is only long if it needs an election or a timeout.
func (d *drawer) event(f fault.Fault, at time.Duration) schedule.Event {
	e := schedule.Event{When: schedule.At(at), Fault: f, For: between(d.r, 1000, 2000)}
	kind, chance := f.Kind, d.r.IntN(4)
	many := f.Target == fault.All || f.Target == fault.Majority
	switch {
	case growing(f):
		e.For = f.Duration("grow") + f.Duration("delay") + between(d.r, 0, 1500) // until late answers have caused late requests
	case kills(kind) && !changesMembers(kind) && (many || chance > 0):
		e.For = between(d.r, 100, 400)
	case kind == fault.Command, kind == fault.Transfer:
		e.For = between(d.r, 300, 900)
	case kind == fault.Pause && many, hard(kind) && !kills(kind) && chance == 0 && !d.sure:
		e.For = between(d.r, 200, 900)
	case kind == fault.DiskHang: // the node gives no sign of its failure, so timeouts follow each other
		e.For = between(d.r, 2000, 3500) << (chance / 2)
	case kind.Type().Impact.Nodes == fault.Restarting:
		e.For = time.Duration(len(d.nodes)) * 1500 * time.Millisecond
	case hard(kind), kind == fault.Hold, kind.Type().Impact.Timers:
		e.For = between(d.r, 2000, 3000) // long enough for an election
	}
	if kind == fault.Command && len(d.Commands) > 1 && !d.speltOut(kind) && chance < 2 { // otherwise all of them in turn
		e.Fault.Params = maps.Clone(f.Params)
		e.Fault.Params["name"] = pick(d.r, d.Commands)
	}
	return e
}

func growing(f fault.Fault) bool { return f.Params["grow"] != "" }

func ends(e schedule.Event) time.Duration { return e.When.Time + e.For }
