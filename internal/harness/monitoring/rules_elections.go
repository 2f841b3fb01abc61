package monitoring

import (
	"slices"
	"time"

	"raftlab/harness"
	"raftlab/internal/sets"
)

// termLag is the time for which a new leader may report an old term through a client program. In its status API, etcd for example reports
// the term of the last applied entry. A new leader has the old term there until it commits an entry.
const termLag = 3 * time.Second

// claim is the continuous report of one node that it leads a term.
type claim struct {
	term  uint64
	since time.Duration
}

// reign sums up the answers in which one node has led one term.
type reign struct {
	node    string
	vote    string // the name of this node in votes, since a leader has voted for itself
	answers int
	// carriedOver means that the node led another term in its answer before. A deposed leader may show its old role with the new
	// term for as long as it persists this term.
	carriedOver bool
	newRole     bool // the answer before shows that the role cannot be that of an earlier term
	certain     bool // the role and the term belong together
}

func (m *Monitor) reignOf(node string, term uint64) *reign {
	i := slices.IndexFunc(m.reigns[term], func(r *reign) bool { return r.node == node })
	if i < 0 {
		return nil
	}
	return m.reigns[term][i]
}

// noteCurrentTerms looks for proof that the nodes report Raft's currentTerm, which does not lag: a vote, or a candidate that has raised
// its term. Two leaders that a lag could have explained are then a violation.
func (m *Monitor) noteCurrentTerms(node string, status harness.Status) {
	before := m.seen.Last[node].Status
	campaigns := status.Role == "candidate" && before != nil && before.Term < status.Term
	if !campaigns && status.Vote == nil {
		return
	}

	m.termsMayLag = false
	for _, f := range m.unlessLag {
		m.find(f)
	}
	m.unlessLag = nil
}

// judgeLeader checks Election Safety (§5.2).
func (m *Monitor) judgeLeader(now time.Duration, node string, status harness.Status) {
	before := m.before[node]
	m.before[node] = status
	c, claimed := m.claims[node]

	if status.Role != "leader" {
		delete(m.claims, node)
		if claimed && c.term == status.Term { // so the role in the answer before was not that of a later term
			own := m.reignOf(node, c.term)
			own.certain = own.certain || own.newRole
			m.compareReigns(now, c.term, nil)
		}
		return
	}

	if !claimed || c.term != status.Term {
		c = claim{status.Term, now}
	}
	m.claims[node] = c
	outlastsLag := now-c.since >= termLag

	if len(m.reigns[status.Term]) == 0 {
		m.seen.Elections = append(m.seen.Elections, Election{At: now, Term: status.Term, Node: node})
	}
	own := m.reignOf(node, status.Term)
	if own == nil {
		own = &reign{node: node, carriedOver: before.Role == "leader"}
		termBeforeWasTaken := before.Term+1 == status.Term && len(m.reigns[before.Term]) > 0
		own.newRole = !own.carriedOver && (before.Term == status.Term || termBeforeWasTaken)
		m.reigns[status.Term] = append(m.reigns[status.Term], own)
	}
	own.answers++
	own.certain = own.certain || !m.readApart || outlastsLag || own.answers >= answersMin && !own.carriedOver
	if status.Vote != nil && own.answers <= answersMin {
		own.vote = *status.Vote
	}

	// A leader that is cut off before its first commit keeps a lagging term for as long as it leads.
	mayHaveCommitted := len(m.applied) == 0 || status.Applied > before.Applied && before.Applied > 0
	var lasting *reign
	if outlastsLag && mayHaveCommitted {
		lasting = own
	}
	m.compareReigns(now, status.Term, lasting)
}

// compareReigns reports a second leader of a term. The reign `lasting` is too long for a term that lags, or nil.
func (m *Monitor) compareReigns(now time.Duration, term uint64, lasting *reign) {
	certain := sets.Filter(m.reigns[term], func(r *reign) bool { return r.certain })
	for _, second := range certain[min(1, len(certain)):] {
		f := Finding{At: now, Rule: OneLeaderPerTerm}.saying("%s and %s are both leaders in term %d", certain[0].node, second.node, term)
		if !m.termsMayLag || second == lasting {
			m.find(f)
		} else {
			m.unlessLag = withFinding(m.unlessLag, f)
		}
	}
}

// A status may show a vote before it is durable. The vote counts as durable if the node has shown it for voteSyncMin and has worked
// meanwhile, or else for voteSyncMax.
const (
	voteSyncMin = 150 * time.Millisecond
	voteSyncMax = 3 * time.Second
)

// ballot is the vote of one node in its latest term. It outlives the node's process.
type ballot struct {
	term     uint64
	vote     string
	since    time.Duration
	progress uint64 // of the node when it first showed the vote
	binding  bool   // the vote is durable, and its candidate has won
	denied   int    // number of the latest answers in this term that lack the vote
}

// judgeVote checks that votedFor is persistent (Figure 2). Only a vote for the winner binds: a store may safely drop a vote for a loser
// once it knows the leader.
func (m *Monitor) judgeVote(now time.Duration, node string, status harness.Status) {
	b := m.ballots[node]
	if status.Vote == nil || status.Term < b.term { // a node that starts may not have read its term yet
		return
	}
	m.seen.Votes++

	vote := *status.Vote
	progress := status.Applied
	if len(m.applied) == 0 {
		progress = status.Commit
	}

	switch {
	case status.Term > b.term || vote != b.vote && !b.binding:
		b = ballot{term: status.Term, vote: vote, since: now, progress: progress}
	case !b.binding:
		worked := status.Role == "leader" || progress > b.progress
		durable := worked && now-b.since >= voteSyncMin || now-b.since >= voteSyncMax
		won := slices.ContainsFunc(m.reigns[b.term], func(r *reign) bool { return r.certain && r.vote == vote })
		b.binding = vote != "" && durable && won
	case vote == b.vote:
		b.denied = 0
		m.seen.VotesCompared++
	default:
		b.denied++
		m.seen.VotesCompared++
	}
	m.ballots[node] = b

	f := Finding{At: now, Rule: VotePersistent, Node: node, Since: b.since}
	switch {
	case b.denied != answersMin:
	case vote == "":
		m.find(f.saying("%s lost its term %d vote for %s", node, b.term, b.vote))
	default:
		m.find(f.saying("%s voted for both %s and %s in term %d", node, b.vote, vote, b.term))
	}
}
