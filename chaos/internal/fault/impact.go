package fault

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// Impact describes how a fault affects the cluster while it is in force. The schedule, the availability check and the coverage
// check depend on the Impact of a fault. The zero value of Impact means that all nodes and links continue to work.
type Impact struct {
	Nodes State
	// Cut returns the links that the fault f cuts if its targets are `nodes`. Cut is nil if the fault type cuts no links.
	Cut      func(f Fault, nodes, members []string) []control.Link
	BadLinks bool // links still carry packets, but delay or lose some
	Clients  bool // clients cannot reach the target nodes
	Limits   bool // the kernel gives the target nodes less CPU time or memory
	Members  Change
	Disk     DiskHarm
	// DiskSize is the size in bytes that the disk of each node must have for the fault. Zero means any size.
	DiskSize int64
	// Later is true if target nodes may end at any time during the fault. Its Action then adds them to Record.Effect and Record.Killed.
	Later bool
	// Forgets is true if target nodes may lose data that they have fsynced, such as votes and entries. Raft does not tolerate this,
	// so a correct system can fail. The scenario `everything` draws no such fault.
	Forgets bool
	// Timers is true if timers of the target nodes fire too early or too late, so that these nodes may start elections.
	Timers bool
	// Directs is true if the fault itself tells the clients what to do, and waits for leaders. Only its parts stop nodes or cut links.
	Directs bool
	// SlowNodes reports whether the fault f can make its target nodes too slow for elections, or for the operations of clients. Nil
	// means no.
	SlowNodes func(f Fault) bool
	// SlowClients reports whether the fault f makes links so bad that operations of clients exceed their timeout. Nil means no.
	SlowClients func(f Fault) bool
}

// slow is a delay of each message or fsync that can prevent elections: two of them exceed the shortest usual election timeout, 150 ms.
const slow = 100 * time.Millisecond

func always(Fault) bool { return true }

// State is the state of the target nodes while the fault is in force.
type State string

const (
	Working    State = ""
	Blocked    State = "blocked"    // the process runs, but the node cannot vote or replicate
	Restarting State = "restarting" // the processes end and start again, one after the other
	Ended      State = "ended"      // the process has ended, or may end
	Paused     State = "paused"     // the process is stopped and will continue
	Isolated   State = "isolated"   // the process runs, but cannot exchange messages with the other nodes
	Removed    State = "removed"    // the process runs, but the node is no member any more
)

// Change is how a fault changes the Raft configuration.
type Change string

const (
	Unchanged Change = ""
	Joins     Change = "joins"   // new nodes are members until the fault is healed
	Leaves    Change = "leaves"  // the target nodes are no longer members after the fault
	Rejoins   Change = "rejoins" // the target nodes join again as new members
)

// DiskHarm is what a fault does to the disks of its target nodes. Promises, excuses and the hunt read it, so a new disk fault needs no
// entry in a list.
type DiskHarm string

const (
	IntactDisk   DiskHarm = ""
	SlowSyncs    DiskHarm = "slow-syncs"    // each fsync takes as long as the parameter `delay` says
	HeldSyncs    DiskHarm = "held-syncs"    // no fsync returns
	IOErrors     DiskHarm = "io-errors"     // calls return EIO
	NoSpace      DiskHarm = "no-space"      // calls return ENOSPC
	LostWrites   DiskHarm = "lost-writes"   // what was not fsynced may be gone
	DamagedFiles DiskHarm = "damaged-files" // what was fsynced has changed
)

// FailsCalls reports whether the disk returns errors, after which a correct node may exit.
func (h DiskHarm) FailsCalls() bool { return h == IOErrors || h == NoSpace }

// DelaysSyncs reports whether an fsync succeeds, but late.
func (h DiskHarm) DelaysSyncs() bool { return h == SlowSyncs || h == HeldSyncs }

// StopsWrites reports whether a running node may be unable to persist anything.
func (h DiskHarm) StopsWrites() bool { return h.FailsCalls() || h == HeldSyncs }

// DiskHarm returns Impact.Disk of the type.
func (k Kind) DiskHarm() DiskHarm { return types[k].Impact.Disk }

// StopsProcess reports whether the fault may stop the processes of its target nodes.
func (i Impact) StopsProcess() bool {
	return slices.Contains([]State{Restarting, Ended, Paused, Removed}, i.Nodes)
}

// StaleLeader reports whether a leader that is a target can still answer clients after another node was elected. Its answers may
// be stale, so the coverage check requires reads from this node.
func (i Impact) StaleLeader() bool {
	return slices.Contains([]State{Paused, Isolated, Removed}, i.Nodes)
}

// HealsAlone reports whether the lab can heal the fault without the help of a node. A failed heal is then a failure of the lab,
// not of the tested system.
func (i Impact) HealsAlone() bool {
	return i.Cut != nil || i.Nodes == Paused || i.BadLinks || i.Clients || i.Limits || i.Directs
}

// Directs returns Impact.Directs of the type.
func (f Fault) Directs() bool { return types[f.Kind].Impact.Directs }

// EndsNodesLater returns Impact.Later of the type.
func (f Fault) EndsNodesLater() bool { return types[f.Kind].Impact.Later }

// MayRestart reports whether the fault or its heal may restart the target nodes.
func (f Fault) MayRestart() bool {
	impact := f.Kind.Type().Impact
	endsProcess := impact.StopsProcess() && impact.Nodes != Paused
	mayEndProcess := f.BreaksDisk() && !f.background()
	return endsProcess || mayEndProcess || impact.Later
}

// Effect lists the nodes and links that do not work because of faults in force. An Effect does not contain nodes and links that
// are only slow.
type Effect struct {
	Down []string       `json:"down,omitempty"` // nodes that cannot vote or replicate
	Cut  []control.Link `json:"cut,omitempty"`  // links that carry no packets, by direction
	// Services lists the services of the cluster that are not nodes, if a fault in force concerns at least one of them.
	Services []string `json:"services,omitempty"`
}

func (f Fault) effect(nodes, members, services []string) (e Effect) {
	impact := f.Kind.Type().Impact
	if slices.Contains([]State{Blocked, Ended, Paused, Removed}, impact.Nodes) {
		e.Down = nodes
	}
	if impact.Cut != nil {
		if impact.Nodes == Isolated {
			members = f.surroundings(nodes, members, services)
		}
		e.Cut = impact.Cut(f, nodes, members)
	}
	if e.touches(services) {
		e.Services = services
	}
	return e
}

// Fits returns an error if f is a partition that would cut no link, because `nodes` are the wrong targets. Fits also returns an
// error if f removes so many members that the others cannot commit the new configuration, or if f cannot hit one of the services.
func (f Fault) Fits(nodes, members []string, services ...string) error {
	impact := f.Kind.Type().Impact
	err := f.reaches(nodes, members)
	if err != nil {
		return err
	}
	if f.Kind == Transfer && len(members) == 1 {
		return fmt.Errorf("%w: a single-node cluster has no other node to become the leader", ErrTarget)
	}
	if err := f.checkSurroundings(members, services); err != nil {
		return err
	}

	if impact.Cut != nil && len(f.effect(nodes, members, services).Cut) == 0 {
		return fmt.Errorf("%w: %s at %s cuts no link in a cluster of %s; the fault %s %s", ErrTarget, f.Kind, strings.Join(nodes, " "),
			humanize.Count(len(members), "node"), f.Kind, f.Kind.Type().Does)
	}
	if impact.BadLinks && f.Params[fromParam.Name] != "" && len(f.disturbs(nodes, members, services)) == 0 {
		return fmt.Errorf("%w: %s has no link to %s", ErrTarget, strings.Join(nodes, " "), f.Params[fromParam.Name])
	}
	if impact.BadLinks && f.Kind.Type().has(fromParam.Name) && len(f.disturbs(nodes, members, services)) == 0 {
		return fmt.Errorf("%w: %s needs links, but the cluster has only one node; use from=clients", ErrTarget, f.Kind)
	}

	if (impact.Members == Leaves || impact.Members == Rejoins) && 2*len(nodes) >= len(members) {
		return fmt.Errorf("%w: %s at %s leaves no majority of %s to commit the change",
			ErrTarget, f.Kind, strings.Join(nodes, " "), humanize.Count(len(members), "member"))
	}
	return nil
}

// AtWorst returns Effect, and adds the nodes that might not serve clients although the store is correct. These nodes or their links are
// very slow, or clients cannot reach them. If the leader has bad links, it might stay leader, and then no other node can commit writes.
// AtWorst therefore adds all members in this case. It also adds all members if the fault made timers of nodes fire too early or too late.
func (r Record) AtWorst() Effect {
	impact := r.Fault.Kind.Type().Impact
	slowNodes := impact.SlowNodes != nil && impact.SlowNodes(r.Fault)
	slowClients := impact.Clients || impact.SlowClients != nil && impact.SlowClients(r.Fault)
	atService := len(sets.Except(r.Nodes, r.Members)) > 0 // the store may need this service, or a while to replace it
	hitsLeader := !slices.Contains(sets.Except(r.Members, r.Nodes), r.Leader)
	switch {
	case r.Evidence.Waits, hitsLeader && slowClients, atService && len(r.Services) > 0:
		return r.Effect.And(Effect{Down: r.Members})
	case slowNodes, slowClients:
		return r.Effect.And(Effect{Down: r.Nodes})
	}
	return r.Effect
}

// SparesLeader reports whether the leader can continue to lead during the fault, so that no election is necessary: the fault affects only
// other nodes, and leaves the leader a majority. The result is false if the fault changes the members, their timers or their terms.
func (r Record) SparesLeader() bool {
	impact := r.Fault.Kind.Type().Impact
	target := impact.Cut == nil && slices.Contains(r.Nodes, r.Leader)
	return r.Leader != "" && !target && impact.Members == Unchanged && !impact.Timers && !r.Fault.RaisesTerm() &&
		!r.HitLeader && !r.AtWorst().Loses(r.Leader, r.Voters())
}

func (e Effect) And(other Effect) Effect {
	return Effect{Down: sets.Union(e.Down, other.Down), Cut: sets.Union(e.Cut, other.Cut), Services: sets.Union(e.Services, other.Services)}
}

// reach counts the members with which the given member can exchange messages, including the given member. If the given member is
// down, reach returns 0.
func (e Effect) reach(member string, members []string) (n int) {
	for _, other := range members {
		if e.connects(member, other) {
			n++
		}
	}
	return n
}

// Loses reports whether the node cannot be leader, because it is no member, or cannot reach a majority of these members or of the
// services.
func (e Effect) Loses(node string, members []string) bool {
	return !slices.Contains(members, node) || 2*e.reach(node, members) <= len(members) || !e.served(node)
}

// Quorum reports whether at least one member can still be leader.
func (e Effect) Quorum(members []string) bool {
	return slices.ContainsFunc(members, func(m string) bool { return !e.Loses(m, members) })
}

// Electable reports whether the members can surely agree on a leader again. A node that reaches a majority may still lack entries
// that other nodes have. It can lead if a majority of the members has as many links, because one of them has all entries.
// Otherwise, the old leader must be able to send it the missing ones. With an unknown leader, Electable is the same as Quorum.
func (e Effect) Electable(leader string, members []string) bool {
	able := slices.DeleteFunc(slices.Clone(members), func(m string) bool { return e.Loses(m, members) })
	if 2*len(able) > len(members) {
		return true
	}

	reachesLeader := func(m string) bool { return e.connects(leader, m) }
	return len(able) > 0 && (leader == "" || slices.ContainsFunc(able, reachesLeader))
}
