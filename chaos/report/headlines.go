package report

import (
	"cmp"
	"fmt"

	"raftlab/chaos/internal/checklist"
	"raftlab/linearizability"
)

func checkHeadline(name string) string {
	return cmp.Or(checklist.Named(name).Headline, fmt.Sprintf("The check %q failed.", name))
}

// headlines maps each pattern of a violation to a headline, which says what a client saw.
var headlines = map[linearizability.Pattern]string{
	linearizability.NeverWritten:     "A read returned a value that was never written.",
	linearizability.PhantomFailure:   "An operation that had failed took effect.",
	linearizability.FutureRead:       "A read returned a value before it was written.",
	linearizability.StaleRead:        "A stale read returned an old value.",
	linearizability.LostWrite:        "A read missed an acknowledged write.",
	linearizability.ResurrectedWrite: "A read returned a deleted value.",
	linearizability.DoubleSwap:       "Two compare-and-set operations replaced the same value.",
	linearizability.WrongRefusal:     "A compare-and-set was refused although the value matched.",
	linearizability.Unordered:        "No order of the operations explains the replies.",

	"diverged":         "The nodes did not agree in the end.",
	"missed-event":     "A watcher missed an event.",
	"repeated-event":   "A stream went back in time.",
	"old-gap":          "A stream began again at an old position.",
	"early-progress":   "A notice of progress overtook an event.",
	"torn-event":       "A watcher saw only a part of a transaction.",
	"moved-event":      "One change has two positions.",
	"different-events": "Clients disagree about an event.",
	"invented-event":   "A watcher saw a change that no client had made.",
	"reordered-event":  "A later change has an earlier position.",
	"wrong-state":      "A client received keys that do not fit their position.",
	"old-position":     "A read of the present returned an old position.",
	"future-position":  "A client received a position that the feed had not reached.",
	"ignored-delete":   "A delete left its key in place.",
	"silent-stream":    "A stream neither went on nor ended.",
	"early-expiry":     "A lease ended early.",
	"idle-lock":        "No client got a free lock.",
	"missed-turn":      "A waiter did not get a free lock.",
	"late-expiry":      "A key outlived its lease.",
	"revived-lease":    "A lease came back after its end.",
	"two-holders":      "Two clients held one lock.",
	"duplicate-token":  "Two grants have one fencing token.",
	"falling-token":    "A later grant has a lower fencing token.",
	"unfenced-write":   "A resource accepted an old fencing token.",
}
