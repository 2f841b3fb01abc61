package lineage

import (
	"testing"

	"raftlab/node/internal/format"
)

// The first announcement stands for a record of an earlier release, and the last one for a member that was downgraded.
func TestTheRecordOfAMemberHasItsLatestLevel(t *testing.T) {
	var l Lineage
	for _, a := range []Announcement{
		{Count: 1, Recent: []Start{1}},
		{Count: 1, Recent: []Start{1}, Level: format.Renewals},
		{Count: 2, Recent: []Start{2, 1}, Level: format.Expiry},
	} {
		changed, err := l.Admit(2, a, func() error { return nil })
		if got := l.Members[2].Level; !changed || err != nil || got != a.Level {
			t.Errorf("after the level %d, the record has the level %d; changed: %t, error: %v", a.Level, got, changed, err)
		}
	}
}
