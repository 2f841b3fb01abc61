package chain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// Record is what a chain has done and seen. It is stored with the run, and the checks and reports read it. Only the journal writes it; the
// methods in this file change nothing. Its times are on the clock of the history.
type Record struct {
	Rounds []Round `json:"rounds"`
	// Election is the time that a majority needed for a new leader at the first plain failover.
	Election time.Duration `json:"election_ns,omitempty"`
	// SnapshotEvery is the smallest number of entries after which a node took a snapshot by itself, if the chain has seen that.
	SnapshotEvery uint64 `json:"snapshot_every,omitempty"`
	// NoSnapshots means that the status showed none after many writes.
	NoSnapshots bool `json:"no_snapshots,omitempty"`
	// Cautious means that a leader has refused a membership change, and the only possible reason was that it had just been elected.
	Cautious bool `json:"cautious,omitempty"`
	// SlowStatus is how long status requests took, if they were too slow for the chain to steer an election.
	SlowStatus time.Duration `json:"slow_status_ns,omitempty"`
	// Broken means that the cluster did not recover after the heal of a round.
	Broken bool `json:"broken,omitempty"`
	// Spans tell the liveness check who was connected. They are sorted, and don't overlap. Between them, the chain passed single messages
	// or changed the cluster, so it may itself have kept the store from serving.
	Spans []Span `json:"spans,omitempty"`
	// Deadlocks are the stalls that a correct store may have. They are sorted, and don't overlap.
	Deadlocks []Deadlock `json:"deadlocks,omitempty"`
}

// Span is a period in which the chain required progress, and left all nodes and links as they were.
type Span struct {
	control.Interval
	Voters   []string       `json:"voters"`
	Learners []string       `json:"learners,omitempty"`
	Removed  []string       `json:"removed,omitempty"` // nodes that run, but are no members
	Down     []string       `json:"down,omitempty"`    // killed or paused
	Cut      []control.Link `json:"cut,omitempty"`     // by direction
	Fast     []string       `json:"fast,omitempty"`    // nodes whose clocks run fast
	BadDisks []string       `json:"bad_disks,omitempty"`
	// Refused is a command, such as "add n3", that the chain repeated throughout the span, and that never succeeded.
	Refused string `json:"refused,omitempty"`
}

// Round is one execution of the plan.
type Round struct {
	From   time.Duration `json:"from_ns"`
	To     time.Duration `json:"to_ns,omitempty"` // when its heal began
	Reigns []Reign       `json:"reigns"`
	Missed string        `json:"missed,omitempty"` // why the situation of the plan did not arise; empty if it did
	// Met says for each item that was executed whether its condition came true. The schedule of a finding can require as much as the failed
	// round had: in the line "needs chain 1 ++- crash", each sign stands for one item of the first fault's plan that must be executed. With +, its
	// condition must come true, and with - it need not. The fault types after the signs must be verified.
	Met []bool `json:"met,omitempty"`
	// Began has the time of each of these items.
	Began []time.Duration `json:"began_ns,omitempty"`
	// Steps has the events outside of the reigns.
	Steps []Event `json:"steps,omitempty"`
	// Storms has the time of each sequence of timed steps.
	Storms []control.Interval `json:"storms,omitempty"`
	// Openings has the situation in which each of them began.
	Openings []Opening `json:"openings,omitempty"`
	// Hit has the letter of the node that a role such as leader stood for in a timed step, by the position of that step in the plan.
	Hit map[int]Word `json:"hit,omitempty"`
	// Answers has the result of each command that no fault could block.
	Answers []Answer `json:"answers,omitempty"`
	// Traces has one for each step that AwaitsDue, if its node has done the work or was hit by the fault.
	Traces []Trace `json:"disk_traces,omitempty"`
}

// Trace has the disk calls that a node has made while a fault waited.
type Trace struct {
	Item  int                   `json:"item"` // of the plan, from 0
	Calls []containers.DiskCall `json:"calls"`
	Hit   bool                  `json:"hit,omitempty"` // the fault has hit the last call
}

// Opening is what a storm inherits from the actions before it. It calls the nodes by their letters, and lacks those without one.
type Opening struct {
	Leader Word   `json:"leader,omitempty"`
	CutOff []Word `json:"cut_off,omitempty"`
}

// Place says where in a chain a fault was injected.
type Place struct {
	Round int    `json:"round"`          // from 1
	Word  Word   `json:"word"`           // such as Kill, or Bare for the partition of a reign
	When  string `json:"when,omitempty"` // see Event.When
}

// Answer is the result of a command.
type Answer struct {
	Command Word   `json:"command"`
	Error   string `json:"error,omitempty"`
}

// Events returns those of all rounds, in order. The record may be nil.
func (r *Record) Events() (all []Event) {
	if r == nil {
		return nil
	}

	for _, round := range r.Rounds {
		all = append(all, round.Steps...)
		for _, reign := range round.Reigns {
			all = append(all, reign.Events...)
		}
	}
	slices.SortStableFunc(all, func(a, b Event) int { return cmp.Compare(a.At, b.At) })
	return all
}

// BrokeOff reports whether a round has begun, and the cluster did not recover. The record may be nil.
func (r *Record) BrokeOff() bool {
	return r != nil && r.Broken && slices.ContainsFunc(r.Rounds, func(round Round) bool { return len(round.Met) > 0 })
}

// Leaderless returns the times in which a majority ran and had not elected its leader yet.
func (r Round) Leaderless() (gaps []control.Interval) {
	for n, reign := range r.Reigns {
		if n > 0 && reign.Term > r.Reigns[n-1].Term && reign.Elected > reign.From {
			gaps = append(gaps, control.Interval{From: reign.From, To: reign.Elected})
		}
	}
	return gaps
}

// Reign is the record of one short-lived leader.
type Reign struct {
	Item     Item     `json:"item"`
	Majority []string `json:"majority"`         // the nodes that could hear each other
	Leader   string   `json:"leader,omitempty"` // only a candidate if the item has Vote; empty if nobody was elected
	Term     uint64   `json:"term,omitempty"`
	Shared   []string `json:"shared,omitempty"` // the nodes that belong to the next majority too

	From    time.Duration `json:"from_ns"`              // the majority is connected
	Elected time.Duration `json:"elected_ns,omitempty"` // the lab sees the leader
	To      time.Duration `json:"to_ns,omitempty"`      // the leader is isolated
	Events  []Event       `json:"events,omitempty"`
}

// Event records that a word of the plan has taken place. A late message belongs to the reign in which it arrives.
type Event struct {
	At    time.Duration `json:"at_ns"`
	What  Word          `json:"what"`
	Node  string        `json:"node"`
	Peer  string        `json:"peer,omitempty"`  // the sender of a late message, the other candidate, the node to remove, or a majority
	File  string        `json:"file,omitempty"`  // at which Node was stopped
	Count int           `json:"count,omitempty"` // of writes, of disk calls, or of the pieces of a transfer
	Fault string        `json:"fault,omitempty"` // as in a schedule, if a step has named its type
	When  string        `json:"when,omitempty"`  // the moment of a fault, such as "at disk call 2 of its vote"
}

// Subject returns the node that a command was about, or else the node of the event.
func (e Event) Subject(members []string) string {
	if e.What == Transfer && !slices.Contains(members, e.Peer) { // the leader has chosen
		return e.Node
	}
	return cmp.Or(e.Peer, e.Node)
}

func (e Event) String() string {
	parts := strings.NewReplacer("{node}", e.Node, "{peer}", e.Peer, "{file}", e.File, "{fault}", e.Fault,
		"{writes}", humanize.Count(e.Count, "write"))

	sentence := sentences[e.What]
	if cutWords.Has(e.What) && e.Peer != "" {
		sentence += ", only on its link with {peer}"
	}
	return strings.TrimSpace(parts.Replace(sentence) + " " + e.When)
}

// Leaders lists the leaders and their terms in order, such as "n1 (term 2) → n3 (3)".
func (r Round) Leaders() string {
	var all []string
	unit := "term "
	for _, reign := range r.Reigns {
		switch {
		case reign.Leader == "":
			all = append(all, "no leader")
		case reign.Item.Has(Vote):
			all = append(all, fmt.Sprintf("candidate %s (%s%d)", reign.Leader, unit, reign.Term))
		default:
			all = append(all, fmt.Sprintf("%s (%s%d)", reign.Leader, unit, reign.Term))
		}
		unit = ""
	}
	return strings.Join(all, " → ")
}

// Evidence describes the first round whose situation arose, or else says why the last one was missed.
func (r *Record) Evidence() (text string, reached bool) {
	if len(r.Rounds) == 0 {
		return "the scenario did not start", false
	}

	complete := sets.Filter(r.Rounds, func(round Round) bool { return round.Missed == "" })
	if len(complete) == 0 {
		return r.Rounds[len(r.Rounds)-1].Missed, false
	}

	text = complete[0].outline()
	if len(r.Rounds) > 1 {
		text += fmt.Sprintf("; the situation occurred in %d of %d tries", len(complete), len(r.Rounds))
	}
	return text, true
}

// outline names the steps, the leaders, and the last event under them.
func (r Round) outline() string {
	if len(r.Storms) > 0 {
		return r.outlineOfStorms()
	}

	var parts []string
	for _, e := range r.Steps {
		if e.What != Heal {
			parts = append(parts, e.String())
		}
	}
	if len(r.Reigns) > 0 {
		parts = append(parts, r.Leaders())
	}

	var last Event // usually the point of the plan; reads at a deposed leader occur in most plans
	for _, reign := range r.Reigns {
		for _, e := range reign.Events {
			if e.What != Read || last.What == "" {
				last = e
			}
		}
	}
	if last.What != "" {
		parts = append(parts, last.String())
	}
	return cmp.Or(strings.Join(parts, "; "), "the nodes served requests")
}

// outlineOfStorms only counts the actions, because package fault records each fault with its evidence.
func (r Round) outlineOfStorms() string {
	const namedMax = 5
	var leftOut []string
	for n, met := range r.Met {
		if !met {
			leftOut = append(leftOut, fmt.Sprintf("#%d", n+1))
		}
	}

	text := fmt.Sprintf("%d of %s took place", len(r.Met)-len(leftOut), humanize.Count(len(r.Met), "action"))
	if len(leftOut) > 0 && len(leftOut) <= namedMax {
		text += "; no suitable node, message or disk call for " + humanize.List(leftOut)
	}
	return text
}
