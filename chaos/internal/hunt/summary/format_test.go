package summary

import (
	"fmt"
	"testing"

	"raftlab/chaos/internal/record"
)

func TestAHuntOfALaterFormatIsRefused(t *testing.T) {
	for format, isRefused := range map[int]bool{0: false, record.Format: false, record.Format + 1: true} {
		_, err := Parse(fmt.Appendf(nil, `{"format": %d, "verdict": "PASS"}`, format))
		if (err != nil) != isRefused {
			t.Errorf("format %d: got the error %v", format, err)
		}
	}
}
