package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
	"raftlab/linearizability/judge"
)

func TestCheckPrintsItsVerdictForPrograms(t *testing.T) {
	testenv.Long(t)
	path := filepath.Join(t.TempDir(), "history.edn")
	history := `{:process 0 :type :invoke :f :write :value 1}
{:process 0 :type :ok :f :write :value 1}
{:process 1 :type :invoke :f :read}
{:process 1 :type :ok :f :read :value 2}
`
	if err := os.WriteFile(path, []byte(history), 0o600); err != nil {
		t.Fatal(err)
	}
	got := invoke(t, nil, "check", "--json", path)
	var r judge.Result
	if err := json.Unmarshal([]byte(got.stdout), &r); err != nil || got.code != verdict.ExitFail {
		t.Fatalf("exit code %d, want %d and JSON (error %v):\n%s%s", got.code, verdict.ExitFail, err, got.stdout, got.stderr)
	}
	if r.Verdict != chaos.Fail || r.Model != "registers" || r.Counts.Operations != 2 || r.Violation == nil || len(r.Violation.Operations) != 1 || r.Violation.Operations[0].Line != 3 {
		t.Errorf("the result is %+v, want FAIL with the read in line 3", r)
	}
	for args, want := range map[string]struct {
		code int
		says string
	}{
		"check --initial 2 " + path:      {verdict.ExitFail, "although write 1 (line 1) was acknowledged"},
		"check --memory much " + path:    {verdict.ExitUsage, "is not a size such as 4GiB"},
		"check --memory 4 " + path:       {verdict.ExitUsage, "include a unit, such as 4GiB"},
		"check --model lists " + path:    {verdict.ExitUsage, "operation write does not fit model lists"},
		"check missing.edn":              {verdict.ExitUsage, "missing.edn does not exist"},
		"report missing.edn":             {verdict.ExitUsage, "no run in missing.edn: it does not exist"},
		"check --model triangle " + path: {verdict.ExitUsage, `unknown model "triangle"`},
		"report " + path:                 {verdict.ExitPass, path + ".html"},
	} {
		if got := invoke(t, nil, strings.Fields(args)...); got.code != want.code || !strings.Contains(got.stdout+got.stderr, want.says) {
			t.Errorf("raftlab %s: exit code %d, want %d and %q:\n%s%s", args, got.code, want.code, want.says, got.stdout, got.stderr)
		}
	}
}

func TestADrawingReplacesOnlyPages(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	dir := filepath.Join(t.TempDir(), "latest")
	history, notes, page := filepath.Join(dir, "history.edn"), filepath.Join(dir, "notes.txt"), filepath.Join(dir, "page.html")
	const text = "{:process 0 :type :invoke :f :write :value 1}\n{:process 0 :type :ok :f :write :value 1}\n"
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{history, notes} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, path := range []string{history, notes} {
		got := invoke(t, nil, "report", history, "--out", path)
		if left, err := os.ReadFile(path); got.code != verdict.ExitUsage || !strings.Contains(got.stderr, path+" exists and is not a web page") || string(left) != text {
			t.Errorf("--out %s: exit code %d, want %d and the unchanged file (error %v):\n%s%.80s", path, got.code, verdict.ExitUsage, err, got.stderr, left)
		}
	}
	for range 2 { // the second drawing replaces the first
		if got := invoke(t, nil, "report", history, "--out", page); got.code != verdict.ExitPass || got.stdout != page+"\n" {
			t.Errorf("exit code %d and the output %q, want 0 and %s: %s", got.code, got.stdout, page, got.stderr)
		}
	}
	if got := invoke(t, nil, "report", dir+"/."); got.code != verdict.ExitPass || got.stdout != dir+".html\n" {
		t.Errorf("report .: exit code %d and the output %q, want %s.html: %s", got.code, got.stdout, dir, got.stderr)
	}
}

func TestAHistoryCanComeFromAPipe(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	foreign := []byte(`[{"Type":"invoke","Process":0,"F":"write","Value":1},{"Type":"OK","Process":0,"F":"Write","Value":1},
{"TYPE":"invoke","PROCESS":1,"F":"read"},{"TYPE":"ok","PROCESS":1,"F":"read","VALUE":1}]`)
	own, err := os.ReadFile(planted(t, "stale-read"))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		args, input string
		code        int
		says        string
	}{
		{"check -", string(foreign), verdict.ExitPass, "2 operations on 1 key"},
		{"check -", string(own), verdict.ExitFail, "log order"},
		{"check -", "hello", verdict.ExitUsage, "standard input: it has no operation"},
		{"export --edn -", string(foreign), verdict.ExitPass, "{:index 1, :process 0, :type :ok, :f :write, :value 1}"},
		{"report -", string(foreign), verdict.ExitUsage, "--out FILE"},
	} {
		cmd := exec.CommandContext(t.Context(), lab, strings.Fields(c.args)...)
		cmd.Stdin = strings.NewReader(c.input)
		out, _ := cmd.CombinedOutput() // the exit code is tested
		if cmd.ProcessState.ExitCode() != c.code || !strings.Contains(string(out), c.says) {
			t.Errorf("raftlab %s: exit code %d, want %d and %q:\n%s", c.args, cmd.ProcessState.ExitCode(), c.code, c.says, out)
		}
	}
}
