package virtual

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

// With this seed, the first round fails. A diagram of several rounds only counts the undelivered messages.
func TestTheReportOfFigure8ShowsTheElectionsAndTheOverwrittenEntries(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	out := t.TempDir()

	var said strings.Builder
	code := run(t, []string{"run", "figure-8", "--system", "../../../../harness/examples/raft", "--backend", "virtual",
		"--node-env", "MISTAKE=figure-8", "--seed", "2", "--out", out}, &said)
	page, err := os.ReadFile(filepath.Join(out, "latest", "report.html"))
	if code != verdict.ExitFail || err != nil {
		t.Fatalf("seed 2: got the exit code %d and %v, want FAIL:\n%s", code, err, &said)
	}

	for _, want := range []string{"POST /raft/vote", "is isolated from the majority", `class="is-undelivered"`, "✓</td>", ` replaced">`} {
		if !strings.Contains(string(page), want) {
			t.Errorf("seed 2: the report lacks %q", want)
		}
	}
}
