package diagnosis

import (
	"slices"

	"raftlab/linearizability"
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

// Observation returns Seen as a sentence. The causes of earlier releases have none.
func (c Cause) Observation() string {
	if c.Seen == "" {
		return ""
	}
	return "Seen: " + c.Seen + "."
}

// bug is a cause without an observation.
type bug struct{ name, text, source, fix string }

func (b bug) because(seen string) Cause {
	return Cause{Name: b.name, Bug: b.text, Source: b.source, Fix: b.fix, Seen: seen}
}

// rule says that a cause is likely if a violation has one of the symptoms, all clues of `with`, and none of `without`.
type rule struct {
	symptoms      []Symptom
	with, without clue
	cause         bug
	seen          string // the symptom and the clues in words
}

func of(symptoms ...Symptom) []Symptom { return symptoms }

var (
	// damage is how a committed entry that is gone or replaced can show.
	damage = of(LostWrite, MissedWrite, Conflict, Diverged, LostEntry)
	// election adds the symptoms of a term with two leaders.
	election = slices.Concat(damage, of(TwoLeaders, TwoVotes))
	// quorum adds a deposed leader that still finds a majority.
	quorum = slices.Concat(election, of(DeposedRead))
	// loss adds the symptoms that have bugs of their own, but can follow from a replaced entry too.
	loss = slices.Concat(damage, of(DeposedWrite, RefusedWrite))
	// corruption adds a damaged value.
	corruption = slices.Concat(damage, of(Symptom(linearizability.NeverWritten)))
	// storage adds a node that cannot use its files.
	storage = slices.Concat(damage, of(Crashed))
)

// rules is the table of causes. What the messages prove comes first. Then, the rarer a situation is, the earlier its row comes. No row may
// rest on what most runs have, such as a change of the leader.
var rules = []rule{
	{of(DeposedRead), readsExpired, changedMembers, unsafeLease, "it refused reads later, while it still took itself for the leader"},
	{of(DeposedRead), lateReply, lateRequest | readBeforeReply, unsafeLease, "it answered only after a late reply had reached it"},
	{of(DeposedRead), 0, changedMembers | wrongClock, localRead, "it answered after a majority had gone on to a later term"},
	{of(DeposedRead), wrongClock, 0, unsafeLease, "it answered while a clock was wrong"},
	{of(NewLeaderRead), 0, changedMembers | readWhileCut, earlyRead, "the leader had the write, and missed it before the first write of its term"},
	{of(FollowerRead), 0, 0, followerRead, "a follower missed the write, and returned it later in the same term"},
	{of(LeaderRead), 0, 0, ackBeforeApply, "the leader missed its own write, and returned it later in the same term"},
	{of("", MissedWrite), missedOwnWrite, 0, ackBeforeApply, "before any fault, a node missed a write that it had acknowledged itself"},

	{loss, ackedAlone, changedMembers | sharedTerm, ackBeforeCommit, "the leader was cut off from the call until its acknowledgement"},
	{loss, unsentCommit, 0, wrongMatchIndex, "a leader sent a commit index above all entries that had reached a follower"},
	{loss, outdatedWinner, 0, longestLog, "a voter had accepted an entry of a later term than the candidate's last one"},

	{of(RefusedWrite), refusedWhenDeposed, otherDamage, refusalAfterAppend, "the node led at the call, and was deposed at the refusal"},

	{of(TwoVotes), restarted, 0, volatileVote, "a node has reported two votes in one term, around a restart"},
	{of(TwoVotes), 0, restarted, secondVote, "a node has reported two votes in one term, without a restart"},
	{election, lateVote | sharedTerm, 0, oldVotes, "a term got a second leader after a late reply to a vote request"},
	{election, sharedTerm | voterRestarted, 0, volatileVote, "a node restarted between the two elections of one term"},
	{quorum, overlappingChanges, 0, twoChanges, "a leader that was cut off was asked for two changes"},
	{quorum, earlyChange, 0, changeBeforeCommit, "a leader was asked for a change before its first message"},
	{election, sharedTerm, voterRestarted | lateVote | lateReply | changedMembers, secondVote,
		"a term had two leaders, without a restart, a late reply or a change of members"},

	{damage, stateWentBack, 0, oldSnapshot, "the applied index of a node fell without a restart"},
	{storage, lateSnapshot, 0, oldSnapshot, "a large request reached a follower after newer ones"},
	{storage, betweenFiles, 0, logBeforeSnapshot, "a node was killed while it replaced its files"},
	{corruption, damagedFile, 0, noChecksum, "a node started with a file that the lab had damaged"},
	{corruption, lostPower | inventedValue, 0, noChecksum, "after a power cut, a read returned a value that no client had written"},
	{damage, diskFailed, 0, ignoredDiskError, "a disk returned errors between the write and its loss"},
	{damage, tornBefore, inventedValue, tornTail, "data was missing after the second restart that followed a torn write"},
	{of(Crashed), failedToStart | lostPower | shortLog, damagedFile, tornTail, "after a power cut, the node says that its log is cut off"},
	{of(Crashed), failedToStart | shortState, damagedFile, unsafeReplace, "after a restart, the node says that such a file is cut off"},
	{damage, lostPower, rejoinedWrong | inventedValue | sharedTerm | brokenRule, noFsync,
		"a node lost power between the write and its loss"},
	{damage, lateRequest, 0, blindTruncation, "a request reached a follower after newer ones"},
	{damage, majorityRestarted, lostPower | sharedTerm, volatileLog, "a majority restarted together, and kept its disks"},

	{damage, alternation, sharedTerm | brokenRule, oldTermCommit, "two nodes led in turn, each of them twice"},
	{loss, unmatchedCommit, sharedTerm | brokenRule, commitPastMatch,
		"a deposed leader with uncommitted entries got a commit index beyond the matched ones"},
	{damage, longerLog, sharedTerm | readableMessages, longestLog, "a deposed leader with a long but old log was elected again"},
	{damage, rejoinedWrong, sharedTerm | readableMessages, commitPastMatch, "a deposed leader began to differ as a follower"},
	{election, splitBrain | changedMembers, 0, wrongMajority, "after a change of members, two leaders acknowledged writes at once"},
	{of(Diverged), tookSnapshot, 0, partialSnapshot, "a replica differs since it has installed a snapshot"},

	{of(DeposedWrite), 0, otherDamage | unmatchedCommit | brokenRule, ackByIndex,
		"the node acknowledged the write as it learned of its successor"},
	{of(CommitFell), 0, 0, lowerCommit, "the commit index in the status of a node fell"},
	{of(TermFell), 0, restarted, lowerTerm, "the term in the status of a node fell without a restart"},
	{of(TermFell), restarted, 0, volatileVote, "the term in the status of a node fell around a restart"},
	{of(Stalled), endlessException, 0, failingApply, "nodes logged one exception again and again, or as their last line"},
}

// likelyCauses also returns the messages on which the causes rest, as lines for the story.
func (c *incident) likelyCauses() (causes []Cause, sightings []Line) {
	clues := c.clues()
	if c.missed != nil && c.Symptom.Vague() && c.refusalExplains(*c.missed) { // nothing may be lost, whatever the faults were
		clues = 0
	}
	inMessages := c.sightingsInMessages()
	for shown := range inMessages {
		clues |= shown
	}

	for _, r := range rules {
		fits := slices.Contains(r.symptoms, c.Symptom) && clues.has(r.with) && clues&r.without == 0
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
	localRead = bug{"unconfirmed-read", "The leader reads without confirming that it still leads", "thesis §6.4",
		"Use ReadIndex: answer after a majority has replied to a heartbeat sent after the read came."}
	unsafeLease = bug{"unsafe-lease", "The leader's lease outlasts the election of its successor", "thesis §6.4.1",
		"Start the lease when the heartbeat is sent, and let followers refuse votes until it ends."}
	earlyRead = bug{"read-before-commit", "A new leader reads before it knows what is committed", "thesis §6.4",
		"Append a no-op after the election, and answer reads only when it is applied."}
	followerRead = bug{"follower-read", "A follower answers reads from its own state", "thesis §6.4",
		"Forward reads to the leader, or ask it for a read index and wait until that is applied."}
	ackBeforeApply = bug{"ack-before-apply", "A write is acknowledged before it is applied", "paper §5.3",
		"Answer a write after its entry is applied, or let reads wait for the commit index."}
	ackBeforeCommit = bug{"ack-before-commit", "A write is acknowledged before a majority has it", "paper §5.3",
		"Answer a write only after its entry is committed."}
	ackByIndex = bug{"reused-index", "A waiting client gets the result of another entry at its index", "paper §5.3",
		"Keep the term with each waiting write, and fail it if the applied entry has another one."}
	refusalAfterAppend = bug{"refusal-after-append", "A deposed leader refuses a write that is already in its log", "thesis §6.3",
		"A successor may commit it. Give it another error, which the client reports as unknown."}
	failingApply = bug{"failing-apply", "An exception keeps the nodes from applying an entry", "paper Figure 2",
		"Make the error the result of the command, and go on with the next entry."}
)

// Elections and membership.
var (
	volatileVote = bug{"volatile-vote", "A node forgets its vote or its term at a restart", "thesis §3.8",
		"Persist currentTerm and votedFor, with fsync, before replying."}
	oldVotes = bug{"stale-vote", "A candidate counts a vote from an earlier election", "paper §5.2",
		"Drop a reply unless its request was sent in the current term."}
	secondVote = bug{"second-vote", "A node votes twice in a term, or a vote counts twice", "paper §5.2",
		"Clear votedFor only when the term rises, and count each voter once."}
	longestLog = bug{"election-restriction", "A node votes for a candidate whose log is not up to date", "paper §5.4.1",
		"Compare the terms of the last entries first, and the lengths only if these are equal."}
	lowerTerm = bug{"stale-term", "A node takes over the term of a late message", "paper §5.1",
		"Reject each message with a term below currentTerm."}
	twoChanges = bug{"overlapping-changes", "A membership change begins before the last one is committed", "thesis §4.1",
		"Refuse a change while the latest configuration is not committed."}
	changeBeforeCommit = bug{"change-before-commit", "A new leader changes the members before its first commit", "thesis §4.1, errata",
		"Refuse a change until an entry of the current term is committed."}
	wrongMajority = bug{"stale-configuration", "A node counts its majority in the wrong configuration", "thesis §4.1",
		"Use the latest configuration in the log, also after a truncation, a snapshot or a restart."}
)

// Replication.
var (
	oldTermCommit = bug{"old-term-commit", "A leader commits an entry of an earlier term by counting", "paper §5.4.2, Figure 8",
		"Advance commitIndex only to an entry of the current term."}
	wrongMatchIndex = bug{"wrong-match-index", "The leader counts entries that a follower has not confirmed", "paper §5.3",
		"Set matchIndex to prevLogIndex + len(entries) of the request; drop replies of old terms."}
	blindTruncation = bug{"blind-truncation", "A late AppendEntries truncates entries that do not conflict", "paper Figure 2",
		"Truncate the log only from the first entry whose term differs."}
	commitPastMatch = bug{"commit-past-match", "A follower commits entries that the leader has not matched", "paper Figure 2",
		"Check prevLogTerm, and set commitIndex to min(leaderCommit, index of the last new entry)."}
	lowerCommit = bug{"falling-commit", "A node takes over a lower commit index", "paper Figure 2",
		"Change commitIndex only if the new value is higher."}
)

// Storage.
var (
	noFsync = bug{"missing-fsync", "A node confirms entries before they are durable", "thesis §3.8",
		"Call fsync before a follower replies, and before the leader counts itself."}
	volatileLog = bug{"volatile-log", "A restart does not restore the log and the state", "thesis §3.8",
		"Persist entries before replying, and apply exactly those after the stored state again."}
	tornTail = bug{"torn-record", "A torn record at the end of the log is not removed", "thesis §3.8",
		"At the start, truncate the file after its last whole record, before appending to it."}
	unsafeReplace = bug{"unsafe-replace", "A snapshot or state file is not replaced atomically", "thesis §5.1.3",
		"Write a temporary file, fsync it, rename it, and fsync the directory."}
	logBeforeSnapshot = bug{"early-compaction", "The log is compacted before its snapshot is durable", "thesis §5.1",
		"Persist the snapshot first, and let a start skip the entries that it covers."}
	oldSnapshot = bug{"stale-snapshot", "A node installs a snapshot that is older than its state", "paper §7",
		"Ignore a snapshot whose last index is not above commitIndex."}
	partialSnapshot = bug{"wrong-snapshot", "A snapshot does not hold exactly the state at its index", "paper §7",
		"Take the state and its index together, and replace the whole state when installing it."}
	noChecksum = bug{"unnoticed-corruption", "A node goes on with corrupted files", "thesis §3.8",
		"Give each record a checksum, and refuse to start if durable data is missing."}
	ignoredDiskError = bug{"ignored-disk-error", "A node goes on after a failed write or fsync", "thesis §3.8",
		"End the process after such an error."}
)
