package verdict

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// warn adds the warnings that are no excuses.
func (p *progress) warn() {
	for _, text := range []string{p.raisedBound(), p.slowStatus(), p.electionStorm(), p.slowWrites()} {
		if text != "" {
			p.result.Warnings = append(p.result.Warnings, text)
		}
	}
	p.result.Warnings = slices.Concat(p.result.Warnings, p.warningsOfMembers(), p.failingCommands(), p.abnormalities(), p.leaks())
}

// failuresMin is how often a command must fail. A single failure can follow from an election.
const failuresMin = 3

// failingCommands warns of each command that never worked in a chain. This is no violation, because the client may send it wrongly.
func (j *judge) failingCommands() (warnings []string) {
	errorsOf := map[chain.Word][]string{}
	for _, round := range j.timeline().Rounds {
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
func (j *judge) slowStatus() string {
	for _, f := range j.Faults {
		if f.Chain != nil && f.Chain.SlowStatus > 0 {
			return fmt.Sprintf("a status request took %v or more, too slow for the lab to control an election; answer it without waiting for a peer",
				humanize.Duration(f.Chain.SlowStatus.Truncate(10*time.Millisecond)))
		}
	}
	return ""
}

// raisedBound warns if the store has raised its own bound with an election that the default still allows.
func (j *judge) raisedBound() string {
	usual := record.Bounds{}.Or(0, harness.Pace{}).Leader
	if !j.hasMeasuredBound() || j.Bounds.Leader < usual+time.Second || j.Election > usual {
		return ""
	}
	return fmt.Sprintf("an election took %v, so the limit without a leader is %v instead of %v; set --leader-within or --election to pin it",
		humanize.Duration(j.Election), humanize.Duration(j.Bounds.Leader), usual)
}

// stormSightings is how many new terms the monitor must see in a storm, for which it needs about a second.
const stormSightings = 15

// electionStorm warns of terms that follow each other without an election timeout, even if a leader comes within the bound.
func (p *progress) electionStorm() string {
	for seen := range slices.Chunk(p.Observed.Terms, stormSightings) {
		var jump uint64 // a node that returns brings many terms at once
		for i := 1; i < len(seen); i++ {
			jump = max(jump, seen[i].Term-seen[i-1].Term)
		}

		last := seen[len(seen)-1]
		terms := last.Term - seen[0].Term
		lasted := last.At - seen[0].At
		isStorm := len(seen) == stormSightings && liveness.IsStorm(terms-jump, lasted)
		if isStorm && !p.hadFastClock(last.At) {
			return fmt.Sprintf("an election storm: %s terms in %v; a candidate should wait for its election timeout before retrying",
				humanize.Thousands(terms), humanize.Duration(lasted))
		}
	}
	return ""
}

// hadFastClock counts the whole time of a chain that has a fast clock in some span or storm.
func (p *progress) hadFastClock(at time.Duration) bool {
	return slices.ContainsFunc(p.Faults, func(f fault.Record) bool {
		own := sets.Filter(p.timeline().Effects, func(e record.Effect) bool { return e.Number == f.Number })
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
func (p *progress) slowWrites() string {
	if len(p.states) == 0 || !p.Overload.IsZero() {
		return ""
	}

	healed := control.Interval{From: p.states[len(p.states)-1].To, To: p.load.end()}
	before, knowsBefore := p.writes.median(control.Interval{To: p.states[0].From})
	after, knowsAfter := p.writes.median(control.Interval{From: max(healed.From+settlesWithin, middle(healed)), To: healed.To})
	if !knowsBefore || !knowsAfter || after < slowdownFactor*before || after < before+slowdownMin {
		return ""
	}
	return fmt.Sprintf("writes were still slow %v after the last heal: median %v, compared with %v before the first fault",
		humanize.Duration(healed.To-healed.From), humanize.Duration(after), humanize.Duration(before))
}

// median returns the median duration of the operations that succeeded within a time, if there are enough of them.
func (l load) median(during control.Interval) (median time.Duration, known bool) {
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
