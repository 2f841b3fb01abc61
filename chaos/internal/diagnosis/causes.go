package diagnosis

import "slices"

// causesMax limits the guesses for one violation.
const causesMax = 3

// Cause is a usual bug of Raft stores.
type Cause struct {
	Name   string `json:"name"`
	Bug    string `json:"bug"`
	Source string `json:"source"` // in the extended Raft paper, or in Ongaro's thesis
	Fix    string `json:"fix"`
}

func (c Cause) String() string { return c.Bug + " (" + c.Source + ")." }

// rule says that a cause is likely if a violation has one of the symptoms, all clues of `with`, and none of `without`.
type rule struct {
	symptoms      []Symptom
	with, without clue
	cause         Cause
}

func of(symptoms ...Symptom) []Symptom { return symptoms }

var (
	// damage is how a committed entry that is gone or replaced can show.
	damage = of(LostWrite, MissedWrite, Conflict, Diverged, LostEntry)
	// election adds the symptoms of a term with two leaders.
	election = slices.Concat(damage, of(TwoLeaders, TwoVotes))
	// storage adds a node that cannot use its files.
	storage = slices.Concat(damage, of(Crashed))
)

// rules is the table of causes. The rarer a situation is, the more it says, and the earlier its row comes.
var rules = []rule{
	{of(DeposedRead), overlappingChanges, 0, twoChanges},
	{of(DeposedRead), earlyChange, 0, changeBeforeCommit},
	{of(DeposedRead), readsExpired, 0, unsafeLease},
	{of(DeposedRead), lateReply, lateRequest, unsafeLease},
	{of(DeposedRead), wrongClock, 0, unsafeLease},
	{of(DeposedRead), 0, 0, localRead},
	{of(DeposedRead), changedMembers, 0, wrongMajority},
	{of(DeposedRead), 0, 0, unsafeLease},
	{of(NewLeaderRead), 0, 0, earlyRead},
	{of(FollowerRead), 0, 0, followerRead},
	{of(LeaderRead, FollowerRead), 0, 0, ackBeforeApply},
	{of("", MissedWrite), missedOwnWrite, 0, ackBeforeApply},
	{of("", MissedWrite), missedOwnWrite, 0, followerRead},
	{of(DeposedWrite), 0, 0, ackByIndex},

	{of(TwoVotes), restarted, 0, volatileVote},
	{election, lateVote, 0, oldVotes},
	{election, sharedTerm | lateReply, 0, oldVotes},
	{election, sharedTerm | restarted, 0, volatileVote},
	{election, overlappingChanges, 0, twoChanges},
	{election, earlyChange, 0, changeBeforeCommit},
	{election, sharedTerm, 0, secondVote},
	{of(TwoVotes), 0, 0, secondVote},

	{damage, ackedAlone, changedMembers | sharedTerm, ackBeforeCommit},
	{damage, stateWentBack, 0, oldSnapshot},
	{storage, lateSnapshot, 0, oldSnapshot},
	{storage, betweenFiles, 0, logBeforeSnapshot},
	{damage, damagedFile, 0, noChecksum},
	{damage, diskFailed, 0, ignoredDiskError},
	{damage, tornBefore, 0, tornTail},
	{of(Crashed), failedToStart, damagedFile, tornTail},
	{of(Crashed), failedToStart, damagedFile, unsafeReplace},
	{damage, lostPower, rejoinedWrong, noFsync},
	{damage, lateRequest, 0, blindTruncation},

	{damage, alternation, sharedTerm, oldTermCommit},
	{damage, lateReply, sharedTerm, wrongMatchIndex},
	{damage, longerLog, sharedTerm, longestLog},
	{damage, rejoinedWrong, sharedTerm, commitPastMatch},
	{election, changedMembers, 0, wrongMajority},
	{damage, splitBrain, sharedTerm, ackBeforeCommit},
	{damage, leaderChanged, sharedTerm, wrongMatchIndex},
	{damage, oldLeaderWon, sharedTerm, longestLog},
	{of(Diverged), tookSnapshot, 0, partialSnapshot},
	{damage, lostPower, 0, noFsync},
	{damage, restarted, lostPower | sharedTerm, volatileLog},
	{of(MissedWrite), leaderChanged, sharedTerm, earlyRead},
	{of(LostWrite, MissedWrite), leaderChanged, sharedTerm, ackBeforeCommit},

	{of(CommitFell), 0, 0, lowerCommit},
	{of(TermFell), 0, 0, lowerTerm},
	{of(Stalled), endlessException, 0, failingApply},
}

func likelyCauses(symptom Symptom, clues clue) (causes []Cause) {
	for _, r := range rules {
		fits := slices.Contains(r.symptoms, symptom) && clues.has(r.with) && clues&r.without == 0
		if fits && len(causes) < causesMax && !slices.Contains(causes, r.cause) {
			causes = append(causes, r.cause)
		}
	}
	return causes
}

// Clients.
var (
	localRead = Cause{"unconfirmed-read", "The leader reads without confirming that it still leads", "thesis §6.4",
		"Use ReadIndex: answer after a majority has replied to a heartbeat sent after the read came."}
	unsafeLease = Cause{"unsafe-lease", "The leader's lease outlasts the election of its successor", "thesis §6.4.1",
		"Start the lease when the heartbeat is sent, and let followers refuse votes until it ends."}
	earlyRead = Cause{"read-before-commit", "A new leader reads before it knows what is committed", "thesis §6.4",
		"Append a no-op after the election, and answer reads only when it is applied."}
	followerRead = Cause{"follower-read", "A follower answers reads from its own state", "thesis §6.4",
		"Forward reads to the leader, or ask it for a read index and wait until that is applied."}
	ackBeforeApply = Cause{"ack-before-apply", "A write is acknowledged before it is applied", "paper §5.3",
		"Answer a write after its entry is applied, or let reads wait for the commit index."}
	ackBeforeCommit = Cause{"ack-before-commit", "A write is acknowledged before a majority has it", "paper §5.3",
		"Answer a write only after its entry is committed."}
	ackByIndex = Cause{"reused-index", "A waiting client gets the result of another entry at its index", "paper §5.3",
		"Keep the term with each waiting write, and fail it if the applied entry has another one."}
	failingApply = Cause{"failing-apply", "An exception keeps the nodes from applying an entry", "paper Figure 2",
		"Make the error the result of the command, and go on with the next entry."}
)

// Elections and membership.
var (
	volatileVote = Cause{"volatile-vote", "A node forgets its vote or its term at a restart", "thesis §3.8",
		"Persist currentTerm and votedFor, with fsync, before replying."}
	oldVotes = Cause{"stale-vote", "A candidate counts a vote from an earlier election", "paper §5.2",
		"Drop a reply unless its request was sent in the current term."}
	secondVote = Cause{"second-vote", "A node votes twice in a term, or a vote counts twice", "paper §5.2",
		"Clear votedFor only when the term rises, and count each voter once."}
	longestLog = Cause{"election-restriction", "A node votes for a candidate whose log is not up to date", "paper §5.4.1",
		"Compare the terms of the last entries first, and the lengths only if these are equal."}
	lowerTerm = Cause{"stale-term", "A node takes over the term of a late message", "paper §5.1",
		"Reject each message with a term below currentTerm."}
	twoChanges = Cause{"overlapping-changes", "A membership change begins before the last one is committed", "thesis §4.1",
		"Refuse a change while the latest configuration is not committed."}
	changeBeforeCommit = Cause{"change-before-commit", "A new leader changes the members before its first commit", "thesis §4.1, errata",
		"Refuse a change until an entry of the current term is committed."}
	wrongMajority = Cause{"stale-configuration", "A node counts its majority in the wrong configuration", "thesis §4.1",
		"Use the latest configuration in the log, also after a truncation, a snapshot or a restart."}
)

// Replication.
var (
	oldTermCommit = Cause{"old-term-commit", "A leader commits an entry of an earlier term by counting", "paper §5.4.2, Figure 8",
		"Advance commitIndex only to an entry of the current term."}
	wrongMatchIndex = Cause{"wrong-match-index", "The leader counts entries that a follower has not confirmed", "paper §5.3",
		"Set matchIndex to prevLogIndex + len(entries) of the request; drop replies of old terms."}
	blindTruncation = Cause{"blind-truncation", "A late AppendEntries truncates entries that do not conflict", "paper Figure 2",
		"Truncate the log only from the first entry whose term differs."}
	commitPastMatch = Cause{"commit-past-match", "A follower commits entries that the leader has not matched", "paper Figure 2",
		"Check prevLogTerm, and set commitIndex to min(leaderCommit, index of the last new entry)."}
	lowerCommit = Cause{"falling-commit", "A node takes over a lower commit index", "paper Figure 2",
		"Change commitIndex only if the new value is higher."}
)

// Storage.
var (
	noFsync = Cause{"missing-fsync", "A node confirms entries before they are durable", "thesis §3.8",
		"Call fsync before a follower replies, and before the leader counts itself."}
	volatileLog = Cause{"volatile-log", "A restart does not restore the log and the state", "thesis §3.8",
		"Persist entries before replying, and apply exactly those after the stored state again."}
	tornTail = Cause{"torn-record", "A torn record at the end of the log is not removed", "thesis §3.8",
		"At the start, truncate the file after its last whole record, before appending to it."}
	unsafeReplace = Cause{"unsafe-replace", "A snapshot or state file is not replaced atomically", "thesis §5.1.3",
		"Write a temporary file, fsync it, rename it, and fsync the directory."}
	logBeforeSnapshot = Cause{"early-compaction", "The log is compacted before its snapshot is durable", "thesis §5.1",
		"Persist the snapshot first, and let a start skip the entries that it covers."}
	oldSnapshot = Cause{"stale-snapshot", "A node installs a snapshot that is older than its state", "paper §7",
		"Ignore a snapshot whose last index is not above commitIndex."}
	partialSnapshot = Cause{"wrong-snapshot", "A snapshot does not hold exactly the state at its index", "paper §7",
		"Take the state and its index together, and replace the whole state when installing it."}
	noChecksum = Cause{"unnoticed-corruption", "A node goes on with corrupted files", "thesis §3.8",
		"Give each record a checksum, and refuse to start if durable data is missing."}
	ignoredDiskError = Cause{"ignored-disk-error", "A node goes on after a failed write or fsync", "thesis §3.8",
		"End the process after such an error."}
)
