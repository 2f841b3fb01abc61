package sim

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/raft"
)

// This file tells a failed run in the words of Raft.

// milestone is one sentence of a story.
type milestone struct {
	at       time.Duration
	text     string
	commitIn raft.Term // the term of the leader, if the milestone is a commit
}

// milestonesTold limits the length of a story.
const milestonesTold = 16

// Story returns the last elections, commits, faults and restarts of the recorded run, and then its violation. It is empty if the run
// has passed.
func (p *Picture) Story(r Result) (lines []string) {
	if r.Failure == nil {
		return nil
	}

	opening := fmt.Sprintf("a %d-node cluster starts", r.Plan.Members)
	omitted := max(0, len(p.milestones)-milestonesTold)
	if omitted > 0 {
		opening += fmt.Sprintf("; showing the last %d of %d events", milestonesTold, len(p.milestones))
	}

	told := slices.Concat([]milestone{{text: opening}}, p.lastMessages, p.milestones[omitted:])
	slices.SortStableFunc(told, func(a, b milestone) int { return cmp.Compare(a.at, b.at) })
	for _, m := range append(told, milestone{at: r.Failure.At, text: "violation: " + r.Failure.Message}) {
		lines = append(lines, fmt.Sprintf("%.3f s  %s", m.at.Seconds(), m.text))
	}
	return lines
}

// narrate adds a milestone, unless the run has already failed.
func (w *world) narrate(format string, args ...any) {
	p := w.options.Picture
	if p != nil && w.failure == nil {
		p.milestones = append(p.milestones, milestone{at: w.now, text: fmt.Sprintf(format, args...)})
	}
}

// narrateRole tells what a node does or is, with its term and the end of its log.
func (w *world) narrateRole(m *simNode, does string) {
	r := m.raft()
	term, _ := r.TermAt(r.LastIndex())
	w.narrate("%v %s in term %d; its log ends at entry %d of term %d", m.id, does, r.Term(), r.LastIndex(), term)
}

// narrateCommit keeps only the last commit of each leader.
func (w *world) narrateCommit(m *simNode) {
	p := w.options.Picture
	r := m.raft()
	if p == nil || r.Role() != raft.Leader {
		return
	}

	term, _ := r.TermAt(r.Committed())
	text := fmt.Sprintf("%v (leader, term %d) has committed up to entry %d of term %d", m.id, r.Term(), r.Committed(), term)
	p.milestones = slices.DeleteFunc(p.milestones, func(earlier milestone) bool { return earlier.commitIn == r.Term() })
	p.milestones = append(p.milestones, milestone{at: w.now, text: text, commitIn: r.Term()})
}

// narrateFailure adds the state and the last message of the node that breaks a rule. The checks at the end of a run blame no single node.
func (w *world) narrateFailure(check string) {
	p := w.options.Picture
	if p == nil || w.acting == nil || w.over {
		return
	}

	isIntact := w.acting.driver != nil && check != "panic" && check != "invariant"
	if isIntact {
		w.narrateRole(w.acting, "is "+w.acting.raft().Role().String())
	}

	for _, m := range slices.Backward(p.messages) {
		if m.to == w.acting.slot && m.lost == "" {
			p.lastMessages = []milestone{{at: m.arrived, text: arrivalOf(m.message)}}
			return
		}
	}
}

func arrivalOf(m raft.Message) string {
	what := "the message " + m.Type.String()
	switch {
	case m.Type == raft.MsgAppend && len(m.Entries) > 0:
		what = fmt.Sprintf("the log up to entry %d", m.Index+raft.Index(len(m.Entries)))
	case m.Type == raft.MsgAppendReply && !m.Reject:
		what = fmt.Sprintf("the acknowledgement of entry %d", m.Index)
	case m.Type == raft.MsgPreVoteReply && !m.Reject:
		what = "a pre-vote"
	case m.Type == raft.MsgVoteReply && !m.Reject:
		what = "a vote"
	}
	return fmt.Sprintf("%v receives %s from %v (term %d)", m.To, what, m.From, m.Term)
}

// faultSentences lacks the faults that only end a process or plan further faults, because the story has their effects.
var faultSentences = map[FaultKind]string{
	Isolate:    "{node} is isolated for {time}",
	Mute:       "{node} can receive, but not send, for {time}",
	Deaf:       "{node} can send, but not receive, for {time}",
	Split:      "a partition separates {group} from the others for {time}",
	OneWay:     "messages from {group} to the others are lost for {time}",
	Bridge:     "a partition separates {group} from the others for {time}, but {node} reaches both sides",
	Clog:       "messages from {node} to one peer are held for {time}",
	ClientsCut: "clients cannot reach {node} for {time}",
	Lossy:      "{n}% of all messages are lost for {time}",
	Stop:       "{node} begins a graceful shutdown",
	Pause:      "{node} is paused for {time}",
	Drift:      "{node}'s clock ticks take {n}% of their normal time",
	Jump:       "{node}'s clock jumps forward by {n} ticks",
	SlowSync:   "each fsync on {node} takes {n} ms longer",
	StuckSync:  "fsyncs on {node} hang for {time}",
	Full:       "{node}'s disk is full",
	SyncFails:  "the next fsync on {node} will fail",
	Flip:       "a bit flips on {node}'s disk",
	Restore:    "{node}'s disk is copied for a later restart",
	LoseLog:    "{node}'s log is deleted",
	Wipe:       "{node} loses its disk",
	Add:        "adding a new node is requested",
	Remove:     "removing {node} is requested",
	Churn:      "membership churn runs for {time}",
	Transfer:   "a leadership transfer is requested",
	Snapshot:   "a snapshot is requested on {node}",
	Stray:      "{node} receives messages from another cluster",
	Delay:      "messages of one type take longer than an election timeout, for {time}",
	Rest:       "the clients pause for {time}",
	Sleep:      "all machines are suspended",
	Move:       "{node} moves to another address",
	Release:    "{node} switches to another raftd release",
	SmallDisk:  "{node}'s disk has only {n} kB left",
	Rot:        "the next snapshot that {node} sends will be unreadable",
}

func (w *world) narrateFault(f Fault, m *simNode) {
	sentence, isTold := faultSentences[f.Kind]
	if w.options.Picture == nil || !isTold {
		return
	}

	var group []string
	for _, member := range w.members {
		if f.N>>member.slot&1 == 1 {
			group = append(group, member.id.String())
		}
	}
	separatesNothing := len(group) == 0 || len(group) == len(w.members)
	if separatesNothing && slices.Contains([]FaultKind{Split, OneWay, Bridge}, f.Kind) {
		return
	}

	parts := strings.NewReplacer("{node}", m.id.String(), "{group}", strings.Join(group, ", "),
		"{time}", f.For.Round(time.Millisecond).String(), "{n}", fmt.Sprint(f.N))
	w.narrate("%s", parts.Replace(sentence))
}
