package swarm

import (
	"reflect"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/schedule"
	"raftlab/internal/sets"
)

// attempt reaches the state of its run once, and strikes in it. A run has several, each with other moments, targets and nodes.
type attempt struct {
	*draft
	rule      stateRule     // that of the run, or Plain for an aimed strike that its state excludes
	at        time.Duration // when it begins
	mustAim   bool          // it is the last chance for the aimed strike
	targeting targeting

	// If named is true, the faults name their nodes, and order[0] is the node in the state. Otherwise, that node is the one that the setup
	// has hit, such as the leader.
	named bool
	order []string

	events      []schedule.Event // each has its planned time, even if it waits for a signal
	setupLength int              // number of the first events that are the setup; the strikes follow
}

// drawAttempt draws the faults that lead into a state, and the strikes. Two of three attempts have the dangerous strike.
func (d *draft) drawAttempt(rule stateRule, at time.Duration, mustAim bool) *attempt {
	a := &attempt{draft: d, rule: rule, at: at, mustAim: mustAim, targeting: pick(d.r, anyTargeting)}

	templates := d.aimed
	mayBeDangerous := !mustAim || rule.oneAttempt
	dangerous := mayBeDangerous && len(d.dangerous) > 0 && (len(d.aimed) == 0 || !oneIn(d.r, 3))
	if dangerous {
		templates = d.dangerous
		a.targeting = pick(d.r, rule.targets)
	}
	a.chooseNodes()

	w := rule.reach(a)
	a.setupLength = len(a.events)
	a.addStrikes(templates, w)
	if dangerous && mustAim { // no further attempt follows, so this one has both
		a.addStrikes(d.aimed, window{from: ends(a.last()), lasts: soon, strikesMax: 1})
	}

	if w.outlasts {
		lastSetup := &a.events[a.setupLength-1]
		lastSetup.For = ends(a.last()) - lastSetup.When.Time
	}
	if d.stopsWrites {
		a.stopWrites(w)
	}
	return a
}

// chooseNodes orders the nodes, and decides whether the faults name them.
func (a *attempt) chooseNodes() {
	a.order = a.present()
	a.r.Shuffle(len(a.order), reflect.Swapper(a.order))
	if a.fixedNode != "" {
		a.order = sets.Union([]string{a.fixedNode}, a.order)
	}

	needsNames := a.fixedNode != "" || a.targeting == allOtherNodes || a.rule.state == Receiving
	a.named = a.canName() && needsNames
}

func (a *attempt) last() schedule.Event { return a.events[len(a.events)-1] }

// addSetup adds the fault that leads into the state, and returns it.
func (a *attempt) addSetup() schedule.Event { return a.addSetupFor(0) }

// addSetupFor is like addSetup, but sets the duration unless it is zero.
func (a *attempt) addSetupFor(lasts time.Duration) schedule.Event {
	e := a.newEvent(pick(a.r, a.setup), a.at)
	if a.named && (single(e.Fault.Target) || damages(e.Fault.Kind)) {
		e.Fault = a.withTarget(e.Fault, a.inState(), true)
	}
	if lasts > 0 {
		e.For = lasts
	}

	a.events = append(a.events, e)
	return e
}

// addIfPossible adds a further fault to the setup, and returns false if the run cannot have it.
func (a *attempt) addIfPossible(at, lasts time.Duration, f fault.Fault) bool {
	if !a.possible(f) {
		return false
	}
	a.events = append(a.events, schedule.Event{When: schedule.At(at), For: lasts, Fault: f})
	return true
}

// possible reports whether the run may have a fault that is none of the templates of its type.
func (d *draft) possible(f fault.Fault) bool {
	if f.Target == fault.Same {
		f.Target = fault.One
	}
	return d.has(f.Kind) && !d.speltOut(f.Kind) && d.refuses(f, d.nodes) == ""
}

// addStrikes puts the first strike at some moment of the window, and each further one soon after the heal of the last.
func (a *attempt) addStrikes(templates []fault.Fault, w window) {
	var setup fault.Fault
	if a.setupLength > 0 {
		setup = a.events[a.setupLength-1].Fault
	}

	at := w.from + moment(a.r, w.lasts)
	count := max(1+a.r.IntN(w.strikesMax), (w.strikesMax+1)/2)
	for n := range count {
		strike := a.newEvent(pick(a.r, templates), at)
		strike.Fault = a.targeted(strike.Fault, setup, n == 0)
		if growing(setup) { // until the last late message has arrived
			strike.For = max(strike.For, setup.Duration("delay"), 2*time.Second)
		}

		awaitsSignal := w.signal != schedule.AtTime && n == 0
		if awaitsSignal {
			strike.When.On = w.signal
			strike.When.After = moment(a.r, soon/4)
			strike.When.Within = 2*election + a.Extension
		}
		a.events = append(a.events, a.divided(strike)...)

		at = ends(a.last()) + moment(a.r, soon)
		if !stateSurvives(strike) {
			return
		}
	}
}

// divided returns the strike, or two parts of a strike at all other nodes. Then a bare majority with the node in the state returns
// first, and must do without the rest.
func (a *attempt) divided(strike schedule.Event) []schedule.Event {
	hitsAllOthers := a.named && strike.Fault.Target == fault.Named(a.order[1:])
	if !hitsAllOthers || a.hasAbsence() || oneIn(a.r, 3) {
		return []schedule.Event{strike}
	}

	rest := schedule.Event{Fault: strike.Fault}
	rest.When = schedule.At(strike.When.Time + moment(a.r, 300*time.Millisecond))
	rest.For = between(a.r, 3000, 6000)
	pause := fault.Fault{Kind: fault.Pause, Target: fault.One}
	if a.possible(pause) && oneIn(a.r, 2) {
		rest.Fault = pause
	}

	majority := len(a.order)/2 + 1
	strike.Fault.Target = fault.Named(a.order[1:majority])
	rest.Fault.Target = fault.Named(a.order[majority:])
	return []schedule.Event{strike, rest}
}
