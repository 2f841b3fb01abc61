package promises

import (
	"os"
	"strings"
	"testing"
)

var storeAndHistories = sample{name: "store-and-histories", first: chains, last: chains, write: func(p project) {
	p.copyExample("raft")
	must(p.t, os.CopyFS(p.file("histories"), os.DirFS(path(p.release, "source", "linearizability", "testdata"))))
}}

// A job in CI sees only the exit code. Each command line runs with today's raftlab, and with the release that has promised it if that
// one writesAnew.
func TestCommandLinesOfEarlierReleasesKeepTheirExitCodes(t *testing.T) {
	t.Parallel()
	const system = " --system . --backend virtual --seed 1 --rate 20"
	promised := map[string]map[string]int{
		chains: {
			"run default --dry-run --seed 2" + system:              pass,
			"hunt --dry-run --count 2 --for 10m --for 1m" + system: pass,
			"run bridge --terms-max 1" + system:                    fail,
			"run one-way --served-within 1s" + system:              fail,
		},
		storms: {
			"run bridge" + system: pass,
			"run deposed-leader --node-env MISTAKE=local-read" + system: fail,
			"run no-such-scenario":              wrongUsage,
			"run default --nodes 0":             wrongUsage,
			"check histories/honest.jsonl":      pass,
			"check histories/stale-read.jsonl":  fail,
			"check histories/honest-torn.jsonl": unknownVerdict,
			"check go.mod":                      wrongUsage,
		},
	}

	for release, codes := range promised {
		t.Run(release, func(t *testing.T) {
			store := storeAndHistories.open(t, chains)
			for line, code := range codes {
				if writesAnew(release) {
					store.want(code, release, strings.Fields(line)...)
				}
				store.want(code, today, strings.Fields(line)...)
			}
		})
	}
}
