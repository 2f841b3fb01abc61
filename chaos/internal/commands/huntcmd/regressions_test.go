package huntcmd

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos/internal/launch"
)

func TestTheErrorForFindingsWithoutSchedulesNamesTheFlagOfTheHunt(t *testing.T) {
	empty := t.TempDir()
	for _, path := range []string{empty, filepath.Join(empty, "nosuch")} {
		var h options
		h.register()
		h.findings = path
		_, err := h.planRegressions(*launch.NewFlags(), new(launch.Plan))

		said := fmt.Sprint(err)
		if !strings.HasPrefix(said, "--findings: ") || !strings.Contains(said, "--findings none") || strings.Contains(said, "--schedule") {
			t.Errorf("%s: got the error %v", path, err)
		}
	}
}
