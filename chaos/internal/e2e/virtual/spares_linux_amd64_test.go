package virtual

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

func TestSpareServicesJoinAClusterUntilNoneIsLeft(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	const example = "../../../../harness/examples/raft/"
	const faults = `seed 1
at 500ms add all count=2 for 1s
at 3s replace leader for 2s
at 7s remove leader for 3s
at 12s add all for 1s
end 14s
`
	file := filepath.Join(t.TempDir(), "churn.txt")
	if err := os.WriteFile(file, []byte(faults), 0o644); err != nil {
		t.Fatal(err)
	}

	var said strings.Builder
	code := run(t, []string{"run", "-f", example + "docker-compose.yml", "-f", example + "spares.yml",
		"--backend", "virtual", "--schedule", file, "--out", t.TempDir()}, &said)

	for _, want := range []string{"s2 left", "s3 joined", "s4 joined", "unsupported: at 12s add all", "all 3 nodes reached applied index"} {
		if code != verdict.ExitPass || !strings.Contains(said.String(), want) {
			t.Fatalf("seed 1: got the exit code %d, want PASS and %q:\n%s", code, want, &said)
		}
	}
}
