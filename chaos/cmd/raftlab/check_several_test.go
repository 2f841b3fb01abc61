package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

// savedHistory writes a file, and the folders above it.
func savedHistory(t *testing.T, text string, path ...string) string {
	t.Helper()
	file := filepath.Join(path...)
	err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(text), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	return file
}

func TestCheckGivesEachRunOfAFolderItsVerdict(t *testing.T) {
	runs := t.TempDir()
	for run, name := range map[string]string{"1": "stale-read", "2": "honest"} {
		text, err := os.ReadFile(planted(t, name))
		if err != nil {
			t.Fatal(err)
		}
		savedHistory(t, string(text), runs, run, "history.jsonl")
	}
	savedHistory(t, "<!doctype html>", runs, "table.html")
	if err := os.Symlink("2", filepath.Join(runs, "latest")); err != nil {
		t.Fatal(err)
	}

	each, _ := filepath.Glob(filepath.Join(runs, "*"))
	for _, paths := range [][]string{{runs}, each} {
		got := invoke(t, nil, append([]string{"check", "--json"}, paths...)...)
		var all struct {
			Histories []struct{ Verdict chaos.Verdict }
			LeftOut   []string `json:"left_out"`
		}
		err := json.Unmarshal([]byte(got.stdout), &all)
		isRight := len(all.Histories) == 2 && all.Histories[0].Verdict == chaos.Fail && all.Histories[1].Verdict == chaos.Pass
		if err != nil || got.code != verdict.ExitFail || !isRight || len(all.LeftOut) != 1 {
			t.Errorf("check %v: exit code %d, want a FAIL, a PASS and the page left out:\n%s%s", paths, got.code, got.stdout, got.stderr)
		}
	}

	got := invoke(t, nil, "check", filepath.Join(runs, "2"), savedHistory(t, "{", runs, "damaged.jsonl"))
	if got.code != verdict.ExitUsage {
		t.Errorf("beside a correct run, a damaged history gives the exit code %d, want %d:\n%s", got.code, verdict.ExitUsage, got.stdout)
	}
}

func TestCheckShowsItsReadingAndACommandThatDrawsAFail(t *testing.T) {
	const header = "client,op,key,value,call,return,status,rack\n"
	writer := savedHistory(t, header+"0,put,x,a,1,2,stored,1\n0,put,x,b,3,4,stored,1\n0,put,x,c,5,6,timeout,1\n", t.TempDir(), "a writer.csv")
	reader := savedHistory(t, header+"1,get,x,a,7,8,ok,1\n", t.TempDir(), "reader.csv")

	got := invoke(t, nil, "check", writer, reader, "--map", "status:stored=ok", "--map", "rack=ignore")
	for _, want := range []string{"call=call", "status:timeout=unknown", "3 ok, 0 failed, 1 unknown", "does not cover rack", "\nFAIL\n"} {
		if !strings.Contains(got.stdout, want) {
			t.Errorf("the output lacks %q:\n%s%s", want, got.stdout, got.stderr)
		}
	}

	_, rest, _ := strings.Cut(got.stdout, "visualize: raftlab")
	arguments, _, _ := strings.Cut(rest, "\n")
	out, err := exec.CommandContext(t.Context(), "sh", "-c", `"$0"`+arguments, lab).CombinedOutput()
	page, _ := os.ReadFile(writer + ".html")
	if err != nil || !strings.Contains(string(page), "although put b") {
		t.Errorf("raftlab%s has not drawn the stale read: %v\n%s", arguments, err, out)
	}
}

// needsUlimit skips a test that limits the memory of the lab, where that cannot work.
func needsUlimit(t *testing.T) {
	testenv.Linux(t)

	build, _ := debug.ReadBuildInfo()
	if slices.Contains(build.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		t.Skip("the race detector cannot map its own memory under ulimit -d")
	}
}

func TestCheckRefusesACSVThatDoesNotFitTheMemoryInOneLine(t *testing.T) {
	needsUlimit(t)
	testenv.Long(t)
	t.Parallel()

	var rows strings.Builder
	rows.WriteString("client,op,key,value,call,return\n")
	for i := range 1_000_000 {
		fmt.Fprintf(&rows, "0,put,k%d,v%d,%d,%d\n", i/200, i, 10*i, 10*i+5)
	}
	path := savedHistory(t, rows.String(), t.TempDir(), "large.csv")

	out, _ := exec.CommandContext(t.Context(), "sh", "-c", `ulimit -c 0; ulimit -d 290000; exec "$0" check "$1"`, lab, path).CombinedOutput()
	if strings.Count(string(out), "\n") != 1 || !strings.Contains(string(out), "give raftlab more memory") {
		t.Errorf("the output is %.500q, want one line that asks for more memory", out)
	}
}

func TestARefusalHasItsLineAndTheMeaningsBelowIt(t *testing.T) {
	const line = `{"op":"put","value":"a\u001b","call":1,"return":2,"InDoubt":true}`
	got := invoke(t, nil, "check", savedHistory(t, line, t.TempDir(), "history.jsonl"))
	for _, want := range []string{"--map InDoubt=MEANING\n", "this line      " + line + "\n", "accepted line  {", "true makes the outcome unknown"} {
		if got.code != verdict.ExitUsage || !strings.Contains(got.stderr, want) {
			t.Errorf("exit code %d, want %d with %q:\n%s", got.code, verdict.ExitUsage, want, got.stderr)
		}
	}
}

func TestTheFlagMemoryAlsoLimitsTheReading(t *testing.T) {
	path := savedHistory(t, strings.Repeat(`{"op":"get","value":"a","call":1,"return":2}`+"\n", 500_000), t.TempDir(), "large.jsonl")
	got := invoke(t, nil, "check", path, "--memory", "16MiB")
	if got.code != verdict.ExitUsage || strings.Count(got.stderr, "\n") != 1 || !strings.Contains(got.stderr, "but --memory leaves") {
		t.Errorf("exit code %d with %.500q, want %d and one line about --memory", got.code, got.stderr, verdict.ExitUsage)
	}
}

// All appends have an even length, and the read an odd one. A search must try each subset of the appends before it knows that none fits.
func TestASearchEndsBeforeTheMemoryOfTheMachine(t *testing.T) {
	needsUlimit(t)
	testenv.Long(t)
	t.Parallel()

	rows := "op,value,call,return\nget," + strings.Repeat("v", 801) + ",500,501\n"
	for i := range 40 {
		rows += fmt.Sprintf("append,%s,%d,%d\n", strings.Repeat("vv", i+1), i+1, 600+i)
	}
	path := savedHistory(t, rows, t.TempDir(), "open.csv")

	out, _ := exec.CommandContext(t.Context(), "sh", "-c", `ulimit -c 0; ulimit -d 300000; exec "$0" check "$1" --timeout 1h`, lab, path).CombinedOutput()
	if !strings.HasSuffix(string(out), "\nUNKNOWN\n") || !strings.Contains(string(out), "but ulimit -d leaves") {
		t.Errorf("the output is %.1000q, want UNKNOWN for the limit of memory", out)
	}
}

func TestCheckGivesEachReportInTheResultsOfEtcdItsVerdict(t *testing.T) {
	const put = `{"Input":{"Type":"txn","Txn":{"OperationsOnSuccess":[{"Type":"put-operation","Put":{"Key":"k"}}]}},"Output":{"Revision":2},"Call":1,"Return":2}`
	results := t.TempDir()
	savedHistory(t, put, results, "TestA", "17", "client-1", "operations.json")
	savedHistory(t, put+put, results, "TestB", "18", "client-1", "operations.json")

	for path, want := range map[string]int{results: verdict.ExitFail, filepath.Join(results, "TestA"): verdict.ExitPass} {
		got := invoke(t, nil, "check", path)
		if got.code != want {
			t.Errorf("check %s: exit code %d, want %d:\n%s%s", path, got.code, want, got.stdout, got.stderr)
		}
	}
}

func TestCheckNamesWhatItSkipsInTheResultsOfEtcd(t *testing.T) {
	const put = `{"Input":{"Type":"txn","Txn":{"OperationsOnSuccess":[{"Type":"put-operation","Put":{"Key":"k"}}]}},"Output":{"Revision":2},"Call":1,"Return":2}`
	above := t.TempDir()
	savedHistory(t, put, above, "ci", "results", "TestA", "17", "client-1", "operations.json")
	savedHistory(t, "{}", above, "ci", "results", "TestB", "18", "client-1", "watch.json")
	savedHistory(t, "PK", above, "ci", "results", "TestC.zip")

	got := invoke(t, nil, "check", above)
	for _, want := range []string{"17: 1 operation", "the watches", "18 is a report of etcd's robustness tests, but no client", "TestC.zip: no etcd report"} {
		if got.code == verdict.ExitPass || !strings.Contains(got.stdout, want) {
			t.Errorf("exit code %d, want another one than for PASS, and %q in:\n%s%s", got.code, want, got.stdout, got.stderr)
		}
	}
}
