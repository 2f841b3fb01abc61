package verdict

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/operator"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/record/declare"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// addCommands judges what the commands of the run have answered.
func (j *judge) addCommands() {
	if len(j.Commands.Commands) == 0 {
		return
	}

	writes := loadOf(j.History.Operations).only(liveness.IsWrite)
	if len(j.Commands.Views) > 0 {
		j.violation(checklist.Members, func() Check { return j.checkMembers(writes) })
	}
	j.add(checklist.Commands, func() Check { return j.unlessSlowChange(j.unlessIdle(j.checkCommands(writes)), writes) })
}

// checkMembers compares each view with that of its leader, and with the command that decides it.
func (j *judge) checkMembers(writes load) Check {
	check := passing(len(j.Commands.Views), humanize.Count(len(j.Commands.Views), "reply")+" to the member command")

	for _, v := range j.Commands.Views {
		if v.Against != "" && j.isCurrent(v, writes) {
			return j.failMembers(check, v, fmt.Sprintf("%s, but the leader %s reported the opposite", statementOf(v), v.Against))
		}

		command, isDecided := j.Commands.Decisive(v.Node, v.Interval)
		if !isDecided || !v.Contradicts(command) || !j.isCurrent(v, writes) {
			continue
		}

		seen := sighting{
			Interval: v.Interval, kind: lostChange, check: checklist.Members, node: v.Node, quote: lossOf(command, v),
			contradiction: &contradiction{v, command, writes},
		}
		if j.excuse(seen)[0].verdict == Fail {
			check = j.failMembers(check, v, seen.quote)
			if j.mayBePromoted(seen) || j.mayHaveJoined(seen) || j.wasUndoneOnPurpose(seen) {
				check.Reason += toAccept("the store changes its membership automatically", autopilotLine)
			}
			return check
		}
	}
	return check
}

// contradiction is a view that denies the command which decides it.
type contradiction struct {
	view    operator.View
	command operator.Command
	writes  load
}

func (j *judge) mayBePromoted(s sighting) bool {
	return s.contradiction.view.Votes && s.contradiction.command.Name == harness.LearnerTask
}

func (j *judge) failMembers(check Check, v operator.View, sentence string) Check {
	moment := Moment{Check: checklist.Members, At: v.To, Explanation: linearizability.Explanation{Sentence: sentence}}
	j.result.Moments = append(j.result.Moments, moment)
	return check.with(Fail, sentence)
}

// isCurrent reports whether the witness of a view must have known all earlier changes: its leader has committed a later entry.
func (j *judge) isCurrent(v operator.View, writes load) bool {
	isDeposed := slices.ContainsFunc(j.Observed.Elections, func(e monitoring.Election) bool { return e.Term > v.Term && e.At <= v.To })
	hasCommitted := writes.succeeded(control.Interval{From: v.From, To: middle(v.Interval)})
	return v.To-v.From >= operator.StaleMax && hasCommitted && !isDeposed
}

// electionSeenWithin is two intervals of the monitor.
const electionSeenWithin = 200 * time.Millisecond

// reignAt returns the part of an interval that had the same leader as the time `at`.
func (j *judge) reignAt(at time.Duration, reign control.Interval) control.Interval {
	for _, e := range j.Observed.Elections {
		if e.At > at {
			reign.To = min(reign.To, e.At-electionSeenWithin)
		} else {
			reign.From = max(reign.From, e.At)
		}
	}
	return reign
}

// wasUndoneOnPurpose reports whether only a later change can explain a view. The command was seen to work and was committed, the leader
// shares the view, and not all nodes can have forgotten the command in a restart.
func (j *judge) wasUndoneOnPurpose(s sighting) bool {
	c := s.contradiction.command
	v := s.contradiction.view
	since := control.Interval{From: c.To, To: v.From}
	committedUnder := func(at time.Duration) bool { return at > 0 && s.contradiction.writes.succeeded(j.reignAt(at, since)) }
	wasCommitted := c.Effect == operator.Seen && (committedUnder(c.From) || committedUnder(c.Confirmed))

	isOfLeader := slices.ContainsFunc(j.Commands.Views, func(other operator.View) bool {
		return other.Leads && other.Node == v.Node && other.Votes == v.Votes && overlap(other.Interval, v.Interval)
	})

	remembering := sets.Except(j.Nodes, []string{v.Node})
	for _, f := range j.injections() {
		if f.Fault.MayRestart() && c.To < f.To && f.From < v.From {
			remembering = sets.Except(remembering, f.Nodes)
		}
	}
	return wasCommitted && isOfLeader && len(remembering) > 0
}

// lastElected is empty if the lab has seen no election until that time.
func (j *judge) lastElected(until time.Duration) (node string) {
	for _, e := range j.Observed.Elections {
		if e.At <= until {
			node = e.Node
		}
	}
	return node
}

// joinMax is how long after its start a node may still ask to join.
const joinMax = 10 * time.Second

// mayHaveJoined reports whether a start of the node can explain its vote. Many stores send a request to join at each start.
func (j *judge) mayHaveJoined(seen sighting) bool {
	v := seen.contradiction.view
	command := seen.contradiction.command
	if !v.Votes {
		return false
	}

	if v.Ended {
		return slices.ContainsFunc(j.Samples[v.Node], func(s monitoring.Sample) bool { return s.Status != nil && command.From < s.At && s.At < v.To })
	}
	return v.Started > 0 && v.Started+joinMax > command.From
}

func lossOf(command operator.Command, v operator.View) string {
	return fmt.Sprintf("%s acknowledged the command %s at %v, but %s", command.At, command.Request, humanize.Duration(command.To), statementOf(v))
}

func statementOf(v operator.View) string {
	witness := "the follower " + v.Witness + ", which had caught up,"
	if v.Leads {
		witness = "the leader " + v.Witness
	}
	standing := "not a voter"
	if v.Votes {
		standing = "a voter"
	}
	return fmt.Sprintf("%s reported from %v to %v that %s was %s", witness, humanize.Duration(v.From), humanize.Duration(v.To), v.Node, standing)
}

// checkCommands fails if a command has worked, and then never again. One that has never worked may be sent wrongly by the client.
func (j *judge) checkCommands(writes load) Check {
	check := passing(len(j.Commands.Commands), humanize.Count(len(j.Commands.Commands), "command"))

	for _, tries := range lastTries(j.Commands.Commands) {
		owed := slices.IndexFunc(tries, j.Commands.WorkedBefore) // a peer may have shown only meanwhile that it works
		if owed < 0 {
			continue
		}
		tries = tries[owed:]
		first := tries[0]
		last := tries[len(tries)-1]

		for _, calm := range j.overdue(vainTries{first, last}, writes) {
			reason := fmt.Sprintf("the %s command worked earlier, but failed %d attempts over %v with no fault active; the limit is %v; %s",
				first.Name, len(tries), humanize.Duration(calm.To-calm.From), humanize.Duration(j.nodeBound()), answerOf(last))
			seen := sighting{Interval: calm, kind: refusedTransfer, check: checklist.Commands, quote: reason, tries: &vainTries{first, last}}
			if first.Name == harness.TransferTask && j.excuse(seen)[0].verdict == Pass {
				break
			}
			if first.Name == harness.TransferTask && j.mayBePreferred(seen) {
				reason += toAccept("the store prefers one node as its leader", autopilotLine)
			}

			seen.kind = checklist.Converges
			seen.ownFault = first.Fault
			return j.ruled(j.excuse(seen)[0], check.with(Fail, reason))
		}
	}
	return check
}

// vainTries are the ends of a series of commands without success.
type vainTries struct{ first, last operator.Command }

// overdue returns the parts of a series that exceeded the bound without another fault, while the cluster served writes. Without writes,
// the rule of progress reports the stall.
func (j *judge) overdue(tries vainTries, writes load) []control.Interval {
	isOther := func(f fault.Record) bool { return f.Number != tries.first.Fault && f.Done() }
	disturbed := merged(append(timesOf(j.Faults, isOther), j.deaths()...))

	return sets.Filter(outside(control.Interval{From: tries.first.From, To: tries.last.To}, disturbed), func(calm control.Interval) bool {
		return calm.To-calm.From > j.nodeBound() && writes.succeeded(control.Interval{From: middle(calm), To: calm.To})
	})
}

// unlessSlowChange keeps a change of the members from passing that took effect only after the bound. It is no FAIL, because a correct store
// may wait so long for a new node.
func (j *judge) unlessSlowChange(check Check, writes load) Check {
	for _, tries := range j.delayedChanges() {
		overdue := j.overdue(tries, writes)
		if check.Verdict != Pass || len(overdue) == 0 {
			continue
		}

		lasted := tries.last.To - tries.first.From
		why := fmt.Sprintf("the command %s kept failing for %v although writes succeeded; the limit is %v; %s",
			tries.last.Request, humanize.Duration(lasted), humanize.Duration(j.nodeBound()), answerOf(tries.last))
		enough := lasted.Truncate(10*time.Second) + 10*time.Second
		return check.with(Unknown, j.ask(declare.Missing{Why: why, Field: "converge-within", Value: enough.String()}))
	}
	return check
}

// delayedChanges returns each unbroken series of add or remove in vain whose fault was verified in the end. It leaves out chains, which may
// block their own commands.
func (j *judge) delayedChanges() (series []vainTries) {
	for _, c := range j.Commands.Commands {
		hasSentIt := func(f fault.Record) bool {
			return f.Number == c.Fault && !f.Fault.Directs() && f.Evidence.Outcome == fault.Verified
		}
		isChange := c.Name == harness.AddTask || c.Name == harness.RemoveTask
		if !isChange || !c.InVain() || !slices.ContainsFunc(j.Faults, hasSentIt) {
			continue
		}

		i := slices.IndexFunc(series, func(s vainTries) bool {
			return s.last.Fault == c.Fault && s.last.Name == c.Name && s.last.Other == c.Other && c.From-s.last.To < retryMax
		})
		if i < 0 {
			series = append(series, vainTries{c, c})
		} else {
			series[i].last = c
		}
	}
	return series
}

// mayBePreferred reports whether a store with priorities may have kept its leader on purpose, from the first transfer to the last:
// this node has taken the lead back, or has never agreed to hand over.
func (j *judge) mayBePreferred(s sighting) bool {
	first := s.tries.first
	last := s.tries.last
	wasElectedAgain := first.Before != nil && last.Before != nil && last.Before.Term > first.Before.Term

	own := sets.Filter(j.Commands.Commands, func(c operator.Command) bool {
		hasLed := cmp.Or(j.lastElected(c.From), c.At) == c.At // a follower may pass the command on
		return c.At == last.At && hasLed
	})
	return wasElectedAgain || !operator.Record{Commands: own}.WorkedBefore(last)
}

// withoutFault is for the excuses: a fault does not excuse its own commands.
func (j *judge) withoutFault(number int) *judge {
	rest := *j
	rest.built = nil
	rest.causes = nil
	rest.Faults = slices.DeleteFunc(slices.Clone(j.Faults), func(f fault.Record) bool {
		return f.Number == number && !f.Unhealed && !f.Evidence.Waits
	})
	return &rest
}

func answerOf(c operator.Command) string {
	return "last attempt at " + c.At + ": " + humanize.Printable(cmp.Or(c.Error, operator.ErrNoEffect.Error()))
}

// retryMax is the longest pause between two tries of one effort.
const retryMax = 6 * time.Second

// lastTries returns each unbroken series of routine commands in vain after which the command has never worked again, or an audit gave up.
func lastTries(commands []operator.Command) (series [][]operator.Command) {
	for _, c := range commands {
		isSame := func(tries []operator.Command) bool {
			isOpen := !tries[len(tries)-1].Final
			return isOpen && tries[0].Name == c.Name && (c.Name != operator.Snapshot || tries[0].At == c.At)
		}
		continues := func(tries []operator.Command) bool {
			last := tries[len(tries)-1]
			return isSame(tries) && last.Fault == c.Fault && last.Resembles(c) && c.From-last.To < retryMax && !tookEffectLate(last, c)
		}

		mayBeSkipped := c.Name == operator.Snapshot && c.Acknowledged() // a store may wait for enough new entries
		i := slices.IndexFunc(series, continues)
		switch {
		case !c.InVain(), mayBeSkipped:
			series = slices.DeleteFunc(series, isSame)
		case !c.Routine:
		case i >= 0:
			series[i] = append(series[i], c)
		default:
			series = append(series, []operator.Command{c})
		}
	}
	return series
}

// tookEffectLate reports whether a snapshot that the node had not refused has appeared before the next command.
func tookEffectLate(c, next operator.Command) bool {
	return c.Name == operator.Snapshot && c.Outcome != linearizability.Failed && next.Before.Snapshot > c.Before.Snapshot
}

// idleMin is how often a command must lack its effect. A single transfer can lose its election.
const idleMin = 2

// unlessIdle keeps a command from passing that the store acknowledges, and mostly does not execute.
func (j *judge) unlessIdle(check Check) Check {
	if check.Verdict != Pass {
		return check
	}

	for _, name := range []harness.Task{harness.TransferTask, operator.Snapshot} {
		acknowledged := 0
		idle := 0
		for _, c := range j.Commands.Commands {
			if c.Name != name || !c.Routine || !c.Acknowledged() {
				continue
			}
			acknowledged++
			if c.Effect == operator.None || j.leftOldSnapshot(c) {
				idle++
			}
		}

		var reason string
		if name == operator.Snapshot {
			reason = j.ignoredSnapshots()
		}
		if idle >= idleMin && 2*idle > acknowledged {
			reason = fmt.Sprintf("the %s command had no effect in %d of %d acknowledged attempts", name, idle, acknowledged)
		}
		if reason != "" {
			return check.with(Unknown, fmt.Sprintf("%s; if the store may ignore it, remove %s from client-commands in x-raftlab", reason, name))
		}
	}
	return check
}

// leftOldSnapshot reports whether a node that tells its snapshots still had the same a second after the command.
func (j *judge) leftOldSnapshot(c operator.Command) bool {
	isDue := c.Name == operator.Snapshot && c.Before != nil && c.Before.Applied > c.Before.Snapshot
	if !isDue || c.Effect == operator.Seen {
		return false
	}

	samples := j.Samples[c.At]
	tells := slices.ContainsFunc(samples, func(s monitoring.Sample) bool { return s.Status != nil && s.Status.Snapshot > 0 })
	later := slices.IndexFunc(samples, func(s monitoring.Sample) bool { return s.Status != nil && s.At > c.To+time.Second })
	return tells && later >= 0 && samples[later].Status.Snapshot == c.Before.Snapshot
}
