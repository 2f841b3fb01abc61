package diagnosis

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/record/flat"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// event is something that a fault did to some nodes.
type event struct {
	control.Interval
	nodes []string
	clues clue
	text  string
	heal  string // the text for its end; empty if the end needs no line of its own
	name  string // of its fault or command; empty for the work of clients

	began     time.Duration           // when it was in force, if that is later than From
	restarts  bool                    // the lab starts the nodes again at its end
	harms     bool                    // it has done something to a file
	isIdle    bool                    // the fault has met no packet and no call
	downAt    time.Duration           // of a crash: when its node had ended, which takes a while after a stop signal
	answer    linearizability.Outcome // of a command, if the record has it
	partition *reignPartition         // nil unless the event is the reign of a leader
}

// toldAt returns the time of its line. The lab may have applied it for a while before.
func (e event) toldAt() time.Duration { return max(e.From, e.began) }

func (e event) overlaps(from, to time.Duration) bool { return e.From <= to && from <= e.To }

// happened reports whether a node had such an event at any time between two others.
func (t *trace) happened(what clue, node string, from, to time.Duration) bool {
	return slices.ContainsFunc(t.events, func(e event) bool {
		return e.clues.has(what) && slices.Contains(e.nodes, node) && e.overlaps(from, to)
	})
}

// faultBegan reports whether a fault or a command with an effect began between two times.
func (t *trace) faultBegan(from, to time.Duration) bool {
	return slices.ContainsFunc(slices.Concat(t.reignEvents(to), t.events), func(e event) bool {
		return e.name != "" && !e.isIdle && from <= e.From && e.From <= to
	})
}

// exposedSyncs returns the failed fsyncs whose node has later lost power during the story. Linux marks their pages as clean, so the
// data can be read until then, however long ago they were (Rebello et al., "Can Applications Recover from fsync Failures?", 2020).
func (c *incident) exposedSyncs() []event {
	return sets.Filter(c.events, func(e event) bool {
		isExposed := func(node string) bool { return c.happened(lostPower, node, max(e.From, c.window.From), c.window.To) }
		return e.clues.has(syncFailed) && e.From <= c.window.To && slices.ContainsFunc(e.nodes, isExposed)
	})
}

// exitLag is how long after a disk error a node may exit because of it.
const exitLag = time.Second

// eventsOf leaves the partitions of reigns to reignEvents, and the commands of chains to notesOf.
func eventsOf(run Run) (all []event) {
	for _, f := range joined(run.Injections) {
		if f.Place.Word != chain.Bare && commandNames[f.Place.Word] == "" {
			all = append(all, eventOf(f))
		}
	}
	all = append(all, notesOf(run)...)

	for i, e := range all {
		endsNode := func(exit exits.Judged) bool {
			return slices.Contains(e.nodes, exit.Node) && e.overlaps(exit.At-exitLag, exit.At)
		}
		failsCalls := fault.Kind(e.name) == fault.DiskError || fault.Kind(e.name) == fault.DiskFull
		if failsCalls && run.Exits != nil && !slices.ContainsFunc(run.Exits, endsNode) {
			all[i].text += "; the process keeps running"
		}
	}

	slices.SortStableFunc(all, func(a, b event) int { return cmp.Compare(a.From, b.From) })
	return all
}

// FaultNames returns the types of some injections, in the order of their first ones. A command of a round has its own name.
func FaultNames(injections []fault.Record) (names []string) {
	for _, f := range injections {
		names = sets.Union(names, []string{cmp.Or(commandNames[f.Place.Word], string(f.Fault.Kind))})
	}
	return names
}

// faultClues has the types of faults that change what a status or a reply proves.
var faultClues = map[fault.Kind]clue{
	fault.Crash:      restarted,
	fault.Rolling:    restarted,
	fault.Upgrade:    restarted,
	fault.NewAddress: restarted,
	fault.PowerCut:   restarted | lostPower,
	fault.PowerOff:   restarted | lostPower,

	fault.Partition: cutOff,
	fault.OneWay:    cutOff,
	fault.Bridge:    cutOff,
	fault.Ring:      cutOff,
	fault.Pause:     paused,
	fault.Hold:      lateRequest,
	fault.Reorder:   lateRequest,

	fault.ClockJump: wrongClock,
	fault.ClockRate: wrongClock,
	fault.ClockSkew: wrongClock,

	fault.Leave:   changedMembers,
	fault.Add:     changedMembers,
	fault.Remove:  changedMembers,
	fault.Replace: changedMembers,
	fault.Wipe:    changedMembers,
}

// cluesOfKind adds to faultClues that the lab damages the files of a stopped node.
func cluesOfKind(kind fault.Kind) clue {
	return faultClues[kind] | restarted.given(kind.DiskHarm() == fault.DamagedFiles)
}

// never is the end of a fault that was not healed.
const never = time.Duration(math.MaxInt64 / 2)

func eventOf(f fault.Record) event {
	e := event{nodes: f.Nodes, clues: cluesOfKind(f.Fault.Kind), name: string(f.Fault.Kind)}
	e.From = f.From
	e.began = f.Began()
	e.To = cmp.Or(f.To, never)
	e.text, e.heal = sentencesOf(f)
	e.restarts = f.Fault.Kind == fault.Crash || f.Fault.Kind == fault.PowerCut

	moment := momentOf(f)
	if moment != "" {
		e.text += ", " + moment
		e.From = e.began // until then, it has only waited
	}
	if e.heal == "" {
		e.To = max(e.To, f.HealedAt)
	}

	if f.Fault.Kind == fault.DiskError {
		e.clues |= syncFailed.given(f.Fault.Params["call"] != "write" && f.Evidence.Outcome != fault.Unmet)
		e.clues |= restarted.given(f.Place.When != "")
	}
	e.harms = len(f.Evidence.Harm) > 0 || f.Fault.Kind == fault.DiskError
	if len(f.Evidence.Harm) > 0 {
		e.text += ": " + strings.Join(f.Evidence.Harm, "; ")
	}
	if f.Fault.Kind == fault.Crash {
		e.downAt = f.InForce
	}
	if f.Fault.Params["signal"] == "TERM" { // the node reacts from the signal on, long before it has exited
		e.began = f.From
	}
	hasNoEffect := f.Evidence.Outcome == fault.Unmet || f.Evidence.Outcome == fault.Skipped
	e.isIdle = hasNoEffect && !e.restarts
	if f.Evidence.Outcome == fault.Indeterminate {
		e.text += " (not verified)"
	}
	return e
}

// sentencesOf returns the texts for the start and the heal of an injection.
func sentencesOf(f fault.Record) (start, heal string) {
	nodes := humanize.List(f.Nodes)
	lasted := ""
	if f.Done() {
		lasted = fmt.Sprintf(" for %v", humanize.Duration(f.To-f.Began()))
	}

	link := ""
	if peers := f.Fault.Params["from"]; peers != "" && f.IsPart() {
		link = " from " + peers
	}

	switch f.Fault.Kind {
	case fault.Partition:
		return "a partition isolates " + nodes + link, "the partition of " + nodes + " heals"
	case fault.Pause:
		return "the lab pauses " + nodes, "the lab resumes " + nodes
	case fault.Crash:
		if f.Fault.Params["signal"] == "TERM" {
			return "the lab sends SIGTERM to " + nodes, "the lab restarts " + nodes
		}
		return "the lab kills " + nodes, "the lab restarts " + nodes
	case fault.PowerCut:
		return "the lab cuts power to " + nodes, "the lab restarts " + nodes
	case fault.DiskError:
		if f.Place.When != "" {
			return nodes + " gets a disk error", ""
		}
		if f.Fault.Params["call"] == "write" {
			return "every write fails on " + nodes + lasted, ""
		}
		return "every fsync fails on " + nodes + lasted, ""
	}
	if f.IsPart() { // its name has the nodes
		return fmt.Sprintf("fault%s: %s", lasted, flat.Name(f)), ""
	}
	return fmt.Sprintf("fault on %s%s: %s", nodes, lasted, flat.Name(f)), ""
}

// momentOf returns the call or the message for which an injection has waited, or nothing.
func momentOf(f fault.Record) string {
	for _, side := range []string{"before", "after"} {
		call := f.Fault.Params[side]
		stopsAtCall := cluesOfKind(f.Fault.Kind).has(restarted) && call != "" && call != "none"
		if stopsAtCall && f.Place.When == "" && !f.Evidence.Unreached {
			return side + " a call of " + call
		}
	}
	return f.Place.When
}
