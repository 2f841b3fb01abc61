package operator

import (
	"slices"
	"strings"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/linearizability"
)

// Record has the commands of a run in the order of their calls. Its times are on the clock of the history.
type Record struct {
	Commands []Command `json:"sent,omitempty"`
	Views    []View    `json:"views,omitempty"`
}

// Request is a command before it is sent.
type Request struct {
	Name  harness.Task `json:"name"`
	At    string       `json:"node"`
	Other string       `json:"other,omitempty"` // the node that it concerns
	// Routine means that the fault that sends it gives a correct store no lasting reason to refuse it. Other faults may give one.
	Routine bool `json:"routine,omitempty"`
	// Part numbers the commands in the plan of a chain, from 1. All tries of one have the same number.
	Part int `json:"-"`
}

func (r Request) String() string { return strings.TrimSpace(string(r.Name) + " " + r.Other) }

// Command is a request with its answer.
type Command struct {
	Request
	control.Interval
	Fault int `json:"fault"`
	// Outcome is Failed only if the client program or the description of the store has said so. After any other error, the command may take effect at any time.
	Outcome linearizability.Outcome `json:"outcome"`
	Error   string                  `json:"error,omitempty"`
	// Final means that an audit has given up after this try. A later success does not count, because a restart may have caused it.
	Final bool `json:"final,omitempty"`

	Before *harness.Status `json:"before,omitempty"` // of the node At, for a transfer or a snapshot
	Effect Effect          `json:"effect,omitempty"`
	// Confirmed is when a leader, which may be a later one, last showed this change of the members.
	Confirmed time.Duration `json:"confirmed_ns,omitempty"`
}

// Effect is empty if the lab cannot tell it.
type Effect string

const (
	Seen Effect = "seen"
	None Effect = "none"
)

// Acknowledged reports whether the store has answered with a success.
func (c Command) Acknowledged() bool { return c.Outcome == linearizability.OK }

// InVain reports whether the command has failed, or had no effect.
func (c Command) InVain() bool { return !c.Acknowledged() || c.Effect == None }

// Resembles reports whether a store that executes one of two commands should execute the other too. It may take snapshots in one role only.
func (c Command) Resembles(other Command) bool {
	if c.Name != other.Name || !c.Routine || !other.Routine {
		return false
	}
	return c.Name != Snapshot || c.Before != nil && other.Before != nil && c.Before.Role == other.Before.Role
}

// WorkedBefore reports whether a command like this one had succeeded when it was sent.
func (r Record) WorkedBefore(c Command) bool {
	return slices.ContainsFunc(r.Commands, func(earlier Command) bool {
		isTransfer := earlier.Name == harness.TransferTask && earlier.At != earlier.Other
		if isTransfer && !c.Acknowledged() { // the store has accepted it even beside faults
			earlier.Routine = true
		}
		return earlier.To <= c.From && earlier.Resembles(c) && !earlier.InVain()
	})
}

// View is what a witness has said about the vote of a node, again and again. Throughout the interval, it led the term or kept up with
// the leader.
type View struct {
	control.Interval
	Witness string `json:"witness"`
	Leads   bool   `json:"leads,omitempty"`
	Term    uint64 `json:"term"`
	Node    string `json:"node"`
	Votes   bool   `json:"votes"`
	// Against is the leader, if it has said the opposite each time, and has listed the witness as a voter.
	Against string `json:"against,omitempty"`

	// These fields describe the process of Node, if the view contradicts a command.
	Started time.Duration `json:"started_ns,omitempty"` // zero if it is older than the history
	Ended   bool          `json:"ended,omitempty"`
}

// extend adds an answer. If it differs from the last one, the view begins anew.
func (v *View) extend(votes bool, asked control.Interval) {
	if v.To == 0 || v.Votes != votes {
		v.From = asked.From
	}
	v.To = asked.To
	v.Votes = votes
}

// Contradicts reports whether the view differs from what a change of the members has demanded.
func (v View) Contradicts(c Command) bool { return v.Votes != (c.Name == harness.AddTask) }

// Decisive returns the acknowledged command that decides whether a node votes during a time. There is none if another command may have
// taken effect after it, with a different result.
func (r Record) Decisive(node string, during control.Interval) (Command, bool) {
	var changes []Command
	for _, c := range r.Commands {
		if c.Other == node && changesMembers(c.Name) && c.From <= during.To {
			changes = append(changes, c)
		}
	}

	for _, c := range slices.Backward(changes) {
		if c.Acknowledged() && c.To <= during.From {
			return c, !slices.ContainsFunc(changes, c.mayBeUndoneBy)
		}
	}
	return Command{}, false
}

// mayBeUndoneBy does not trust a refusal, because a deposed leader may refuse a change that is in its log. But the next committed change
// decides the fate of this entry.
func (c Command) mayBeUndoneBy(other Command) bool {
	mayComeLater := other.To == 0 || other.To > c.From || other.Outcome == linearizability.Unknown
	adds := c.Name == harness.AddTask
	if adds != (other.Name == harness.AddTask) {
		return mayComeLater
	}

	// Some stores add a node in two steps, the first of which makes it a learner.
	return adds && !other.Acknowledged() && mayComeLater
}

func changesMembers(name harness.Task) bool { return name == harness.AddTask || takesVote(name) }

func takesVote(name harness.Task) bool {
	return name == harness.RemoveTask || name == harness.LearnerTask
}
