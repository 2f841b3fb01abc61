package diagnosis

import (
	"slices"

	"raftlab/chaos/internal/judge/anomaly"
)

// causesMax limits the causes of one violation.
const causesMax = 3

// Cause is a usual bug of Raft stores, to which the record points.
type Cause struct {
	Name   string `json:"name"`
	Bug    string `json:"bug"`
	Source string `json:"source"` // in the extended Raft paper, or in Ongaro's thesis
	Fix    string `json:"fix"`
	Seen   string `json:"seen,omitempty"` // the observation on which it rests
}

func (c Cause) String() string { return c.Bug + " (" + c.Source + ")." }

// Observation returns Seen as a sentence, or nothing.
func (c Cause) Observation() string {
	if c.Seen == "" {
		return ""
	}
	return "Evidence: " + c.Seen + "."
}

// bug is a cause without an observation.
type bug struct{ name, text, source, fix string }

func (b bug) because(seen string) Cause {
	return Cause{Name: b.name, Bug: b.text, Source: b.source, Fix: b.fix, Seen: seen}
}

// rule says that a cause is likely if a violation has one of the symptoms, all clues of `with`, and none of `without`. A rule
// without symptoms fits any.
type rule struct {
	symptoms      []anomaly.Symptom
	with, without anomaly.Clue
	cause         bug
	seen          string // the symptom and the clues in words
}

func of(symptoms ...anomaly.Symptom) []anomaly.Symptom { return symptoms }

var (
	// damage is how a committed entry that is gone or replaced can show.
	damage = of(anomaly.LostWrite, anomaly.MissedWrite, anomaly.Conflict, anomaly.Diverged, anomaly.LostEntry)
	// election adds the symptoms of a term with two leaders.
	election = slices.Concat(damage, of(anomaly.TwoLeaders, anomaly.TwoVotes))
	// loss adds the symptoms that have bugs of their own, but can follow from a replaced entry too.
	losses = slices.Concat(damage, of(anomaly.DeposedWrite, anomaly.RefusedWrite))
)

// rules is the table of causes. Each row needs a reply, a status or a message that shows the store breaking this rule of Raft. What the lab
// has injected is no such observation: it may only rule a cause out.
var rules = []rule{
	{nil, hiddenAttempt, 0, forgottenAttempt, "no node had rejected that attempt"},
	{nil, reusedKey, 0, forgottenKey, "both attempts had the same idempotency key"},
	{nil, unkeyedRetry, 0, retryWithoutKey, "the executed attempts had no common idempotency key"},

	{of(anomaly.DeposedRead), readsExpired, anomaly.ChangedMembers | outlastedTerm, unsafeLease, "it rejected reads later, while it still considered itself the leader"},
	{of(anomaly.DeposedRead), 0, anomaly.ChangedMembers | anomaly.WrongClock | outlastedTerm | readsExpired, localRead,
		"it replied after a majority had moved on to a later term"},
	{of(anomaly.NewLeaderRead), hadWrite, otherDamage | readWhileCut, earlyRead,
		"the leader had the write, but missed it before its term's first write"},
	{of(anomaly.FollowerRead), servedByFollower, otherDamage, followerRead, "many reads at followers were stale, but none at the current leader"},
	{of(anomaly.LeaderRead), hadWrite | appliedLate, otherDamage, ackBeforeApply, "the leader missed its own write, but returned it later in the same term"},
	{of("", anomaly.MissedWrite), missedOwnWrite | appliedLate, 0, ackBeforeApply,
		"before any fault, a node missed its own write, but returned it later"},

	{losses, ackedAlone, anomaly.ChangedMembers | sharedTerm, ackBeforeCommit, "the leader was isolated from the request until the acknowledgement"},
	{losses, unsentCommit, 0, wrongMatchIndex, "a leader sent a commit index beyond any entry that had reached a follower"},
	{losses, outdatedWinner, 0, longestLog, "a voter had accepted entries beyond the end of the candidate's log"},
	{losses, forgotEntries, 0, volatileLog, "after a restart, a node was missing entries that it had accepted"},
	{losses, truncatedLog, 0, eagerTruncation, "after a late request, a node was missing entries that it had accepted"},
	{losses, oldCommit, sharedTerm | unsentCommit, oldTermCommit, "a leader advanced its commit index to an entry from an earlier term"},
	{losses, unmatchedCommit, sharedTerm | brokenRule | anomaly.Restarted | anomaly.ChangedMembers, commitPastMatch,
		"a deposed leader with uncommitted entries got a commit index past the last match"},
	{damage, stateWentBack, 0, oldSnapshot, "a node's applied index decreased without a restart"},

	{of(anomaly.RefusedWrite), refusedWhenDeposed, otherDamage, refusalAfterAppend, "the node was the leader at the request, and deposed by the rejection"},
	{of(anomaly.DeposedWrite), readableMessages, otherDamage | unmatchedCommit | brokenRule, ackByIndex,
		"the node acknowledged the write as it learned of its successor"},

	{of(anomaly.TwoVotes), forgotVote, 0, volatileVote, "a node reported two votes in one term, across a restart"},
	{of(anomaly.TwoVotes), 0, anomaly.Restarted | forgotVote, secondVote, "a node reported two votes in one term, without a restart"},
	{of(anomaly.TwoLeaders), votedTwice | forgotVote, 0, volatileVote, "a node granted two votes in one term, across a restart"},
	{of(anomaly.TwoLeaders), votedTwice, forgotVote, secondVote, "a node granted two votes in one term, without a restart"},
	{of(anomaly.TwoLeaders), countedOldVote, anomaly.ChangedMembers, oldVote, "a leader's majority depended on a late vote from an earlier term"},
	{of(anomaly.CommitFell), 0, 0, lowerCommit, "a node's reported commit index decreased"},
	{of(anomaly.TermFell), 0, anomaly.Restarted, lowerTerm, "a node's reported term decreased without a restart"},
}

// CauseNames returns the name of each cause. Files of known findings have these names, so none may be renamed or removed.
func CauseNames() (names []string) {
	for _, r := range rules {
		names = append(names, r.cause.name)
	}
	for _, b := range stallBugs {
		names = append(names, b.name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// likelyCauses also returns the messages on which the causes rest, as lines for the story.
func (c *incident) likelyCauses() (causes []Cause, sightings []Line) {
	clues := c.clues()
	if c.missed != nil && c.Symptom.Vague() && c.RefusalExplains(*c.missed) { // nothing may be lost, whatever the faults were
		clues = 0
	}
	inMessages := c.sightingsInMessages()
	for shown := range inMessages {
		clues |= shown
	}

	for _, r := range rules {
		hasSymptom := r.symptoms == nil || slices.Contains(r.symptoms, c.Symptom) && c.duplicate == nil
		fits := hasSymptom && clues.Has(r.with) && clues&r.without == 0
		isNamed := slices.ContainsFunc(causes, func(other Cause) bool { return other.Name == r.cause.name })
		if !fits || isNamed || len(causes) == causesMax {
			continue
		}

		causes = append(causes, r.cause.because(r.seen))
		line, isMessage := inMessages[r.with]
		if isMessage {
			sightings = append(sightings, line)
		}
	}
	return causes, sightings
}

// Clients.
var (
	localRead = bug{"unconfirmed-read", "The leader serves reads without confirming its leadership", "thesis §6.4",
		"Use ReadIndex: reply once a majority acknowledges a heartbeat sent after the read arrived."}
	unsafeLease = bug{"unsafe-lease", "The leader's lease outlasts the election of its successor", "thesis §6.4.1",
		"Start the lease when the heartbeat is sent, and have followers deny votes until it expires."}
	earlyRead = bug{"read-before-commit", "A new leader serves reads before it knows what is committed", "thesis §6.4",
		"Append a no-op after the election, and serve reads only once it is applied."}
	followerRead = bug{"follower-read", "A follower serves reads from its local state", "thesis §6.4",
		"Forward reads to the leader, or ask it for a read index and wait until that is applied."}
	ackBeforeApply = bug{"ack-before-apply", "A write is acknowledged before it is applied", "paper §5.3",
		"Acknowledge a write after its entry is applied, or make reads wait for the commit index."}
	ackBeforeCommit = bug{"ack-before-commit", "A write is acknowledged before a majority has it", "paper §5.3",
		"Acknowledge a write only after its entry is committed."}
	ackByIndex = bug{"reused-index", "A waiting client gets the result of another entry at its index", "paper §5.3",
		"Store the term with each pending write, and fail it if the applied entry's term differs."}
	refusalAfterAppend = bug{"refusal-after-append", "A deposed leader rejects a write that is already in its log", "thesis §6.3",
		"A successor may commit it. Return a distinct error, which the client reports as unknown."}
	forgottenAttempt = bug{"forgotten-attempt", "The client reports a failure after an attempt of unknown outcome", "thesis §6.3",
		"Once an attempt may have taken effect, only a success or an unknown outcome may follow."}
	forgottenKey = bug{"forgotten-session", "The store does not recognize the retry of an applied write", "thesis §6.3",
		"Keep each key's result in the state machine, and in its snapshots, until it expires."}
	retryWithoutKey = bug{"retry-without-key", "The client repeats a write without its idempotency key", "thesis §6.3",
		"Give each request that can write one key, and send it with every attempt."}
)

// Elections.
var (
	volatileVote = bug{"volatile-vote", "A node forgets its vote or term on restart", "thesis §3.8",
		"Persist currentTerm and votedFor, with fsync, before replying."}
	secondVote = bug{"second-vote", "A node votes twice in a term, or a vote counts twice", "paper §5.2",
		"Clear votedFor only when the term increases, and count each voter once."}
	oldVote = bug{"old-vote", "A candidate counts a vote from an earlier term", "paper §5.1",
		"Ignore a reply unless its request was sent in the current term."}
	longestLog = bug{"election-restriction", "A node votes for a candidate whose log is not up to date", "paper §5.4.1",
		"Compare the terms of the last entries first, and the lengths only if the terms are equal."}
	lowerTerm = bug{"stale-term", "A node adopts the term of a stale message", "paper §5.1",
		"Reject any message with a term below currentTerm."}
)

// Replication.
var (
	oldTermCommit = bug{"old-term-commit", "A leader commits an old-term entry by counting replicas", "paper §5.4.2, Figure 8",
		"Advance commitIndex only to an entry from the current term."}
	wrongMatchIndex = bug{"wrong-match-index", "The leader counts entries that a follower has not confirmed", "paper §5.3",
		"Set matchIndex to prevLogIndex + len(entries) of the request; drop old-term replies."}
	commitPastMatch = bug{"commit-past-match", "A follower commits entries that the leader has not matched", "paper Figure 2",
		"Check prevLogTerm, and set commitIndex to min(leaderCommit, index of the last new entry)."}
	volatileLog = bug{"volatile-log", "Acknowledged entries do not survive a restart", "thesis §3.8",
		"Fsync entries before replying and a snapshot before compacting; repair a torn tail."}
	eagerTruncation = bug{"eager-truncation", "A follower truncates its log without a conflict", "paper Figure 2",
		"Delete entries only from the first one whose term differs from that in the request."}
	lowerCommit = bug{"falling-commit", "A node adopts a lower commit index", "paper Figure 2",
		"Change commitIndex only if the new value is higher."}
	oldSnapshot = bug{"stale-snapshot", "A node installs a snapshot that is older than its state", "paper §7",
		"Ignore any snapshot whose last index is not above commitIndex."}
)
