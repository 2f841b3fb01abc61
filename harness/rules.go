package harness

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// termLag is the time for which a new leader may report an old term, if the nodes report only their role and term. In its status API,
// etcd for example reports the term of the last applied entry. A new leader has the old term there until it commits an entry.
const termLag = 3 * time.Second

// claim is the continuous report of one node that it leads a term.
type claim struct {
	term  uint64
	since time.Duration
}

func (m *Monitor) find(now time.Duration, rule Rule, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	for _, f := range m.seen.Findings {
		if f.Rule == rule && f.Text == text {
			return // an earlier sample has already shown this violation
		}
	}
	m.seen.Findings = append(m.seen.Findings, Finding{At: now, Rule: rule, Text: text})
}

// noteTerm updates the highest term that a majority of the nodes has reached. noteTerm ignores nodes that have never
// answered.
func (m *Monitor) noteTerm(now time.Duration, node string, term uint64) {
	m.terms[node] = max(m.terms[node], term)
	all := slices.Sorted(maps.Values(m.terms))
	reached := all[(len(all)-1)/2]
	if n := len(m.seen.Terms); n == 0 || reached > m.seen.Terms[n-1].Term {
		m.seen.Terms = append(m.seen.Terms, Term{At: now, Term: reached})
	}
}

func (m *Monitor) distinguish(status Status) {
	if status.Applied > 0 {
		m.applied[status.Applied] = true
	}
	if status.Hash != "" {
		m.states[status.Hash] = true
	}
	m.seen.Applied, m.seen.Hashes = len(m.applied), len(m.states)
	m.seen.Commit = max(m.seen.Commit, status.Commit)
}

func (m *Monitor) judgeLeader(now time.Duration, node string, status Status) {
	if status.Role != "leader" {
		delete(m.claims, node)
		return
	}
	c, led := m.claims[node]
	if !led || c.term != status.Term {
		c = claim{status.Term, now}
	}
	m.claims[node] = c
	other, known := m.leaders[status.Term]
	switch {
	case !known:
		m.leaders[status.Term] = node
		m.seen.Elections = append(m.seen.Elections, Election{At: now, Term: status.Term, Node: node})
	case other != node && now-c.since >= m.termLag:
		m.find(now, OneLeaderPerTerm, "%s and %s both lead in term %d", other, node, status.Term)
	}
}

func (m *Monitor) judgeHash(now time.Duration, node string, status Status) {
	if status.Hash == "" || status.Applied == 0 { // only hashes at the same applied index must be equal
		return
	}
	first, known := m.hashes[status.Applied]
	if !known {
		m.hashes[status.Applied] = hashAt{hash: status.Hash, node: node}
		m.seen.Hashed = len(m.hashes)
		return
	}
	if first.node != node {
		m.seen.Compared++
	}
	if first.hash != status.Hash {
		m.find(now, EqualStateHash, "at applied index %d, %s has hash %s, but %s has hash %s",
			status.Applied, first.node, first.hash, node, status.Hash)
	}
}

// judgeCommit compares only commit indexes of the same process, because a restarted node may begin with a lower one. It ignores
// the first commit index after a restart, which may still come from the old process.
func (m *Monitor) judgeCommit(now time.Duration, node string, started time.Time, status Status) {
	before := m.lives[node]
	switch {
	case started.IsZero() || !started.Equal(before.started):
		m.lives[node] = life{started: started}
		return
	case status.Commit < before.commit:
		m.find(now, CommitMonotonic, "%s went from commit index %d to %d without a restart", node, before.commit, status.Commit)
	}
	m.lives[node] = life{started: started, commit: status.Commit}
}

// series is the answers of one process without a failed request between them.
type series struct {
	started time.Time
	term    uint64 // the highest
	lower   int    // number of the latest answers with a lower term
}

// judgeTerm compares only the terms of one series. A restarted node may have lost a term that it had not synced, or its whole disk, and a
// failed request can hide the restart of a server inside its container. The first answer of a series may come from the process before. One
// lower answer is no violation yet, because a server may read its status without a lock.
func (m *Monitor) judgeTerm(now time.Duration, node string, started time.Time, status Status) {
	s, known := m.series[node]
	switch {
	case status.TermMayFall || status.Term == 0 || status.Role == "unknown" || started.IsZero():
		delete(m.series, node)
		return
	case !known || !started.Equal(s.started):
		s = series{started: started}
	case status.Term >= s.term:
		s.term, s.lower = status.Term, 0
		m.seen.TermsCompared++
	default:
		s.lower++
	}
	if s.lower == 2 {
		text := fmt.Sprintf("%s went from term %d to %d without a restart", node, s.term, status.Term)
		m.seen.Findings = append(m.seen.Findings, Finding{At: now, Rule: TermMonotonic, Text: text, Node: node})
	}
	m.series[node] = s
}
