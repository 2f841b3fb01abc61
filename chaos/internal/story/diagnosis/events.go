package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/record/flat"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// event is an action with the words that a story has for it.
type event struct {
	anomaly.Action
	text string
	heal string // the text for its end; empty if the end needs no line of its own

	began     time.Duration           // when it was in force, if that is later than From
	restarts  bool                    // the lab starts the nodes again at its end
	harms     bool                    // it has done something to a file
	downAt    time.Duration           // of a crash: when its node had ended, which takes a while after a stop signal
	answer    linearizability.Outcome // of a command, if the record has it
	partition *reignPartition         // nil unless the event is the reign of a leader
}

// toldAt returns the time of its line. The lab may have applied it for a while before.
func (e event) toldAt() time.Duration { return max(e.From, e.began) }

// exposedSyncs returns the failed fsyncs whose node has later lost power during the story. Linux marks their pages as clean, so the
// data can be read until then, however long ago they were (Rebello et al., "Can Applications Recover from fsync Failures?", 2020).
func (c *incident) exposedSyncs() []event {
	return sets.Filter(c.events, func(e event) bool {
		isExposed := func(node string) bool {
			return c.Happened(anomaly.LostPower, node, max(e.From, c.window.From), c.window.To)
		}
		return e.Clues.Has(anomaly.SyncFailed) && e.From <= c.window.To && slices.ContainsFunc(e.Nodes, isExposed)
	})
}

// exitLag is how long after a disk error a node may exit because of it.
const exitLag = time.Second

// eventsOf returns the actions of a run with their words. It leaves the partitions of reigns to reignEvents.
func eventsOf(run Run) (all []event) {
	for _, a := range anomaly.ActionsOf(run.Timeline) {
		if a.Fault != nil {
			all = append(all, eventOf(a))
			continue
		}
		answer, text := answerTo(a.Note.Event, run.Commands)
		all = append(all, event{Action: a, text: a.Note.String() + text, answer: answer})
	}

	for i, e := range all {
		endsNode := func(exit exits.Judged) bool {
			return slices.Contains(e.Nodes, exit.Node) && e.Overlaps(exit.At-exitLag, exit.At)
		}
		failsCalls := fault.Kind(e.Name) == fault.DiskError || fault.Kind(e.Name) == fault.DiskFull
		if failsCalls && run.Exits != nil && !slices.ContainsFunc(run.Exits, endsNode) {
			all[i].text += "; the process keeps running"
		}
	}
	return all
}

// FaultNames returns the types of some injections, in the order of their first ones. A command of a round has its own name.
func FaultNames(injections []fault.Record) (names []string) {
	for _, f := range injections {
		names = sets.Union(names, []string{cmp.Or(anomaly.CommandNames[f.Place.Word], string(f.Fault.Kind))})
	}
	return names
}

// eventOf describes the action of an injection.
func eventOf(a anomaly.Action) event {
	f := *a.Fault
	e := event{Action: a, began: f.Began()}
	e.text, e.heal = sentencesOf(f)
	e.restarts = f.Fault.Kind == fault.Crash || f.Fault.Kind == fault.PowerCut
	if moment := anomaly.MomentOf(f); moment != "" {
		e.text += ", " + moment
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
