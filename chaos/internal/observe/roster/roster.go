package roster

import (
	"slices"
	"strings"
	"sync"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// askEvery is the shortest time between two questions about a node in doubt.
const askEvery = 2 * time.Second

// Roster collects the Record of a run. The zero value is ready, and safe for concurrent use.
type Roster struct {
	mu     sync.Mutex
	record Record
	nodes  map[string]*node

	// What the statuses have shown.
	leader       string // empty if the latest leader has stepped down
	term         uint64 // of the latest leader
	index        uint64 // the highest that a node has committed or applied
	workingRoles []string
}

type node struct {
	index     uint64
	isLearner bool // by its own status

	// The last statement of a leader or a command.
	stated      time.Duration
	statedIndex uint64
	isSettled   bool // the statement came seconds after the change, so no entry from before it is still on its way

	isInDoubt    bool
	doubtedSince time.Duration
	nextQuestion time.Duration
}

func (r *Roster) node(name string) *node {
	if r.nodes == nil {
		r.nodes = map[string]*node{}
	}
	if r.nodes[name] == nil {
		r.nodes[name] = &node{}
	}
	return r.nodes[name]
}

// Record returns the changes so far. The roster may be nil.
func (r *Roster) Record() Record {
	if r == nil {
		return nil
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.record)
}

// NoteStatus takes what a node says about itself.
func (r *Roster) NoteStatus(name string, status harness.Status, at time.Duration) {
	if status.Inferred {
		return
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.noteLeader(name, status)
	r.noteProgress(name, status)
	r.noteRole(name, status.Role, at)
}

func (r *Roster) noteLeader(name string, status harness.Status) {
	switch {
	case status.Role == "leader" && status.Term >= r.term:
		r.leader = name
		r.term = status.Term
	case name == r.leader:
		r.leader = ""
	}
}

// Leads reports whether a node is the latest leader.
func (r *Roster) Leads(name string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return name == r.leader
}

func (r *Roster) noteProgress(name string, status harness.Status) {
	index := max(status.Commit, status.Applied)
	r.node(name).index = index
	r.index = max(r.index, index)
}

// noteRole ignores a node that is behind the last statement about it. A learner that has missed its promotion must still vote (thesis §4.1).
func (r *Roster) noteRole(name, role string, at time.Duration) {
	n := r.node(name)
	isLearner := role == "learner"
	if n.index < n.statedIndex || !IsOfRaft(role) {
		return
	}

	isNews := isLearner != n.isLearner
	if r.record.Last(name).Standing == Outside { // such a node may report any role, so only new entries show its return
		isNews = isLearner && n.isSettled && n.index > n.statedIndex
	}
	n.isLearner = isLearner

	change := Change{Node: name, Standing: Voter, From: at, At: at, Witness: name}
	if isLearner {
		change.Standing = Learner
	}
	if isNews {
		r.add(change)
	}
}

// NoteCommand takes the result of a command that a witness has acknowledged or confirmed.
func (r *Roster) NoteCommand(witness, name string, standing Standing, at time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.state(Change{Node: name, Standing: standing, From: at, At: at, Witness: witness})
}

// NoteAnswer takes an answer to the command member. Only the latest leader counts, because any other node may have an old configuration.
func (r *Roster) NoteAnswer(witness, name string, votes bool, asked control.Interval) {
	r.mu.Lock()
	defer r.mu.Unlock()
	n := r.node(name)
	if witness != r.leader || asked.From < n.stated {
		return
	}

	change := Change{Node: name, Standing: r.record.Last(name).Standing, From: asked.From, At: asked.To, Witness: witness}
	if n.isInDoubt {
		change.From = min(change.From, n.doubtedSince)
	}

	switch {
	case votes:
		change.Standing = Voter
	case change.Standing != Voter: // the answer does not tell a learner from a node outside
	case n.isLearner:
		change.Standing = Learner
	default:
		change.Standing = Outside
	}
	r.state(change)
}

func (r *Roster) state(c Change) {
	r.add(c)

	n := r.node(c.Node)
	n.stated = c.At
	n.isSettled = c.At-r.record.Last(c.Node).From >= askEvery
	n.statedIndex = r.index
	n.isInDoubt = false
	n.nextQuestion = c.At + askEvery
}

func (r *Roster) add(c Change) {
	if c.Standing != r.record.Last(c.Node).Standing {
		r.record = append(r.record, c)
	}
}

// Doubt notes that the standing of some nodes may have changed at a time, or later.
func (r *Roster) Doubt(since time.Duration, nodes ...string) {
	r.mu.Lock()
	defer r.mu.Unlock()

	for _, name := range nodes {
		n := r.node(name)
		if !n.isInDoubt || since < n.doubtedSince {
			n.doubtedSince = max(since, n.stated)
		}
		n.isInDoubt = true
	}
}

// NextQuestion returns the leader if it is time to ask it about a node, and else nothing.
func (r *Roster) NextQuestion(name string, now time.Duration) (leader string) {
	r.mu.Lock()
	defer r.mu.Unlock()

	n := r.node(name)
	if r.leader == "" || !n.isInDoubt || now < n.nextQuestion {
		return ""
	}
	n.nextQuestion = now + askEvery
	return r.leader
}

// NoteWorkingRole takes the role of a node before the first fault. A store may have its own word for a follower, such as "replica".
func (r *Roster) NoteWorkingRole(role string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.workingRoles = append(r.workingRoles, role)
}

// IsWorkingRole reports whether a node with this role claims to take part in the cluster.
func (r *Roster) IsWorkingRole(role string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return IsOfRaft(role) || slices.Contains(r.workingRoles, role)
}

// IsOfRaft reports whether the protocol of the status defines a role.
func IsOfRaft(role string) bool {
	return role == "leader" || role == "follower" || role == "learner" || strings.Contains(role, "candidate")
}
