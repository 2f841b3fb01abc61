package promises

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// copyStore copies the example store of a release, which is a module.
func copyStore(t *testing.T, release string) project {
	t.Helper()
	dir := t.TempDir()
	err := os.CopyFS(dir, os.DirFS(path(release, "source", "harness", "examples", "raft")))
	if err != nil {
		t.Fatal(err)
	}
	return project{t, dir}
}

// sinceChains runs a test with each release that has the example store.
func sinceChains(t *testing.T, test func(t *testing.T, release string)) {
	for _, release := range []string{previous, rounds, chains} {
		t.Run(release, func(t *testing.T) { test(t, release) })
	}
}

func TestARunOfAnEarlierReleaseWithAChainOpensAndKeepsItsVerdict(t *testing.T) {
	t.Parallel()
	sinceChains(t, openRunWithChain)
}

func openRunWithChain(t *testing.T, release string) {
	figure8 := []string{"run", "figure-8", "--system", ".", "--backend", "virtual", "--seed", "1", "--out", "old"}

	t.Run("PASS", func(t *testing.T) {
		store := copyStore(t, release)
		output(t, store.dir, path(release, "raftlab"), figure8...)
		for _, command := range []string{"check", "report", "replay"} {
			output(t, store.dir, path(today, "raftlab"), command, "old/latest")
		}
		compareFields(t, filepath.Join(store.dir, "old/latest/faults.jsonl"), filepath.Join(store.dir, "runs/latest/faults.jsonl"))
	})

	t.Run("FAIL", func(t *testing.T) {
		store := copyStore(t, release)
		store.wantFail(release, append(figure8, "--node-env", "MISTAKE=figure-8")...)
		store.wantFail(today, "check", "old/latest")
		output(t, store.dir, path(today, "raftlab"), "report", "old/latest")
		store.wantFail(today, "replay", "old/latest")
	})
}

func TestAClusterHuntOfAnEarlierReleaseOpensAndItsFindingStaysKnown(t *testing.T) {
	t.Parallel()
	sinceChains(t, openClusterHunt)
}

func openClusterHunt(t *testing.T, release string) {
	store := copyStore(t, release)
	system := []string{"--system", ".", "--backend", "virtual", "--node-env", "MISTAKE=local-read"}
	hunt := append([]string{"hunt", "--count", "8", "--for", "20m", "--parallel", "1", "--seed", "1"}, system...)
	store.wantFail(release, append(hunt, "--until-fail", "--out", "old")...)

	_, said := store.raftlab(today, "report", "old/latest-hunt")
	if !strings.Contains(said, "summary.md") {
		t.Errorf("today's raftlab does not recognise the hunt:\n%s", said)
	}

	code, said := store.raftlab(today, append(hunt, "--known", "old/latest-hunt/known.yml")...)
	if code != 0 || !strings.Contains(said, "no new finding") || strings.Contains(said, "no longer occurs") {
		t.Errorf("seed 1: with the old known.yml, today's hunt has the exit code %d, want 0 and only known findings:\n%s", code, said)
	}

	store.wantFail(today, append([]string{"run", "--schedule", "old/latest-hunt/findings"}, system...)...)
}

// Up to b8737008, known.yml named all faults of a plan, and today's runs are known by those that they have injected.
func TestAKnownFindingOfVersion1WithSeveralFaultsStaysKnown(t *testing.T) {
	t.Parallel()
	store := copyStore(t, rounds)
	hunt := []string{"hunt", "--system", ".", "--backend", "virtual", "--node-env", "MISTAKE=vote-not-saved", "--faults", "partition,crash",
		"--until", "list", "--count", "7", "--for", "20m", "--parallel", "1", "--seed", "1"}
	store.wantFail(rounds, append(hunt, "--out", "old")...)

	const file = "old/latest-hunt/known.yml"
	text, err := os.ReadFile(filepath.Join(store.dir, file))
	if err != nil || !strings.Contains(string(text), "faults: [crash, partition]") {
		t.Fatalf("seed 1: b8737008 has written no finding with two faults: %v\n%s", err, text)
	}

	code, said := store.raftlab(today, append(hunt, "--known", file)...)
	if code != 0 || !strings.Contains(said, "no new finding") || strings.Contains(said, "no longer occurs") {
		t.Errorf("seed 1: with the old known.yml, today's hunt has the exit code %d, want 0 and only known findings:\n%s", code, said)
	}
}
