package swarm

import (
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/schedule"
)

// State is a condition of a cluster in which a timed run strikes. Most states concern one node.
type State string

const (
	Plain      State = "plain"
	Slowed     State = "slowed"
	UnderFault State = "under a fault"
	FarBehind  State = "far behind"
	CatchingUp State = "catching up"
	Receiving  State = "receiving a snapshot"
	Restarted  State = "just restarted"
	Damaged    State = "just damaged"
	InCommand  State = "in a command"
)

// stateRule says how a run reaches a state, and what it does there.
type stateRule struct {
	state    State
	weight   int                    // number of runs in a round
	nodesMin int                    // size of the smallest cluster that has the state
	isSetup  func(fault.Fault) bool // reports whether a template leads into the state; nil if the state needs no fault
	reach    func(*attempt) window  // adds the setup to an attempt

	// Any strike can follow, at any target. But a hunt cannot afford to try all of them equally, so each run also has one of the dangerous
	// types, at these targets. They destroy what is at stake in the state.
	dangerous []fault.Kind
	targets   []targeting

	oneAttempt       bool     // a second attempt would double the cost of a run
	sparesNodes      bool     // a bare majority can reach the state: see absence.go
	setupNeedsWrites bool     // they leave a node behind, or are the messages that come late
	onDisk           bool     // the work of the state is on the disk, so most kills wait for a call of the file system
	suits            []string // see typeRule.suits
}

var (
	restartKinds = []fault.Kind{fault.Crash, fault.Crash, fault.PowerCut}
	hardKinds    = []fault.Kind{fault.Crash, fault.PowerCut, fault.Partition, fault.Pause}
)

var stateRules = []stateRule{
	{
		state: Plain, weight: 4, reach: (*attempt).plain, sparesNodes: true,
		dangerous: slices.Concat(restartKinds, hardKinds), targets: []targeting{asInTemplate},
	},
	{
		state: Slowed, weight: 4, reach: (*attempt).slowed, setupNeedsWrites: true, sparesNodes: true,
		isSetup: func(f fault.Fault) bool { return slows(f.Kind) },
		// A restart or a partition would drop the late messages.
		dangerous: []fault.Kind{fault.OneWay, fault.OneWay, fault.Pause}, targets: []targeting{nodeInState},
	},
	{
		state: UnderFault, weight: 2, reach: (*attempt).during, sparesNodes: true,
		isSetup:   func(f fault.Fault) bool { return f.Kind != fault.Command && !changesMembers(f.Kind) },
		dangerous: hardKinds, targets: []targeting{asInTemplate, oneOtherNode},
	},
	{
		state: FarBehind, weight: 2, nodesMin: 3, reach: (*attempt).farBehind, isSetup: keepsAway, setupNeedsWrites: true,
		dangerous: []fault.Kind{fault.PowerCut, fault.PowerCut, fault.Crash}, targets: []targeting{allOtherNodes},
	},
	{
		state: CatchingUp, weight: 2, nodesMin: 3, reach: (*attempt).catchingUp, isSetup: keepsAway, setupNeedsWrites: true,
		dangerous: hardKinds, targets: []targeting{nodeInState, oneOtherNode},
	},
	{
		state: Receiving, weight: 2, nodesMin: 3, reach: (*attempt).receiving, isSetup: keepsAway, oneAttempt: true, setupNeedsWrites: true,
		dangerous: restartKinds, targets: []targeting{nodeInState, oneOtherNode}, onDisk: true,
		suits: []string{"watch", "watch", "registers"}, // a stream must go on after its node has skipped a part of the log
	},
	{
		state: Restarted, weight: 2, reach: (*attempt).restarted, sparesNodes: true,
		isSetup:   func(f fault.Fault) bool { return hard(f.Kind) && kills(f.Kind) },
		dangerous: restartKinds, targets: []targeting{nodeInState, nodeInState, oneOtherNode}, onDisk: true,
	},
	{
		state: Damaged, weight: 3, nodesMin: 3, reach: (*attempt).damaged,
		isSetup:   func(f fault.Fault) bool { return damages(f.Kind) },
		dangerous: []fault.Kind{fault.Crash}, targets: []targeting{allOtherNodes},
	},
	{
		state: InCommand, weight: 3, reach: (*attempt).during, sparesNodes: true,
		isSetup:   func(f fault.Fault) bool { return f.Kind == fault.Command },
		dangerous: restartKinds, targets: []targeting{nodeInState}, onDisk: true,
	},
}

func ruleOf(state State) stateRule {
	return stateRules[slices.IndexFunc(stateRules, func(rule stateRule) bool { return rule.state == state })]
}

// window is the time in which a state holds, as far as a plan can know it.
type window struct {
	from, lasts time.Duration
	// signal is what the first strike waits for. It is AtTime if the plan alone decides.
	signal schedule.Signal
	// Each of at most strikesMax strikes follows the heal of the last one, which has brought the state back or left it.
	strikesMax int
	// outlasts is true if the last fault of the setup must stay in force until the strikes have ended.
	outlasts bool
}

// stateSurvives reports whether the state holds again after a strike. A long strike ends a state.
// A change of the members is long whatever its plan says, because a new node must catch up.
func stateSurvives(strike schedule.Event) bool {
	keepsMembers := strike.Fault.Kind.Type().Impact.Members == fault.Unchanged
	return keepsMembers && strike.For < 2*time.Second
}

// recent is how long a node counts as just restarted. Within this time after a heal, the lab waits for no recovery.
const recent = 500 * time.Millisecond

// soon is the length of a window that begins with a heal.
const soon = recent - 50*time.Millisecond

func (a *attempt) plain() window { return window{from: a.at, strikesMax: 1} }

// during is the time in which a fault is in force. The end matters most, because no later step of the fault repairs what a strike leaves.
func (a *attempt) during() window {
	setup := a.addSetup()
	if oneIn(a.r, 2) {
		end := min(setup.For, 100*time.Millisecond)
		return window{from: ends(setup) - end, lasts: end, strikesMax: 1}
	}
	return window{from: a.at, lasts: setup.For, strikesMax: 2}
}

func (a *attempt) restarted() window {
	return window{from: ends(a.addSetup()), lasts: soon, strikesMax: 3}
}

// slowed leaves the time in which late answers cause late requests. Messages and work from before a strike then take effect after it.
func (a *attempt) slowed() window {
	setup := a.addSetup()
	if growing(setup.Fault) {
		return window{from: ends(setup), strikesMax: 1, outlasts: true}
	}
	return window{from: a.at + setup.For/2, lasts: setup.For / 2, strikesMax: 2, outlasts: oneIn(a.r, 2)}
}

// farBehind is the end of a long absence. If the other nodes fail then, the next majority needs the node that was away.
func (a *attempt) farBehind() window {
	const end = 900 * time.Millisecond
	away := a.addSetupFor(between(a.r, 3100, 4500))
	return window{from: ends(away) - end, lasts: end, strikesMax: 1}
}

func (a *attempt) catchingUp() window {
	away := a.addSetupFor(between(a.r, 1500, 3000))
	return window{from: ends(away), lasts: soon, strikesMax: 4}
}

// receiving keeps a node away until the others have dropped the log that it needs. Many systems keep some thousand entries for such a node,
// and only a flood of writes gets past these. But they keep fewer after a command that compacts, or after a restart, which is much cheaper.
func (a *attempt) receiving() window {
	lasts := a.Length * 2 / 5
	if a.flood {
		lasts = a.Length * 2 / 3 // 12 s; after 12.6 s, TCP would wait as long again
	}
	back := ends(a.addSetupFor(lasts))

	if !a.flood && a.named {
		others := fault.Named(a.order[1:])
		a.addIfPossible(back-lasts/5, lasts/10, fault.Fault{Kind: fault.Command, Target: others})
		a.addIfPossible(back-lasts/20, lasts/40, fault.Fault{Kind: fault.Crash, Target: others, Params: cleanStop})
	}

	// On one machine, a snapshot arrives in no time, so no client and no strike could meet the node while it receives one.
	w := window{from: back, lasts: 2 * time.Second, strikesMax: 5}
	slow := fault.Fault{Kind: pick(a.r, []fault.Kind{fault.Delay, fault.DiskSlow}), Target: a.inState()}
	slow.Params = map[string]string{"delay": pick(a.r, []string{"50ms", "300ms"})}
	slowed := a.addIfPossible(w.from, 2*w.lasts, slow)
	if a.besideStorms { // no strike may waste the flood
		return window{from: back + 2*w.lasts + recent, strikesMax: 1}
	}
	if slowed && a.Leader && oneIn(a.r, 3) {
		w.signal = schedule.WhenSnapshot
	}
	return w
}

var cleanStop = map[string]string{"signal": "TERM"}

// damaged mostly begins with a clean stop, which writes snapshots and indexes, and leaves no log that would bring the data back.
func (a *attempt) damaged() window {
	stop := fault.Fault{Kind: fault.Crash, Target: a.inState(), Params: cleanStop}
	stopped := between(a.r, 100, 400)
	if a.named && !oneIn(a.r, 4) && a.addIfPossible(a.at, stopped, stop) {
		a.at += stopped + between(a.r, 500, 900)
	}

	damage := a.addSetup()
	return window{from: ends(damage) + pick(a.r, []time.Duration{0, recent}), lasts: soon, strikesMax: 1}
}

// election is the planned time from the loss of a leader to the election of the next one.
const election = 1500 * time.Millisecond
