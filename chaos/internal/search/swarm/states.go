package swarm

import (
	"slices"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/schedule"
)

// State is a condition of a cluster in which a run strikes. Most states concern one node, the subject.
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
	Elected    State = "just elected"
	InCommand  State = "in a command"
	InHandover State = "in a handover"
	InChange   State = "in a change of members"
)

// card says how a run reaches a state.
type card struct {
	state State
	share int                    // number of runs in a round
	opens func(fault.Fault) bool // reports whether a fault leads into the state; nil if none is needed
	reach func(*episode) window  // adds the faults that lead into the state
	least int                    // number of nodes in the smallest cluster that has the state
	// Any strike can follow, at any role. But most runs cannot afford to try all of them equally, so each also has one of these types, at
	// these roles: they destroy what is at stake in the state.
	threats []fault.Kind
	roles   []role
	onDisk  bool     // the work of the state is on the disk, so most kills wait for a call of the file system
	suits   []string // see drawing.suits
}

var (
	restartKinds = []fault.Kind{fault.Crash, fault.Crash, fault.PowerCut}
	hardKinds    = []fault.Kind{fault.Crash, fault.PowerCut, fault.Partition, fault.Pause}
)

var cards = []card{
	{state: Plain, share: 4, reach: (*episode).plain,
		threats: slices.Concat(restartKinds, hardKinds), roles: []role{ownRole}},
	// A restart or a partition would drop the late messages.
	{state: Slowed, share: 4, opens: func(f fault.Fault) bool { return slows(f.Kind) }, reach: (*episode).slowed,
		threats: []fault.Kind{fault.OneWay, fault.OneWay, fault.Pause}, roles: []role{subjectRole}},
	{state: UnderFault, share: 2, opens: func(f fault.Fault) bool { return f.Kind != fault.Command && !changesMembers(f.Kind) },
		reach: (*episode).during, threats: hardKinds, roles: []role{ownRole, otherRole}},
	{state: FarBehind, share: 2, least: 3, opens: keepsAway, reach: (*episode).farBehind,
		threats: []fault.Kind{fault.PowerCut, fault.PowerCut, fault.Crash}, roles: []role{othersRole}},
	{state: CatchingUp, share: 2, least: 3, opens: keepsAway, reach: (*episode).catchingUp,
		threats: hardKinds, roles: []role{subjectRole, otherRole}},
	// A stream must go on after its node has skipped a part of the log.
	{state: Receiving, share: 2, least: 3, opens: keepsAway, reach: (*episode).receiving,
		threats: restartKinds, roles: []role{subjectRole, otherRole}, onDisk: true, suits: []string{"watch", "watch", "registers"}},
	{state: Restarted, share: 2, opens: func(f fault.Fault) bool { return hard(f.Kind) && kills(f.Kind) }, reach: (*episode).after,
		threats: restartKinds, roles: []role{subjectRole, subjectRole, otherRole}, onDisk: true},
	{state: Damaged, share: 3, least: 3, opens: func(f fault.Fault) bool { return damages(f.Kind) }, reach: (*episode).damaged,
		threats: []fault.Kind{fault.Crash}, roles: []role{othersRole}},
	{state: Elected, share: 2, least: 3, opens: deposes, reach: (*episode).elected,
		threats: hardKinds, roles: []role{subjectRole}},
	{state: InCommand, share: 3, opens: func(f fault.Fault) bool { return f.Kind == fault.Command }, reach: (*episode).during,
		threats: restartKinds, roles: []role{subjectRole}, onDisk: true},
	{state: InHandover, share: 1, least: 3, opens: func(f fault.Fault) bool { return f.Kind == fault.Transfer }, reach: (*episode).handover,
		threats: []fault.Kind{fault.Partition, fault.Pause}, roles: []role{subjectRole}},
	{state: InChange, share: 2, opens: func(f fault.Fault) bool { return changesMembers(f.Kind) }, reach: (*episode).inChange,
		threats: hardKinds, roles: []role{ownRole, otherRole}},
}

// slows reports whether a fault leaves its nodes running and connected, but late.
func slows(kind fault.Kind) bool {
	return slices.Contains([]fault.Kind{fault.Delay, fault.Hold, fault.DiskSlow, fault.DiskHang, fault.CPU}, kind)
}

func damages(kind fault.Kind) bool {
	return kind == fault.BitFlip || kind.Type().Impact.Forgets
}

func changesMembers(kind fault.Kind) bool {
	return kind.Type().Impact.Members != fault.Unchanged && !damages(kind)
}

// keepsAway reports whether a fault takes one node out of the cluster.
func keepsAway(f fault.Fault) bool {
	return hard(f.Kind) && f.Kind != fault.OneWay && single(f.Target) && f.Params["from"] == ""
}

// deposes reports whether an election must follow the fault.
func deposes(f fault.Fault) bool {
	return f.Target == fault.Leader && (keepsAway(f) || f.Kind == fault.Transfer && f.Params["first"] == "")
}

// window is the time in which a state holds, as far as a plan can know it.
type window struct {
	from, lasts time.Duration
	// signal is what the first strike waits for. It is AtTime if the plan alone decides.
	signal schedule.Signal
	// strikes is the largest number of strikes. Each follows the heal of the last one, which has brought the state back or left it.
	strikes int
	// holds is true if the last fault that leads into the state must outlast the strikes.
	holds bool
}

// recent is how long a node counts as just restarted or just elected. Within this time after a heal, the lab waits for no recovery.
const recent = 500 * time.Millisecond

// soon is the length of a window that begins with a heal or an election.
const soon = recent - 50*time.Millisecond

func (e *episode) plain() window { return window{from: e.at, strikes: 1} }

// during is the time in which a fault is in force. The end matters most, because no later step of the fault repairs what a strike leaves.
func (e *episode) during() window {
	first := e.open()
	w := window{from: e.at, lasts: first.For, strikes: 2}
	if e.r.IntN(2) == 0 {
		w.lasts = min(first.For, 100*time.Millisecond)
		w.from, w.strikes = ends(first)-w.lasts, 1
	}
	return w
}

// after is the time just after the heal of a fault.
func (e *episode) after() window {
	return window{from: ends(e.open()), lasts: soon, strikes: 3}
}

// slowed leaves the time in which late answers cause late requests. Messages and work from before a strike then take effect after it.
func (e *episode) slowed() window {
	first := e.open()
	if growing(first.Fault) {
		return window{from: ends(first), strikes: 1, holds: true}
	}
	return window{from: e.at + first.For/2, lasts: first.For / 2, strikes: 2, holds: e.r.IntN(2) == 0}
}

// farBehind is the end of a long absence. If the other nodes fail then, the next majority needs the node that was away.
func (e *episode) farBehind() window {
	const last = 900 * time.Millisecond
	away := e.openFor(between(e.r, 3100, 4500))
	return window{from: ends(away) - last, lasts: last, strikes: 1}
}

func (e *episode) catchingUp() window {
	away := e.openFor(between(e.r, 1500, 3000))
	return window{from: ends(away), lasts: soon, strikes: 4}
}

// receiving keeps a node away until the others have dropped the log that it needs. Many systems keep some thousand entries for such a node,
// and only a flood of writes gets past these. But they keep fewer after a command that compacts, or after a restart, which is much cheaper.
func (e *episode) receiving() window {
	lasts := e.Length * 2 / 5
	if e.flood {
		lasts = e.Length * 2 / 3 // 12 s; after 12.6 s, TCP would wait as long again
	}
	away := e.openFor(lasts)
	if !e.flood && e.named {
		others := fault.Named(e.cast[1:])
		e.help(ends(away)-lasts/5, lasts/10, fault.Fault{Kind: fault.Command, Target: others})
		e.help(ends(away)-lasts/20, lasts/40, fault.Fault{Kind: fault.Crash, Target: others, Params: cleanStop})
	}
	w := window{from: ends(away), lasts: 2 * time.Second, strikes: 5}
	// On one machine, a snapshot arrives in no time, so no client and no strike could meet the node while it receives one.
	late := fault.Fault{Kind: pick(e.r, []fault.Kind{fault.Delay, fault.DiskSlow}), Target: e.subject()}
	late.Params = map[string]string{"delay": pick(e.r, []string{"50ms", "300ms"})}
	if e.help(w.from, 2*w.lasts, late) && e.Leader && e.r.IntN(3) == 0 {
		w.signal = schedule.WhenSnapshot
	}
	return w
}

var cleanStop = map[string]string{"signal": "TERM"}

// damaged mostly begins with a clean stop, which writes snapshots and indexes, and leaves no log that would bring the data back.
func (e *episode) damaged() window {
	stop := between(e.r, 100, 400)
	if e.named && e.r.IntN(4) > 0 && e.help(e.at, stop, fault.Fault{Kind: fault.Crash, Target: e.subject(), Params: cleanStop}) {
		e.at += stop + between(e.r, 500, 900)
	}
	return window{from: ends(e.open()) + pick(e.r, []time.Duration{0, recent}), lasts: soon, strikes: 1}
}

// election is the planned time from the loss of a leader to the election of the next one.
const election = 1500 * time.Millisecond

func (e *episode) elected() window {
	e.openFor(between(e.r, 1000, 1500)) // the lab keeps it in force until the election
	return window{from: e.at + election, lasts: soon / 4, signal: schedule.WhenLeader, strikes: 3}
}

// handover takes milliseconds, unless the leader waits for a successor that is away.
func (e *episode) handover() window {
	if e.r.IntN(4) == 0 || !e.possible(toLost) {
		return window{from: e.open().When.Time, lasts: 60 * time.Millisecond, strikes: 1}
	}
	offered, lasts := e.at+between(e.r, 100, 600), between(e.r, 300, 3500)
	away := fault.Fault{Kind: pick(e.r, e.threats), Target: fault.Follower}
	e.help(e.at, offered-e.at+lasts+between(e.r, 400, 1400), away)
	e.help(offered, lasts, toLost)
	return window{from: offered + lasts - 100*time.Millisecond, strikes: 1}
}

var toLost = fault.Fault{Kind: fault.Transfer, Target: fault.Leader, Params: map[string]string{"first": "lost"}}

// inChange is the beginning or the end of a fault that changes the members. Only then does the change run.
func (e *episode) inChange() window {
	first := e.open()
	return window{from: pick(e.r, []time.Duration{e.at, ends(first) - soon}), lasts: soon, strikes: 2}
}
