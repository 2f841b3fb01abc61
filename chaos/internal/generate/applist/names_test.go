package applist

import (
	"slices"
	"testing"

	"raftlab/chaos/internal/generate/ledger"
)

// The names of messages are pinned by the transcripts of package protocol.
func TestTheNamesInUsersKnownFilesStay(t *testing.T) {
	second := stepOf("api", "db", "COMMIT", true)
	second.Nth = 2
	named := stepOf("api", "db", "INSERT INTO orders", true)
	named.Request = "buy"
	poll := stepOf("leader", "db", "BRPOP jobs:*", true)
	poll.Nth = 0
	listed := ledger.Names(listWithSteps(t, Subject{}, append(query("SELECT FROM items", "57014"), second, named, poll)...).Entries)

	for _, name := range []string{
		"kill at db", "stop at db", "pause at db", "new-address at db", "long-kill at db", "long-pause at db", "busy-stop at db",
		"busy-kill at db", "reset at api → db", "cut at api → db", "long-cut at api → db", "early-start at api → db",
		"hidden-restart at api → db",

		"step-reset at api → db: COMMIT", "step-close at api → db: COMMIT (2nd)", "step-late at buy, api → db: INSERT INTO orders",
		"step-long-late at api → db: COMMIT", "step-reset-often at api → db: COMMIT", "step-never at api → db: COMMIT",
		"step-kill-sender at leader → db: BRPOP jobs:* (background)", "step-kill-receiver at api → db: COMMIT",
		"step-pause-sender at api → db: COMMIT", "step-truncate at db → api: reply to SELECT FROM items", "mute at api → db: COMMIT",
		"twice at (load) → api: POST /pay", "refuse at api → db: COMMIT, 57014", "refuse at api → db: COMMIT, 12 × 57014",
	} {
		if !slices.Contains(listed, name) {
			t.Errorf("the list lacks %q", name)
		}
	}
}
