package main

import (
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos"
	"raftlab/chaos/verdict"
	"raftlab/harness/testenv"
)

// failedRun returns a run of a store that reads without a quorum, and its output.
func failedRun(t *testing.T, store string) (verdict.Result, string) {
	t.Helper()
	var said strings.Builder
	out := t.TempDir()
	args := strings.Fields("run deposed-leader --backend virtual --seed 1 --node-env MISTAKE=local-read")
	code := run(append(args, "--system", store, "--out", out), &said, &said)

	result, err := verdict.ReadResult(filepath.Join(out, "latest"))
	if err != nil || code != chaos.ExitFail {
		t.Fatalf("seed 1: got the exit code %d and %v, want FAIL:\n%s", code, err, &said)
	}
	return result, said.String()
}

func TestAddedLogLinesKeepARun(t *testing.T) {
	testenv.Long(t)
	const place = "lastNew := r.PrevIndex"
	store := changedStore(t, place, "logAll(n.votes)\n"+place)
	runWith := func(logs string) verdict.Result {
		writeFiles(t, store, map[string]string{"server/logs.go": `package main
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
