package sim

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/raft"
)

// This file tells a failed run in the words of Raft. It changes only the milestones of the Picture.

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
	if r.Failure.NodeError != "" {
		told = append(told, milestone{at: r.Failure.At, text: r.Failure.NodeError})
	}
	for _, m := range append(told, milestone{at: r.Failure.At, text: "violation: " + r.Failure.Message}) {
		lines = append(lines, fmt.Sprintf("%.3f s  %s", m.at.Seconds(), m.text))
	}
	return lines
}

// narrate adds a milestone, unless the run has already failed.
func (r *recorder) narrate(format string, args ...any) {
	p := r.picture
	if p != nil && r.failure == nil {
		p.milestones = append(p.milestones, milestone{at: r.clock.now, text: fmt.Sprintf(format, args...)})
	}
}

// narrateRole tells what a node does or is, with its term and the end of its log.
func (r *recorder) narrateRole(core *raft.Raft, does string) {
	term, _ := core.TermAt(core.LastIndex())
	r.narrate("%v %s in term %d; its log ends at entry %d of term %d", core.ID(), does, core.Term(), core.LastIndex(), term)
}

// narrateCommit keeps only the last commit of each leader.
func (r *recorder) narrateCommit(leader *raft.Raft) {
	p := r.picture
	if p == nil {
		return
	}

	term, _ := leader.TermAt(leader.Committed())
	text := fmt.Sprintf("%v (leader, term %d) has committed up to entry %d of term %d", leader.ID(), leader.Term(), leader.Committed(), term)
	p.milestones = slices.DeleteFunc(p.milestones, func(earlier milestone) bool { return earlier.commitIn == leader.Term() })
	p.milestones = append(p.milestones, milestone{at: r.clock.now, text: text, commitIn: leader.Term()})
}

// narrateFailure adds the state and the last message of the node that breaks a rule. The checks at the end of a run blame no single node.
func (r *recorder) narrateFailure(a anomaly) {
	p, suspect := r.picture, r.clock.acting
	if p == nil || suspect == nil || r.clock.over {
		return
	}

	isIntact := suspect.driver != nil && a != nodePanic && a != brokenInvariant
	if isIntact {
		r.narrateRole(suspect.raft, "is "+suspect.raft.Role().String())
	}

	for _, m := range slices.Backward(p.messages) {
		if m.to == suspect.slot && m.lost == "" {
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

// fault counts, draws and narrates a fault at m, which is one of the nodes.
func (r *recorder) fault(f Fault, m *node, nodes []*node) {
	r.faults.count(f.Kind)
	r.picture.fault(m.slot, r.clock.now, f)

	sentence, isTold := faultSentences[f.Kind]
	if r.picture == nil || !isTold {
		return
	}

	var group []string
	for _, member := range nodes {
		if f.inGroup(member.slot) {
			group = append(group, member.id.String())
		}
	}
	separatesNothing := len(group) == 0 || len(group) == len(nodes)
	if separatesNothing && slices.Contains([]FaultKind{Split, OneWay, Bridge}, f.Kind) {
		return
	}

	parts := strings.NewReplacer("{node}", m.id.String(), "{group}", strings.Join(group, ", "),
		"{time}", f.For.Round(time.Millisecond).String(), "{n}", fmt.Sprint(f.N))
	r.narrate("%s", parts.Replace(sentence))
}
