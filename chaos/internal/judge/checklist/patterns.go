package checklist

import (
	"cmp"
	"maps"
	"strings"

	"raftlab/linearizability"
)

// Headlines maps each pattern of a violation to a headline, which says what a client saw.
var Headlines = map[linearizability.Pattern]string{
	linearizability.NeverWritten:     "A read returned a value that was never written.",
	linearizability.PhantomFailure:   "A rejected write took effect.",
	linearizability.FutureRead:       "A read returned a value before it was written.",
	linearizability.StaleRead:        "A stale read returned an old value.",
	linearizability.LostWrite:        "A read missed an acknowledged write.",
	linearizability.ResurrectedWrite: "A read returned a deleted value.",
	linearizability.DoubleSwap:       "Two compare-and-set operations replaced the same value.",
	linearizability.WrongRefusal:     "A compare-and-set was refused although the value matched.",
	linearizability.Unordered:        "No order of the operations explains the replies.",

	"diverged":         "The nodes did not converge.",
	"applied-twice":    "A write was applied twice.",
	"reapplied-retry":  "A retried write was applied twice.",
	"missed-write":     "A reply missed an acknowledged write, which is lost or was not yet visible.",
	"stale-state":      "A stale read returned older data than its log index.",
	"older-state":      "A node served an older state than before (non-monotonic read).",
	"wrong-reply":      "A reply contradicts the writes before its log index.",
	"wrong-index":      "A reply has no log index, or one that contradicts the order of the operations.",
	"wrong-retry":      "A retry did not get the reply of its first attempt.",
	"stuck-stream":     "A watch stayed open although it got no more events.",
	"missed-event":     "A watcher missed an event.",
	"repeated-event":   "A stream went back in time.",
	"old-gap":          "A stream restarted at an old position.",
	"early-progress":   "A progress notification overtook an event.",
	"torn-event":       "A watcher saw only part of a transaction.",
	"moved-event":      "One change has two positions.",
	"different-events": "Clients disagree about an event.",
	"invented-event":   "A watcher saw a change that no client had made.",
	"reordered-event":  "A later change has an earlier position.",
	"wrong-state":      "A client received keys that do not match their position.",
	"old-position":     "A read of the latest state returned an old position.",
	"future-position":  "A client received a position that the feed had not reached.",
	"ignored-delete":   "A delete left its key in place.",
	"silent-stream":    "A stream hung.",
	"early-expiry":     "A lease expired early.",
	"idle-lock":        "No client could acquire a free lock.",
	"missed-turn":      "A waiter was not granted a free lock.",
	"late-expiry":      "A key outlived its lease.",
	"revived-lease":    "A lease came back after it had expired.",
	"two-holders":      "Two clients held the same lock.",
	"duplicate-token":  "Two grants have the same fencing token.",
	"falling-token":    "A later grant has a lower fencing token.",
	"unfenced-write":   "A resource accepted an old fencing token.",
}

// Anomalies are the headlines for anomalies of transactions, by their common names.
var Anomalies = map[string]string{
	"aborted-read":        "A transaction read a write that was aborted.",
	"long-fork":           "Two transactions saw two writes in opposite orders.",
	"lost-update":         "A transaction overwrote a change that it had not seen.",
	"lost-write":          "A committed write was lost.",
	"non-repeatable-read": "A transaction read a key twice, with different results.",
	"read-skew":           "A transaction saw only part of another.",
	"read-your-writes":    "A client did not see its own write.",
	"stale-read":          "A transaction read an old value.",
	"write-skew":          "Transactions did not see each other's writes.",
}

// HeadlineOf returns the headline for a pattern of violations, or nothing.
func HeadlineOf(pattern linearizability.Pattern) string {
	anyOrder := strings.TrimSuffix(strings.TrimSuffix(string(pattern), "-realtime"), "-process") // the order that a cycle needs
	return cmp.Or(Headlines[pattern], plainPatterns[anyOrder], furtherPatterns[pattern])
}

// These are patterns of the check "guarantees".
const (
	FailedRequest    linearizability.Pattern = "failed-request"
	NeedlessElection linearizability.Pattern = "needless-election"
)

// furtherPatterns are those of the checks "log order" and "guarantees". They are no part of the name of a finding.
var furtherPatterns = map[linearizability.Pattern]string{
	FailedRequest:    "A request failed although the cluster was available.",
	NeedlessElection: "The cluster held an election that no fault had caused.",

	linearizability.Pattern(linearizability.UniqueIndexes): "A write has two log indexes, or shares one with another write.",
	linearizability.Pattern(linearizability.OneTerm):       "Two replies disagree about the terms in the log.",
	linearizability.Pattern(linearizability.ReplayEqual):   "A reply contradicts the writes before its log index.",
	linearizability.Pattern(linearizability.RealTime):      "A later operation has an older log index.",
	linearizability.Pattern(linearizability.LogsAgree):     "Two logs have different entries at the same index.",
	linearizability.Pattern(linearizability.LogComplete):   "An acknowledged write is missing from a log.",
	linearizability.Pattern(linearizability.LogFounded):    "A log has a write that was rejected, or that no client sent.",
}

// plainPatterns are those of the other workloads, and the anomalies of transactions by their formal names.
var plainPatterns = map[string]string{
	"delivered-twice":   "A queue delivered one element twice.",
	"not-empty":         "A non-empty queue appeared empty.",
	"wrong-order":       "A queue or list has its elements in the wrong order.",
	"duplicate-element": "A read returned one element twice.",
	"duplicate-id":      "Two operations returned the same id.",
	"missing-id":        "An operation succeeded without an id.",
	"lost-update":       "A counter missed an acknowledged addition (lost update or stale read).",
	"extra-update":      "A counter is higher than its updates explain.",
	"wrong-sum":         "A counter has a value that no additions explain.",
	"negative-balance":  "An account has a negative balance.",
	"nil-balance":       "An account has no balance.",
	"wrong-accounts":    "A read returned the wrong set of accounts.",
	"wrong-total":       "The balances add up to the wrong total.",

	"G0":                 "Transactions overwrote each other in a cycle.",
	"G1a":                "A transaction read a write that was aborted.",
	"G1b":                "A transaction read an intermediate write of another one.",
	"G1c":                "Transactions read or overwrote each other's writes in a cycle.",
	"G-single":           "In a cycle of transactions, exactly one missed a write of the next.",
	"G-nonadjacent":      "In a cycle of transactions, several missed a write of the next, but no two in a row.",
	"G2-item":            "In a cycle of transactions, two in a row missed a write of the next.",
	"internal":           "A read contradicts an earlier operation of its own transaction.",
	"garbage-read":       "A transaction read a value that was never written.",
	"duplicate-elements": "A transaction read a list that has one element twice.",
	"incompatible-order": "Two reads of a list disagree on its order.",
}

// Patterns returns a sentence for each pattern of a violation in a history.
func Patterns() map[string]string {
	patterns := maps.Clone(plainPatterns)
	maps.Copy(patterns, Anomalies)
	for pattern, headline := range Headlines {
		patterns[string(pattern)] = headline
	}
	return patterns
}
