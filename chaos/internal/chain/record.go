package chain

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
)

// Record is what a chain has done and seen. Its times are on the clock of the history.
type Record struct {
	Rounds []Round `json:"rounds"`
	// Election is the longest time that a majority needed for a new leader.
	Election time.Duration `json:"election_ns,omitempty"`
	// Stall is a time in which a majority ran and was connected, and elected nobody, although the store holds elections.
	Stall *harness.Interval `json:"stall,omitempty"`
	// Spans tell the rule of progress who was connected. They are in order and apart. Between them, the chain passed single messages
	// or changed the cluster, so that it may itself have kept the store from serving.
	Spans []Span `json:"spans,omitempty"`
}

// Span is a time in which the chain left all nodes and links as they were.
type Span struct {
	harness.Interval
	Voters   []string       `json:"voters"`
	Learners []string       `json:"learners,omitempty"`
	Removed  []string       `json:"removed,omitempty"` // nodes that run, but are no members
	Down     []string       `json:"down,omitempty"`    // killed or paused
	Cut      []harness.Link `json:"cut,omitempty"`     // by direction
	Fast     []string       `json:"fast,omitempty"`    // nodes whose clocks run fast
	BadDisks []string       `json:"bad_disks,omitempty"`
	// Refused is a command, such as "add n3", that the chain repeated throughout the span, and that never succeeded.
	Refused string `json:"refused,omitempty"`
}

// Round is one execution of the plan.
type Round struct {
	From   time.Duration `json:"from_ns"`
	Reigns []Reign       `json:"reigns"`
	Missed string        `json:"missed,omitempty"` // why the situation of the plan did not arise; empty if it did
}

// Reign is one execution of an item.
type Reign struct {
	Item     Item     `json:"item"`
	Majority []string `json:"majority"`         // the nodes that could hear each other
	Leader   string   `json:"leader,omitempty"` // only a candidate if the item has Vote; empty if nobody was elected
	Term     uint64   `json:"term,omitempty"`
	Shared   []string `json:"shared,omitempty"` // the nodes that belong to the next majority too

	From    time.Duration `json:"from_ns"`              // the majority is connected
	Elected time.Duration `json:"elected_ns,omitempty"` // the lab sees the leader
	To      time.Duration `json:"to_ns,omitempty"`      // the leader is cut off
	Events  []Event       `json:"events,omitempty"`
}

// Event is the evidence for a word. A late message belongs to the reign in which it arrives.
type Event struct {
	At    time.Duration `json:"at_ns"`
	What  Word          `json:"what"`
	Node  string        `json:"node"`
	Peer  string        `json:"peer,omitempty"`  // the sender of a late message, the other candidate, or the node to remove
	File  string        `json:"file,omitempty"`  // at which Node was stopped
	Count int           `json:"count,omitempty"` // of the writes of Pile
}

var sentences = map[Word]string{
	Vote:         "{peer}'s reply to a vote request reached {node} late",
	Split:        "{node} and {peer} were candidates in one term",
	Rival:        "{node} asked {peer} for a second vote in one term",
	Narrow:       "{node} heard nothing from the leader",
	Pile:         "{node} got {writes} while it was cut off",
	Kill:         "{node} was killed",
	Pause:        "{node} was paused",
	Restart:      "{node} restarted",
	Power:        "{node} lost power",
	Tear:         "{node} lost power in a write of {file}",
	Rename:       "{node} was killed after a rename of {file}",
	Interrupt:    "{node} was killed at an fsync of {file}",
	LateRequest:  "a request of {peer} reached {node} late",
	LateSnapshot: "a large request of {peer} reached {node} late",
	LateReply:    "a reply of {peer} reached {node} late",
	StaleReply:   "a reply of {peer} from an earlier term reached {node}",
	Remove:       "{node} was asked to remove {peer} while it was cut off",
	RemoveEarly:  "{node} was asked to remove {peer} before its first message",
	Shrink:       "{node} removed {peer}",
	Read:         "a client read at the deposed {node}",
}

func (e Event) String() string {
	parts := strings.NewReplacer("{node}", e.Node, "{peer}", e.Peer, "{file}", e.File, "{writes}", humanize.Count(e.Count, "write"))
	return parts.Replace(sentences[e.What])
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
		return "the chain did not begin", false
	}

	complete := slices.DeleteFunc(slices.Clone(r.Rounds), func(round Round) bool { return round.Missed != "" })
	if len(complete) == 0 {
		return r.Rounds[len(r.Rounds)-1].Missed, false
	}

	text = complete[0].Leaders()
	var last Event // usually the point of the plan; reads at a deposed leader occur in most plans
	for _, reign := range complete[0].Reigns {
		for _, e := range reign.Events {
			if e.What != Read || last.What == "" {
				last = e
			}
		}
	}
	if last.What != "" {
		text += "; " + last.String()
	}
	return fmt.Sprintf("%s; %d of %s", text, len(complete), humanize.Count(len(r.Rounds), "round")), true
}
