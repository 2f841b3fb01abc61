package progress

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/check"
	"raftlab/chaos/internal/judge/duty"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/intervals"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// This file finds weaknesses that Raft does not forbid, such as an election storm or a leak. They change no verdict.

// warnings returns all of them. An empty text is no warning.
func warnings(rec *record.Record, model *duty.Model) (all []check.Warning) {
	texts := []string{raisedLimit(rec), slowStatus(rec), electionStorm(rec, model), slowWrites(rec, model)}
	for _, text := range slices.Concat(texts, warningsOfMembers(rec), failingCommands(model), abnormalities(rec, model), leaks(rec)) {
		all = append(all, check.Warning{Text: text})
	}
	return all
}

// warningsOfMembers shows what the lab has not demanded because of the store's own words.
func warningsOfMembers(rec *record.Record) (warnings []string) {
	if len(rec.Unjoined) > 0 {
		warnings = append(warnings, fmt.Sprintf("the faults began although %s had not joined the leader; "+
			"if a node needs more time, set --converge-within", humanize.List(rec.Unjoined)))
	}

	for _, node := range rec.Unchecked {
		warnings = append(warnings, node+" was not a voter at the end, so its data was not checked; "+
			"if it still receives the log, have its status report the learner role")
	}
	return warnings
}

// failuresMin is how often a command must fail. A single failure can follow from an election.
const failuresMin = 3

// failingCommands warns of each command that never worked in a chain. This is no violation, because the client may send it wrongly.
func failingCommands(model *duty.Model) (warnings []string) {
	errorsOf := map[chain.Word][]string{}
	for _, round := range model.Timeline.Rounds {
		for _, answer := range round.Answers {
			errorsOf[answer.Command] = append(errorsOf[answer.Command], answer.Error)
		}
	}

	for _, command := range slices.Sorted(maps.Keys(errorsOf)) {
		errs := errorsOf[command]
		hasWorked := slices.Contains(errs, "")
		if !hasWorked && len(errs) >= failuresMin {
			warnings = append(warnings, fmt.Sprintf("the %s command failed all %d attempts that no fault could have blocked; last error: %s",
				command, len(errs), humanize.Printable(errs[len(errs)-1])))
		}
	}
	return warnings
}

// slowStatus warns if a chain could not steer an election, because it asks for the statuses before each message.
func slowStatus(rec *record.Record) string {
	for _, f := range rec.Faults {
		if f.Chain != nil && f.Chain.SlowStatus > 0 {
			return fmt.Sprintf("a status request took %v or more, too slow for the lab to control an election; answer it without waiting for a peer",
				humanize.Duration(f.Chain.SlowStatus.Truncate(10*time.Millisecond)))
		}
	}
	return ""
}

// stormTermsMin is how many new terms the monitor must see in a storm, for which it needs about a second.
const stormTermsMin = 15

// electionStorm warns of terms that follow each other without an election timeout, even if a leader comes within the bound.
func electionStorm(rec *record.Record, model *duty.Model) string {
	for seen := range slices.Chunk(rec.Observed.Terms, stormTermsMin) {
		var jump uint64 // a node that returns brings many terms at once
		for i := 1; i < len(seen); i++ {
			jump = max(jump, seen[i].Term-seen[i-1].Term)
		}

		last := seen[len(seen)-1]
		terms := last.Term - seen[0].Term
		lasted := last.At - seen[0].At
		isStorm := len(seen) == stormTermsMin && liveness.IsStorm(terms-jump, lasted)
		if isStorm && !hadFastClock(rec, model, last.At) {
			return fmt.Sprintf("an election storm: %s terms in %v; a candidate should wait for its election timeout before retrying",
				humanize.Thousands(terms), humanize.Duration(lasted))
		}
	}
	return ""
}

// hadFastClock reports whether a clock may have run fast at a time. All of a plan counts that has a fast clock in some span or storm.
func hadFastClock(rec *record.Record, model *duty.Model, at time.Duration) bool {
	return slices.ContainsFunc(rec.Faults, func(f fault.Record) bool {
		own := sets.Filter(model.Timeline.Effects, func(e record.Effect) bool { return e.Number == f.Number })
		return f.From <= at && at <= f.To && slices.Contains(record.Needed(own), liveness.FastClocks)
	})
}

const (
	slowdownFactor = 10
	slowdownMin    = 50 * time.Millisecond // a busy machine can add less than this to each write
	settlesWithin  = 2 * time.Second       // after a heal, nodes catch up
	medianOfMin    = 5                     // writes
)

// slowWrites compares the writes before the first fault with those in the second half of the time after the last heal.
func slowWrites(rec *record.Record, model *duty.Model) string {
	if len(model.States) == 0 || !rec.Overload.IsZero() {
		return ""
	}

	healed := control.Interval{From: model.States[len(model.States)-1].To, To: model.Load.End()}
	before, knowsBefore := median(model.Writes, control.Interval{To: model.States[0].From})
	after, knowsAfter := median(model.Writes, control.Interval{From: max(healed.From+settlesWithin, intervals.Middle(healed)), To: healed.To})
	if !knowsBefore || !knowsAfter || after < slowdownFactor*before || after < before+slowdownMin {
		return ""
	}
	return fmt.Sprintf("writes were still slow %v after the last heal: median %v, compared with %v before the first fault",
		humanize.Duration(healed.To-healed.From), humanize.Duration(after), humanize.Duration(before))
}

// median returns the median duration of the operations that succeeded within a time, if there are enough of them.
func median(l duty.Load, during control.Interval) (usual time.Duration, known bool) {
	var took []time.Duration
	for _, op := range l {
		if op.Outcome == linearizability.OK && op.Call >= during.From && op.Return <= during.To {
			took = append(took, op.Return-op.Call)
		}
	}
	if len(took) < medianOfMin {
		return 0, false
	}

	slices.Sort(took)
	return took[len(took)/2], true
}

// leaks warns of a node that holds far more at an audit than before the first fault, and than a peer.
func leaks(rec *record.Record) []string {
	return append(
		leakOf(rec, "open files", func(u containers.Usage) int { return u.Open }),
		leakOf(rec, "files on its disk", func(u containers.Usage) int { return u.Files })...)
}

// leakOf returns at most one warning.
func leakOf(rec *record.Record, what string, count func(containers.Usage) int) []string {
	for _, now := range rec.Usage {
		before := rec.Usage[0]
		node, peer, found := liveness.FindLeak(before, now, count)
		if found {
			return []string{fmt.Sprintf("possible leak: after a heal, %s had %d %s, compared with %d before the first fault and %d at %s",
				node, count(now[node]), what, count(before[node]), count(now[peer]), peer)}
		}
	}
	return nil
}
