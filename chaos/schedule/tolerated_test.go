package schedule

import (
	"fmt"
	"strings"
	"testing"
)

func TestAWrongLineTolerateNamesARightWord(t *testing.T) {
	for _, line := range []string{"tolerate", "tolerate ,", "tolerate bad-disk"} {
		_, err := ParseSchedule(strings.NewReader(line + "\nend 1s"))
		if !strings.Contains(fmt.Sprint(err), "bad-disks") {
			t.Errorf("%s: got %v", line, err)
		}
	}
}
