package anomaly

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/record"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// This file reduces the timeline to actions: what the lab did to which nodes, and what that means for their statuses and replies.

// Action is something that a fault or a plan did to some nodes.
type Action struct {
	control.Interval
	Nodes  []string
	Clues  Clue
	Name   string // of its fault or command; empty for the work of clients
	IsIdle bool   // the fault has met no packet and no call

	// One of these is its source.
	Fault *fault.Record
	Note  *record.Note
}

// Overlaps reports whether the action lasted at any moment between two times.
func (a Action) Overlaps(from, to time.Duration) bool { return a.From <= to && from <= a.To }

// Clue is a bit set of facts that help to explain a violation, such as that a node was restarted.
type Clue uint64

// What an action did to its nodes. Package diagnosis adds further clues after the last one.
const (
	Restarted Clue = 1 << iota
	LostPower
	SyncFailed
	CutOff
	Paused
	LateRequest
	WrongClock
	ChangedMembers
)

// Has reports whether the set contains all of these clues.
func (c Clue) Has(all Clue) bool { return c&all == all }

// Given returns c if the condition holds, and otherwise the empty set.
func (c Clue) Given(shown bool) Clue {
	if !shown {
		return 0
	}
	return c
}

// ActionsOf returns the injections and the notes of plans, by time. It leaves out the partitions of reigns.
func ActionsOf(t record.Timeline) (all []Action) {
	for _, f := range joined(t.Injections) {
		if f.Place.Word != chain.Bare && CommandNames[f.Place.Word] == "" {
			all = append(all, actionOf(f))
		}
	}

	for _, note := range t.Notes {
		command := CommandNames[note.What]
		if bookkeeping.Has(note.What) || note.What == chain.Injected || note.IsInjected && command == "" {
			continue
		}

		a := Action{From: note.At, To: note.At, Nodes: []string{note.Node}, Name: command, Note: &note}
		a.Clues |= ChangedMembers.Given(command != "" && !chain.Item{chain.Transfer, chain.Start, chain.Snapshot}.Has(note.What))
		a.Clues |= LateRequest.Given(note.What == chain.LateRequest || note.What == chain.LateSnapshot)
		if slices.Contains(lateMessages, note.What) {
			a.Name = "late message"
		}
		all = append(all, a)
	}

	slices.SortStableFunc(all, func(a, b Action) int { return cmp.Compare(a.From, b.From) })
	return all
}

// actionOf returns the action of an injection.
func actionOf(f fault.Record) Action {
	a := Action{From: f.From, To: cmp.Or(f.To, Never), Nodes: f.Nodes, Clues: cluesOfKind(f.Fault.Kind), Name: string(f.Fault.Kind), Fault: &f}
	if MomentOf(f) != "" {
		a.From = f.Began() // until then, it has only waited
	}

	restarts := f.Fault.Kind == fault.Crash || f.Fault.Kind == fault.PowerCut
	endsAtHeal := restarts || f.Fault.Kind == fault.Partition || f.Fault.Kind == fault.Pause
	if !endsAtHeal {
		a.To = max(a.To, f.HealedAt)
	}

	if f.Fault.Kind == fault.DiskError {
		a.Clues |= SyncFailed.Given(f.Fault.Params["call"] != "write" && f.Evidence.Outcome != fault.Unmet)
		a.Clues |= Restarted.Given(f.Place.When != "")
	}
	hasNoEffect := f.Evidence.Outcome == fault.Unmet || f.Evidence.Outcome == fault.Skipped
	a.IsIdle = hasNoEffect && !restarts
	return a
}

// Happened reports whether a node had such an action at any time between two others.
func (t *Trace) Happened(what Clue, node string, from, to time.Duration) bool {
	return slices.ContainsFunc(t.actions, func(a Action) bool {
		return a.Clues.Has(what) && slices.Contains(a.Nodes, node) && a.Overlaps(from, to)
	})
}

// FaultBegan reports whether a fault, a command with an effect, or a reign began between two times.
func (t *Trace) FaultBegan(from, to time.Duration) bool {
	isBetween := func(at time.Duration) bool { return from <= at && at <= to }
	reignBegan := func(r chain.Reign) bool {
		start := t.ReignStart(r)
		return isBetween(start) || start > to && isBetween(r.From)
	}
	return slices.ContainsFunc(t.Reigns, reignBegan) ||
		slices.ContainsFunc(t.actions, func(a Action) bool { return a.Name != "" && !a.IsIdle && isBetween(a.From) })
}

// ReignStart returns when the leader of a reign was first seen, or else when its partition began.
func (t *Trace) ReignStart(r chain.Reign) time.Duration {
	from := max(r.From, r.Elected)
	if elected := t.LeaderOf(r.Term); elected.Node == r.Leader && elected.At > r.From {
		from = min(from, elected.At)
	}
	return from
}

// Never is the end of a fault that was not healed.
const Never = time.Duration(math.MaxInt64 / 2)

// FaultClues has the types of faults that change what a status or a reply proves.
var FaultClues = map[fault.Kind]Clue{
	fault.Crash:      Restarted,
	fault.Rolling:    Restarted,
	fault.Upgrade:    Restarted,
	fault.NewAddress: Restarted,
	fault.PowerCut:   Restarted | LostPower,
	fault.PowerOff:   Restarted | LostPower,

	fault.Partition: CutOff,
	fault.OneWay:    CutOff,
	fault.Bridge:    CutOff,
	fault.Ring:      CutOff,
	fault.Pause:     Paused,
	fault.Hold:      LateRequest,
	fault.Reorder:   LateRequest,

	fault.ClockJump: WrongClock,
	fault.ClockRate: WrongClock,
	fault.ClockSkew: WrongClock,

	fault.Leave:   ChangedMembers,
	fault.Add:     ChangedMembers,
	fault.Remove:  ChangedMembers,
	fault.Replace: ChangedMembers,
	fault.Wipe:    ChangedMembers,
}

// cluesOfKind returns what a kind of fault does to its nodes. The lab damages only the files of a stopped node.
func cluesOfKind(kind fault.Kind) Clue {
	return FaultClues[kind] | Restarted.Given(kind.DiskHarm() == fault.DamagedFiles)
}

// MomentOf returns the call or the message for which an injection has waited, or nothing.
func MomentOf(f fault.Record) string {
	for _, side := range []string{"before", "after"} {
		call := f.Fault.Params[side]
		stopsAtCall := cluesOfKind(f.Fault.Kind).Has(Restarted) && call != "" && call != "none"
		if stopsAtCall && f.Place.When == "" && !f.Evidence.Unreached {
			return side + " a call of " + call
		}
	}
	return f.Place.When
}

// joined merges the records of a fault that hit several nodes at the same time into one. Faults with a Clue stay separate, because a
// diagnosis depends on their exact time at each node.
func joined(injections []fault.Record) (all []fault.Record) {
	const apartMax = 10 * time.Millisecond

	for _, f := range injections {
		twin := slices.IndexFunc(all, func(other fault.Record) bool {
			coincides := f.From-other.From < apartMax && (f.To-other.To).Abs() < apartMax
			isAlike := other.Place == f.Place && other.Evidence.Outcome == f.Evidence.Outcome
			return coincides && isAlike && maps.Equal(other.Fault.Params, f.Fault.Params)
		})
		if twin < 0 || !f.IsPart() || cluesOfKind(f.Fault.Kind) != 0 {
			all = append(all, f)
			continue
		}

		first := &all[twin]
		first.Nodes = slices.Sorted(slices.Values(sets.Union(first.Nodes, f.Nodes)))
		first.Fault.Target = fault.Named(first.Nodes)
		first.Text = first.Fault.String()
	}
	return all
}

// CommandNames has the words under which a chain records its commands.
var CommandNames = map[chain.Word]string{
	chain.Transfer:    "transfer",
	chain.Start:       "add",
	chain.Add:         "add",
	chain.Learner:     "learner",
	chain.Expel:       "remove",
	chain.Remove:      "remove",
	chain.RemoveEarly: "remove",
	chain.Shrink:      "remove",
	chain.Snapshot:    "snapshot",
	chain.Replace:     "replace",
}

// lateMessages are the only faults without an injection.
var lateMessages = []chain.Word{chain.Vote, chain.LateRequest, chain.LateSnapshot, chain.LateReply, chain.StaleReply}

// bookkeeping has the notes that only say what the lab has demanded, or has not done.
var bookkeeping = chain.Item{chain.Read, chain.Spared, chain.Heal, chain.Depend, chain.Calm}
