package virtual

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos/internal/e2e"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

// failedRun returns a run of a store that reads without a quorum, and its output.
func failedRun(t *testing.T, store string) (verdict.Result, string) {
	t.Helper()
	var said strings.Builder
	out := t.TempDir()
	args := strings.Fields("run deposed-leader --backend virtual --seed 1 --node-env MISTAKE=local-read")
	code := run(t, append(args, "--system", store, "--out", out), &said)

	result, err := verdict.ReadResult(filepath.Join(out, "latest"))
	if err != nil || code != verdict.ExitFail {
		t.Fatalf("seed 1: got the exit code %d and %v, want FAIL:\n%s", code, err, &said)
	}
	return result, said.String()
}

func TestAddedLogLinesKeepARun(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	const place = "lastNew := r.PrevIndex"
	store := changedStore(t, place, "logAll(n.votes)\n"+place)
	runWith := func(logs string) verdict.Result {
		e2e.WriteFiles(t, store, map[string]string{"server/logs.go": `package main
			import ("fmt"; "log"; "log/slog")
			func logAll(v any) { if ` + logs + ` { log.Print(v); slog.Info("append", "votes", v); fmt.Println(v) } }`})
		result, _ := failedRun(t, store)
		return result
	}

	silent := runWith("false")
	logging := runWith("true")
	if silent.Digest == "" || logging.Digest != silent.Digest {
		t.Errorf("seed 1: the history has the digest %q with the log lines, and %q without", logging.Digest, silent.Digest)
	}
}

func TestOnlyATrueFixPassesItsTest(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	failed, said := failedRun(t, storeWithClassicBugs)
	if !strings.Contains(said, "title   A deposed leader") || !strings.Contains(said, "cause   Likely: The leader serves reads") {
		t.Errorf("seed 1: the run prints no title or no cause:\n%s", said)
	}

	const bug = `if mistake("local-read") {`
	for _, c := range []struct {
		change, count, says string
		code                int
	}{
		{"time.Sleep(time.Millisecond)\n" + bug, "100", "is still there", verdict.ExitFail},
		{"if false {", "100", "is gone", verdict.ExitPass},
		{"if false {", "1", "may still be there", verdict.ExitUnknown},
		{`defer func() { if n.term > 2 { panic("new") } }(); if false {`, "1", "another symptom", verdict.ExitFail},
	} {
		var said strings.Builder
		args := []string{"replay", failed.Dir, "--system", changedStore(t, bug, c.change), "--count", c.count, "--out", t.TempDir()}
		code := run(t, args, &said)
		if code != c.code || !strings.Contains(said.String(), c.says) {
			t.Errorf("seed 1, with %q: got the exit code %d, want %d and %q:\n%s", c.change, code, c.code, c.says, &said)
		}
	}
}

func TestANodeThatDiesBeforeItsFirstStatusFailsWithItsReason(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	const place = "status := map[string]any{"
	store := changedStore(t, place, `if n.id == "n2" { go panic("no table"); select {} }; `+place)

	code, said := withSeedOne(t, "run", "no-faults", "--system", store)
	if code != verdict.ExitFail || !strings.Contains(said, "no table") {
		t.Errorf("seed 1: got the exit code %d, want FAIL and the panic: %s", code, said)
	}
}

func TestTheTestOfAFixInPlaceFindsABugThatTwoFsyncsHaveMoved(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	const bug = `if mistake("log-before-snapshot") {`
	const extra = `package main
		import "os"
		func isWrong(n *Node) bool { dir, _ := os.Open(n.disk.dir); defer dir.Close(); `
	dir := changedStore(t, bug, "if isWrong(n) {")
	e2e.WriteFiles(t, dir, map[string]string{
		"server/extra.go": extra + "return true }",
		"round.txt":       "at 100ms chain all plan=cut:c,write:leader,kill:b@snapshot-3,cut:a,lose:all,heal:c,heal:b,serve:all for 100ms\nend 1s\n",
	})
	got := typed(t, dir, "run --system . --backend virtual --schedule round.txt --seed 1 --rate 20 --out found")
	if got.Code != verdict.ExitFail {
		t.Fatalf("seed 1: got %+v, want FAIL", got)
	}

	for change, want := range map[string]string{
		"dir.Sync(); dir.Sync(); return true }": "has moved to kill:b@snapshot-N, N=5",
		"return false }":                        "is gone",
	} {
		e2e.WriteFiles(t, dir, map[string]string{"server/extra.go": extra + change})
		got := typed(t, dir, "replay found/latest --system .")
		said := strings.Join(strings.Fields(got.Stdout), " ")
		for _, text := range []string{"it failed 5 of", "tries must pass", "N=4 seed", want} {
			if !strings.Contains(said, text) {
				t.Errorf("seed 1, with %q: the output lacks %q:\n%s%s", change, text, got.Stdout, got.Stderr)
			}
		}
	}
}

func TestTheSavedScheduleOfAFindingPassesOnlyAfterItsFixAndOnlyIfItComesAsFar(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	dir := copyOfRaftExample(t)
	const bug = " --node-env MISTAKE=local-read"
	hunt := typed(t, dir, "hunt . --backend virtual --faults chain --count 8 --for 20m --until-fail --parallel 1 --seed 1"+bug)
	if hunt.Code != verdict.ExitFail {
		t.Fatalf("seed 1: got %+v, want a finding", hunt)
	}
	e2e.WriteFiles(t, dir, map[string]string{
		"far.txt":  "seed 1\nseeds 1\nneeds crash\nend 500ms\n",
		"weak.txt": "seed 1\nseeds 2\nmodel eventual-registers\nend 500ms\n",
	})

	for _, c := range []struct {
		arguments, says string
		code            int
	}{
		{"runs/latest-hunt/findings" + bug, "A deposed leader", verdict.ExitFail},
		{"runs/latest-hunt/findings", "PASS    10 of", verdict.ExitPass},
		{"far.txt", "0 of 4 seeds", verdict.ExitUnknown},
		{"weak.txt", "under the model eventual-registers", verdict.ExitPass},
	} {
		got := typed(t, dir, "run --system . --backend virtual --schedule "+c.arguments)
		if got.Code != c.code || !strings.Contains(got.Stdout, c.says) {
			t.Errorf("seed 1, %s: got %+v, want the exit code %d and %q", c.arguments, got, c.code, c.says)
		}
	}
}

func TestAnUnmetNeedIsNamedAlsoWithoutTheLineSeeds(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	dir := editedExample(t)
	err := os.WriteFile(filepath.Join(dir, "needs.txt"), []byte("seed 1\nneeds crash\nneeds pause\nat 1s crash one for 1s\nend 3s\n"), 0o644)
	if err != nil {
		t.Fatal(err)
	}

	wantSaid(t, dir, "run --system . --schedule needs.txt --rate 10", verdict.ExitUnknown, "not met: `needs pause`")
}
