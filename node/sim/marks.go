package sim

import "strings"

// AllMarks contains the names of rare events, which are called marks. Each event must occur in at least one of many runs,
// because the simulator does not test behaviour that never occurs. A mark that ends with "checked" means that a check ran.
var AllMarks = strings.Fields(`
pre-vote-refused vote-refused-log-behind vote-refused-already-voted vote-ignored-leader-heard election-split
leader-hears-no-majority leader-saw-newer-term leader-with-stalled-disk transfer-done transfer-given-up leader-removed
log-cut configuration-truncated message-cut message-twice message-overtook message-held-by-clog message-to-an-earlier-id
message-of-another-cluster snapshot-taken snapshot-failed snapshot-sent snapshot-installed snapshot-lost-and-sent-again
damaged-snapshot-not-sent snapshot-not-needed snapshot-of-a-deposed-leader snapshot-arrived-behind-the-commit-index
late-snapshot-with-older-members snapshot-replaced-conflicting-entries crash-at-a-file-system-call crash-in-recovery
crash-between-two-sends crash-before-an-install crash-during-a-save torn-record-cut log-emptied-after-snapshot new-log-file-created
log-files-dropped disk-full fsync-failed corruption-refused log-lost-refused restored-from-an-older-copy
start-not-written older-copy-refused older-copy-caught-up wiped-node-rejoined learner-promoted voter-removed removed-node-campaigns
change-refused-another-is-pending removal-refused-no-majority removed-id-refused promotion-refused-not-caught-up unknown-write-was-done
unknown-write-was-not-done write-certainly-failed session-answered-a-retry key-used-for-another-request
retry-refused-key-forgotten write-restarted-with-a-new-key condition-failed read-at-a-follower read-given-up overloaded
node-paused clock-jumped stopped-with-sigterm healed-beside-a-node-that-receives-nothing
healed-while-the-leader-disk-hangs healed-by-a-snapshot log-order-checked leader-failed-as-it-committed
leader-failed-as-it-sent-a-snapshot process-ended-during-a-write two-crashes-during-writes state-machine-behind
message-later-than-an-election-timeout clients-paused machines-suspended new-address-committed
command-refused-member-too-old connection-refused-release-too-old downgrade-refused-by-the-log log-fills-the-disk
read-index-checked list-checked restored-state-checked answer-checked snapshot-kept-checked newest-snapshot-checked
start-checked leader-is-member-checked transport-members-checked change-checked campaign-checked configuration-checked transfer-checked
removed-stays-removed-checked answered-change-checked linearizability-checked same-members-checked
transactions-checked transaction-chose-else transaction-result-forgotten
confirmed-entries-checked refused-command-checked log-at-end-checked
memory-full memory-checked snapshot-taken-during-a-transfer
key-expired tick-of-a-deposed-leader time-of-a-key-went-on-after-an-election add-refused
watch-reset-start watch-reset-history_gone watch-state-checked watch-change-checked watch-progress-checked
prefix-checked prefix-retry-met-newer-keys watch-reset-prefix_deleted watch-state-met-a-deleted-prefix
prefix-kept-a-lock write-to-a-lock-refused retry-refused-other-token retry-refused-by-its-trace
`)

// sentenceMarks contains the marks that recorder.raftTrace sets. Package raft describes each of its events in a sentence. If the
// sentence contains both `part` and `otherPart`, raftTrace sets `mark`.
var sentenceMarks = []struct{ part, otherPart, mark string }{
	{"refused pre-vote", "", "pre-vote-refused"},
	{"refused vote to", "log of the candidate", "vote-refused-log-behind"},
	{": already voted for", "", "vote-refused-already-voted"},
	{"ignored vote request", "", "vote-ignored-leader-heard"},
	{"no majority replied", "", "leader-hears-no-majority"},
	{"no disk write completed", "", "leader-with-stalled-disk"},
	{"leadership transfer to", "", "transfer-given-up"},
	{"this node was removed", "", "leader-removed"},
	{"truncated entries", "", "log-cut"},
	{"configuration reverted", "", "configuration-truncated"},
	{"took snapshot", "", "snapshot-taken"},
	{"retrying snapshot", "", "snapshot-lost-and-sent-again"},
	{"replacing log with snapshot", "", "snapshot-installed"},
	{"membership change: promote ", "", "learner-promoted"},
}
