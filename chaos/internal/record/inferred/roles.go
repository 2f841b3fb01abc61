package inferred

import (
	"cmp"
	"regexp"
	"strings"
	"time"

	"raftlab/harness"
)

const (
	// leadershipMin is shorter than any leader takes to notice a lost quorum. Within that time, only a line with a higher term deposes it.
	leadershipMin = 50 * time.Millisecond
	// campaignMax is the time after which a candidate has logged its next campaign, if it still is one.
	campaignMax = 5 * time.Second
)

// roles concludes the role and the term of each node from lines of the logs, and corrects them by acknowledged writes.
type roles struct {
	elected *regexp.Regexp
	nodes   map[string]logged
	latest  victory

	routine []wording // of lines that match, but that all nodes log
	genuine wording   // of the line of the leader before the first fault

	// What the store has shown of its habits.
	hasPreVote   bool // see preVoteWon
	winsSilently bool // a node has taken over without the line of a leader
	logsPeers    bool // a leader has worked on after a line with another role
}

// logged is what the present process of a node has said of itself.
type logged struct {
	role     string
	since    time.Time // of the line or the write that has shown the role
	term     uint64
	campaign uint64 // the term for which a candidate stands, if it has named one
	hasWon   bool   // in this term
}

// victory is the beginning of the latest reign.
type victory struct {
	reign
	at      time.Time
	counted bool // no line has named the term
}

// status returns the role and term of a node. A node that has logged nothing since the latest election counts as a follower in that term,
// because few stores log every term change on followers.
func (r *roles) status(node string) harness.Status {
	n := r.nodes[node]
	isDeposed := n.role == leader && node != r.latest.node
	if n.term < r.latest.term || isDeposed {
		return harness.Status{Role: follower, Term: r.latest.term}
	}
	return harness.Status{Role: cmp.Or(n.role, follower), Term: n.term}
}

func (r *roles) take(one line) {
	if r.isVictory(one) {
		r.takeVictory(one)
		return
	}

	text := strings.ToLower(one.Text)
	said := changeIn(text)
	if said == nothing {
		return
	}

	n := r.nodes[one.node]
	term := highestTerm(text)
	mayConcernPeer := r.logsPeers || one.At.Sub(n.since) < leadershipMin
	if r.status(one.node).Role == leader && term <= n.term && mayConcernPeer {
		return
	}

	next := logged{role: follower, since: one.At, term: max(n.term, term), hasWon: n.hasWon && term <= n.term}
	switch said {
	case voted:
		if term <= n.term {
			return
		}
	case steppedDown:
		next.term = cmp.Or(term, min(n.term, r.latest.term)) // the term of a campaign may never have begun
	case campaigned:
		next.role = candidate
		next.campaign = cmp.Or(term, n.campaign)
		r.hasPreVote = r.hasPreVote || strings.Contains(text, preVoteWon)
		if r.hasPreVote && term > 0 && strings.Contains(text, beforePreVote) {
			next.term = term - 1
		}
	}

	if next.hasWon && n.role != leader { // any write since the first of these lines refutes them all
		next.since = n.since
	}
	r.nodes[one.node] = next
}

func (r *roles) takeVictory(one line) {
	won := r.victoryOf(one.node, r.termIn(one), one.At)
	isTaken := won.term == r.latest.term && r.nodes[r.latest.node].hasWon && !won.at.Before(r.latest.at)
	repeatsNews := isTaken && r.nodes[one.node].role != candidate
	if !repeatsNews && !r.knowsLaterTerm(won) {
		r.latest = won
	}
	r.nodes[one.node] = logged{role: leader, since: won.at, term: won.term, hasWon: true}
}

// victoryOf returns the victory of a node, with the term from its log line or from its campaign. If neither names one, it counts
// elections instead.
func (r *roles) victoryOf(node string, named uint64, at time.Time) victory {
	n := r.nodes[node]
	won := victory{node: node, at: at}
	switch {
	case named > 0:
		won.term = named
	case n.role == leader && r.latest.node == node:
		return r.latest
	case n.campaign > 0 && !r.latest.counted:
		won.term = n.campaign
	default:
		won.term = max(n.term, r.latest.term+1)
		won.counted = won.term != n.campaign
	}
	return won
}

// knowsLaterTerm reports whether another node is already in a later term than the victory. This distinguishes a stale leader, elected by
// delayed votes, from a cluster whose terms were reset by a restart.
func (r *roles) knowsLaterTerm(won victory) bool {
	for node, n := range r.nodes {
		if node != won.node && won.term < r.latest.term && n.term >= r.latest.term {
			return true
		}
	}
	return false
}

// contradictsLogs reports whether a node has acknowledged a write that began when the logs no longer showed it as the leader.
func (r *roles) contradictsLogs(node string, written time.Time) bool {
	n := r.nodes[node]
	isNews := written.After(n.since) && written.After(r.latest.at)

	// A deposed leader that acknowledges writes has a bug. The faults must go on to its successor, to show it.
	hasSuccessor := n.role == leader && n.since.Before(r.latest.at) && n.term < r.latest.term && !r.latest.counted
	return isNews && r.status(node).Role != leader && !hasSuccessor
}

func (r *roles) isLatestWinner(node string) bool {
	return node == r.latest.node && r.nodes[node].hasWon
}

// endCampaigns turns long-silent nodes into followers after the leader has acknowledged a write. They have rejoined it without logging
// that.
func (r *roles) endCampaigns(written time.Time) {
	for other, n := range r.nodes {
		if other != r.latest.node && written.Sub(n.since) > campaignMax {
			r.nodes[other] = logged{role: follower, since: n.since, term: min(n.term, r.latest.term)}
		}
	}
}

// yield makes a node the leader because it acknowledged a write, overriding the logs.
func (r *roles) yield(node string, written time.Time) {
	switch n := r.nodes[node]; {
	case r.isLatestWinner(node):
		r.logsPeers = true
	case n.role == leader && !r.latest.counted:
		r.latest = r.victoryOf(node, n.term, written)
	default:
		r.latest = r.victoryOf(node, 0, written)
		r.winsSilently = true
	}
	r.nodes[node] = logged{role: leader, since: written, term: r.latest.term, hasWon: true}
}
