package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
	"raftlab/internal/sets"
)

// event is something that a fault did to some nodes.
type event struct {
	harness.Interval
	nodes []string
	clues clue
	text  string
	heal  string // the text for its end; empty if the end needs no line of its own
	step  bool   // of a round
}

func (e event) overlaps(from, to time.Duration) bool { return e.From <= to && from <= e.To }

// happened reports whether a node had such an event at any time between two others.
func (t *timeline) happened(what clue, node string, from, to time.Duration) bool {
	return slices.ContainsFunc(t.events, func(e event) bool {
		return e.clues.has(what) && slices.Contains(e.nodes, node) && e.overlaps(from, to)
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

func eventsOf(faults []fault.Record) (all []event) {
	for _, f := range faults {
		if f.Chain != nil {
			all = append(all, eventsOfChain(f)...)
		} else if f.Evidence.Outcome != fault.Skipped && f.Done() {
			all = append(all, eventOf(f))
		}
	}

	slices.SortStableFunc(all, func(a, b event) int { return cmp.Compare(a.From, b.From) })
	return all
}

// faultClues has the types of faults that point to certain bugs.
var faultClues = map[fault.Kind]clue{
	fault.Crash:      restarted,
	fault.Rolling:    restarted,
	fault.Upgrade:    restarted,
	fault.NewAddress: restarted,
	fault.PowerCut:   restarted | lostPower,
	fault.PowerOff:   restarted | lostPower,

	fault.BitFlip:    restarted | damagedFile,
	fault.CutTail:    restarted | damagedFile,
	fault.OldCopy:    restarted | damagedFile,
	fault.DiskError:  diskFailed,
	fault.DiskFull:   diskFailed,
	fault.DiskFilled: diskFailed,

	fault.Partition: cutOff,
	fault.OneWay:    cutOff,
	fault.Bridge:    cutOff,
	fault.Ring:      cutOff,
	fault.Pause:     paused,
	fault.Hold:      lateRequest | lateReply,
	fault.Reorder:   lateRequest | lateReply,

	fault.ClockJump: wrongClock,
	fault.ClockRate: wrongClock,
	fault.ClockSkew: wrongClock,

	fault.Leave:   changedMembers,
	fault.Add:     changedMembers,
	fault.Remove:  changedMembers,
	fault.Replace: changedMembers,
	fault.Wipe:    changedMembers,
}

func eventOf(f fault.Record) event {
	e := event{Interval: harness.Interval{From: f.From, To: max(f.To, f.HealedAt)}, nodes: f.Nodes, clues: faultClues[f.Fault.Kind]}
	nodes := humanize.List(f.Nodes)
	lasted := humanize.Duration(f.To - f.From)

	switch f.Fault.Kind {
	case fault.Partition:
		e.text = "a partition cuts off " + nodes
		e.heal = "the partition of " + nodes + " heals"
	case fault.Pause:
		e.text = "the lab pauses " + nodes
		e.heal = "the lab resumes " + nodes
	case fault.Crash:
		e.text = "the lab ends " + nodes
		e.heal = "the lab restarts " + nodes
	case fault.PowerCut:
		e.text = "the lab begins to cut the power of " + nodes
		e.heal = "the lab restarts " + nodes
	case fault.DiskError:
		call := "fsync"
		if f.Fault.Params["call"] == "write" {
			call = "write"
		}
		e.text = fmt.Sprintf("each %s fails at %s for %v", call, nodes, lasted)
		e.clues |= syncFailed.given(call == "fsync" && f.Evidence.Outcome == fault.Verified)
	default:
		e.text = fmt.Sprintf("fault at %s for %v: %s", nodes, lasted, f.Name())
	}
	if e.heal != "" {
		e.To = f.To
	}

	for _, side := range []string{"before", "after"} {
		call := f.Fault.Params[side]
		if e.clues.has(restarted) && call != "" && call != "none" && !f.Evidence.Unreached {
			e.text += fmt.Sprintf(", %s a call of %s", side, call)
			e.clues |= betweenFiles.given(call == "rename")
		}
	}
	e.clues |= tornWrite.given(f.Fault.Params["keep"] == "some")

	if f.Evidence.Outcome != fault.Verified {
		e.text += " (not proven)"
	}
	return e
}
