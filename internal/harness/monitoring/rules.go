package monitoring

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"raftlab/harness"
)

// answersMin is the number of answers that must show a violation. One is not enough, because a server may read the fields of its status
// one after the other, without a lock.
const answersMin = 2

func (f Finding) saying(format string, args ...any) Finding {
	f.Text = fmt.Sprintf(format, args...)
	return f
}

// withFinding adds a finding, unless an earlier sample has shown the same violation.
func withFinding(all []Finding, f Finding) []Finding {
	if slices.ContainsFunc(all, func(known Finding) bool { return known.Rule == f.Rule && known.Text == f.Text }) {
		return all
	}
	return append(all, f)
}

func (m *Monitor) find(f Finding) {
	if !m.seen.Inferred {
		m.seen.Findings = withFinding(m.seen.Findings, f)
	}
}

// noteTerm updates the highest term that a majority of the nodes has reached. noteTerm ignores nodes that have never
// answered.
func (m *Monitor) noteTerm(now time.Duration, node string, term uint64) {
	m.terms[node] = term // not its highest: a node that has lost its data is no longer in that term
	all := slices.Sorted(maps.Values(m.terms))
	reached := all[(len(all)-1)/2]
	if n := len(m.seen.Terms); n == 0 || reached > m.seen.Terms[n-1].Term {
		m.seen.Terms = append(m.seen.Terms, Term{At: now, Term: reached})
	}
}

func (m *Monitor) distinguish(status harness.Status) {
	if status.Applied > 0 {
		m.applied[status.Applied] = true
	}
	if status.Hash != "" {
		m.states[status.Hash] = true
	}
	m.seen.Applied, m.seen.Hashes = len(m.applied), len(m.states)
	m.seen.Commit = max(m.seen.Commit, status.Commit)
}

func (m *Monitor) judgeHash(now time.Duration, node string, status harness.Status) {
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
		m.find(Finding{At: now, Rule: EqualStateHash}.saying("replicas diverged at applied index %d: %s has hash %s, but %s has hash %s",
			status.Applied, first.node, first.hash, node, status.Hash))
	}
}

// judgeCommit compares only commit indexes of the same process, because a restarted node may begin with a lower one. It ignores
// the first commit index after a restart, which may still come from the old process.
func (m *Monitor) judgeCommit(now time.Duration, node string, started time.Time, status harness.Status) {
	before := m.lives[node]
	switch {
	case started.IsZero() || !started.Equal(before.started):
		m.lives[node] = life{started: started}
		return
	case status.Commit < before.commit:
		m.findLowerCommit(now, node, before.commit, status.Commit)
	}
	m.lives[node] = life{started: started, commit: status.Commit}
}

func (m *Monitor) findLowerCommit(now time.Duration, node string, from, to uint64) {
	f := Finding{At: now, Rule: CommitMonotonic, Node: node}
	m.find(f.saying("%s went from commit index %d to %d without a restart", node, from, to))
}

// streak is the number of the latest answers that break a rule.
type streak int

// proves counts an answer, and reports whether it completes the proof of a violation.
func (s *streak) proves(broken bool) bool {
	*s++
	if !broken {
		*s = 0
	}
	return *s == answersMin
}

// series is the answers of one process without a failed request between them.
type series struct {
	started time.Time
	term    uint64         // the highest
	peak    harness.Status // the last answer with the highest commit index
	held    uint64         // the highest committed index that was in the log

	lowerTerm, lowerCommit, shorterLog, incompleteLog streak
}

// judgeSeries compares the answers of one series. A restarted node may have lost what it had not synced, or its whole disk, and a failed
// request can hide the restart of a server inside its container. The first answer of a series may come from the process before.
func (m *Monitor) judgeSeries(now time.Duration, node string, started time.Time, status harness.Status) {
	s, known := m.series[node]
	switch {
	case status.Term == 0 || status.Role == "unknown" || started.IsZero():
		delete(m.series, node)
		return
	case !known || !started.Equal(s.started):
		s = series{started: started}
	default:
		m.judgeTerm(now, node, &s, status)
		m.judgeCommitReadApart(now, node, &s, status)
		m.judgeLog(now, node, &s, status)
	}
	m.series[node] = s
}

func (m *Monitor) judgeTerm(now time.Duration, node string, s *series, status harness.Status) {
	switch {
	case status.TermMayFall:
		s.term = 0
	case status.Term >= s.term:
		s.term = status.Term
		m.seen.TermsCompared++
	}

	if s.lowerTerm.proves(status.Term < s.term) {
		f := Finding{At: now, Rule: TermMonotonic, Node: node}
		m.seen.Findings = append(m.seen.Findings, f.saying("%s went from term %d to %d without a restart", node, s.term, status.Term))
	}
}

// judgeCommitReadApart takes the place of judgeCommit for a client program. A follower that sets its commit index to "min(leaderCommit,
// index of last new entry)", as Figure 2 says, lowers it at a request with old entries. That is harmless unless its state goes back too.
func (m *Monitor) judgeCommitReadApart(now time.Duration, node string, s *series, status harness.Status) {
	if !m.readApart || status.Commit == 0 {
		return
	}
	if status.Commit >= s.peak.Commit {
		s.peak = status
	}

	stillLeads := status.Role == "leader" && s.peak.Role == "leader" && status.Term == s.peak.Term
	stateWentBack := 0 < status.Applied && status.Applied < s.peak.Applied
	if s.lowerCommit.proves(status.Commit < s.peak.Commit && (stillLeads || stateWentBack)) {
		m.findLowerCommit(now, node, s.peak.Commit, status.Commit)
	}
}

// noteCommitted keeps what was committed before any node reported a term. A leader of this term must have these entries. It need not
// have later ones, because it may be deposed without knowing it.
func (m *Monitor) noteCommitted(status harness.Status) {
	if status.Term > m.newestTerm {
		m.newestTerm = status.Term
		m.inherited[status.Term] = m.committed
	}
	m.committed = max(m.committed, min(status.Commit, status.LastIndex))
}

// judgeLog checks that no process truncates committed entries (§5.3), and Leader Completeness (§5.4) as far as an index shows it.
func (m *Monitor) judgeLog(now time.Duration, node string, s *series, status harness.Status) {
	if status.LastIndex == 0 || m.committed == 0 {
		return
	}
	m.seen.LogsCompared++
	end := max(status.LastIndex, status.Snapshot)
	f := Finding{At: now, Rule: CommittedKept, Node: node}

	if s.shorterLog.proves(end < s.held) {
		m.find(f.saying("%s truncated its log to index %d, although it had committed index %d", node, end, s.held))
	}
	s.held = max(s.held, min(status.Commit, status.LastIndex))

	own := m.reignOf(node, status.Term)
	leads := status.Role == "leader" && own.certain
	if s.incompleteLog.proves(leads && end < m.inherited[status.Term]) {
		m.find(f.saying("%s is the leader of term %d with a log that ends at index %d, although index %d was already committed",
			node, status.Term, end, m.inherited[status.Term]))
	}
}
