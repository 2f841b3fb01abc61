package promises

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const pass, unknownVerdict, wrongUsage = 0, 2, 64

// A job in CI sees only the exit code. Each command line runs with the release that has promised it, and with today's raftlab.
func TestCommandLinesOfEarlierReleasesKeepTheirExitCodes(t *testing.T) {
	t.Parallel()
	const system = " --system . --backend virtual --seed 1 --rate 20"
	store := copyStore(t, chains)
	err := os.CopyFS(filepath.Join(store.dir, "histories"), os.DirFS(path(chains, "source", "linearizability", "testdata")))
	if err != nil {
		t.Fatal(err)
	}

	for _, c := range []struct {
		release, line string
		code          int
	}{
		{chains, "run default --dry-run --seed 2" + system, pass},
		{chains, "hunt --dry-run --count 2 --for 10m --for 1m" + system, pass},
		{chains, "run bridge --terms-max 1" + system, fail},
		{chains, "run one-way --served-within 1s" + system, fail},
		{previous, "run bridge" + system, pass},
		{previous, "run deposed-leader --node-env MISTAKE=local-read" + system, fail},
		{previous, "run no-such-scenario", wrongUsage},
		{previous, "run default --nodes 0", wrongUsage},
		{previous, "check histories/honest.jsonl", pass},
		{previous, "check histories/stale-read.jsonl", fail},
		{previous, "check histories/honest-torn.jsonl", unknownVerdict},
		{previous, "check go.mod", wrongUsage},
	} {
		for _, release := range []string{c.release, today} {
			code, said := store.raftlab(release, strings.Fields(c.line)...)
			if code != c.code {
				t.Errorf("raftlab %s of the release %q has the exit code %d, want %d:\n%s", c.line, release, code, c.code, said)
			}
		}
	}
}
