package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/mutants"
	"raftlab/internal/testenv"
)

func planted(t *testing.T, name string) string {
	t.Helper()
	root, err := mutants.ModuleRoot(".")
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Join(root, "linearizability", "testdata", name+".jsonl")
}

func TestTheCommandCheckJudgesARecordedHistoryAgain(t *testing.T) {
	for name, want := range map[string]struct {
		code int
		says string
	}{
		"stale-read": {verdict.ExitFail, "k: get (#5 at n3) returned v12 although put v13 (#3 at n1) was acknowledged 84 ms before it began"},
		"honest":     {verdict.ExitPass, "not checked: no reply contains a log index\nPASS\n"},
	} {
		got := invoke(t, nil, "check", planted(t, name))
		if got.code != want.code || !strings.Contains(got.stdout, want.says) || got.stderr != "" {
			t.Errorf("raftlab check %s: exit code %d, want %d and %q:\n%s%s", name, got.code, want.code, want.says, got.stdout, got.stderr)
		}
	}
}

// The missing part of an incomplete history could contain a violation, so the verdict must not be PASS.
func TestAnIncompleteHistoryDoesNotPass(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	text, err := os.ReadFile(planted(t, "honest"))
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.SplitAfter(string(text), "\n")
	sum := fmt.Sprintf("%x", sha256.Sum256(text))
	for name, c := range map[string]struct {
		history, summary string
		code             int
		says             string
	}{
		"complete and unchanged": {string(text), `{"verdict":"PASS","history_sha256":"` + sum + `"}`, verdict.ExitPass, "the history matches its checksum in run.json"},
		"cut off in a line":      {string(text[:len(text)-9]), "", verdict.ExitUnknown, "the history is truncated: line "},
		"cut off after a line":   {strings.Join(lines[:len(lines)-2], ""), `{"verdict":"PASS","history_sha256":"` + sum + `"}`, verdict.ExitUnknown, "it was changed after the run"},
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "history.jsonl"), []byte(c.history), 0o644); err != nil {
			t.Fatal(err)
		}
		if c.summary != "" {
			if err := os.WriteFile(filepath.Join(dir, "run.json"), []byte(c.summary), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		for _, path := range []string{dir, filepath.Join(dir, "history.jsonl")} {
			got := invoke(t, nil, "check", path)
			if got.code != c.code || !strings.Contains(got.stdout, c.says) {
				t.Errorf("%s: raftlab check %s ended with exit code %d, want %d and %q:\n%s%s", name, filepath.Base(path), got.code, c.code, c.says, got.stdout, got.stderr)
			}
		}
	}
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "history.jsonl"), []byte(lines[0]+lines[1]+lines[1]+lines[2]), 0o644); err != nil {
		t.Fatal(err)
	}
	if got := invoke(t, nil, "check", dir); got.code != verdict.ExitUsage || !strings.Contains(got.stderr, "is called a second time") {
		t.Errorf("for a history with a repeated line, raftlab check ended with exit code %d, want %d:\n%s%s", got.code, verdict.ExitUsage, got.stdout, got.stderr)
	}
}

func TestAHistoryIsExportedForOtherCheckers(t *testing.T) {
	testenv.Long(t)
	got := invoke(t, nil, "export", planted(t, "stale-read"), "--edn", "--key", "k")
	if first, _, _ := strings.Cut(got.stdout, "\n"); got.code != 0 || first != `{:index 0, :time 10000000, :process 0, :type :invoke, :f :write, :value "v12", :node "n1"}` {
		t.Errorf("raftlab export: exit code %d, want 0; the first line is\n%s\n%s", got.code, first, got.stderr)
	}
	for args, want := range map[string]string{
		"check /nonexistent":           "/nonexistent does not exist; specify a run directory",
		"export":                       "export needs a format: --edn",
		"export --edn":                 "runs/latest does not exist",
		"check . ..":                   "the directory contains no history.edn",
		"check":                        "check needs one history",
		"export --edn --key x HISTORY": `--key "x": the history has no operation on this key`,
	} {
		words := strings.Fields(args)
		if last := len(words) - 1; words[last] == "HISTORY" { // its path may have a space
			words[last] = planted(t, "stale-read")
		}

		got := invoke(t, nil, words...)
		if got.code != verdict.ExitUsage || !strings.Contains(got.stderr, want) || strings.Count(got.stderr, "\n") != 1 {
			t.Errorf("raftlab %s: exit code %d, %q; want %d and one line with %q", args, got.code, got.stderr, verdict.ExitUsage, want)
		}
	}
}

// aRun creates the directory of a failed run, with all files that check, report, export, replay and shrink need.
func aRun(t *testing.T) string {
	t.Helper()
	history, err := os.ReadFile(planted(t, "honest"))
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(t.TempDir(), "20260101-000000-default-1")
	if err := os.MkdirAll(filepath.Join(dir, "nodes", "n1"), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"run.json":         fmt.Sprintf(`{"verdict":"FAIL","history_sha256":"%x","options":{"nodes":5}}`, sha256.Sum256(history)),
		"check.json":       `{"verdict":"FAIL","checks":[{"name":"linearizable","verdict":"FAIL"}]}`,
		"history.jsonl":    string(history),
		"faults.jsonl":     "",
		chaos.ExecutedFile: "seed 1\nat 1s crash n1 for 1s\nend 3s\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func bounded(t *testing.T, args ...string) invoked {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, lab, args...)
	cmd.Dir, cmd.Env = t.TempDir(), append(os.Environ(), "DOCKER_HOST=unix:///nonexistent/docker.sock", "XDG_CACHE_HOME="+t.TempDir())
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	var ended *exec.ExitError
	if err := cmd.Run(); err != nil && !errors.As(err, &ended) {
		t.Fatal(err)
	}
	if ctx.Err() != nil {
		t.Errorf("raftlab %s did not end within 20 s", strings.Join(args, " "))
	}
	return invoked{code: cmd.ProcessState.ExitCode(), stdout: stdout.String(), stderr: stderr.String()}
}

// A run directory may come from another person. A named pipe in a run directory must not block the commands. A symbolic link in a
// run directory must not reveal other files.
func TestCommandsRefuseNamedPipesAndLinksInARunDirectory(t *testing.T) {
	testenv.Long(t)
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte("a secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, kind := range []struct {
		says string
		put  func(path string) error
	}{
		{"a named pipe", func(path string) error { return syscall.Mkfifo(path, 0o600) }},
		{"a symbolic link to a file outside the run directory", func(path string) error { return os.Symlink(secret, path) }},
		{"a directory", func(path string) error { return os.Mkdir(path, 0o700) }},
	} {
		for name, names := range map[string][]string{ // file, and the commands that must report an error if this file cannot be read
			"run.json":                    {"check", "report", "replay", "shrink"},
			"check.json":                  {"report", "replay", "shrink"},
			"history.jsonl":               {"check", "report", "export"},
			"faults.jsonl":                {},
			chaos.ExecutedFile:            {"replay", "shrink"},
			"nodes/n1/status.jsonl":       {"report"},
			"report.html.new":             {},
			"nodes/n2/status.jsonl/where": {},
		} {
			t.Run(kind.says+" "+name, func(t *testing.T) {
				t.Parallel()
				dir := aRun(t)
				path := filepath.Join(dir, name)
				if err := errors.Join(os.RemoveAll(path), os.MkdirAll(filepath.Dir(path), 0o700), kind.put(path)); err != nil {
					t.Fatal(err)
				}
				for _, command := range names {
					args := []string{command, dir}
					if command == "export" {
						args = append(args, "--edn")
					}
					if command == "replay" { // with this invalid count, replay reads the files but starts no run
						args = append(args, "--count", "0")
					}
					got := bounded(t, args...)
					said := got.stdout + got.stderr
					if command == "report" {
						page, err := os.ReadFile(filepath.Join(dir, "report.html"))
						if err != nil {
							t.Fatalf("raftlab %s has written no report.html: %v: %s", command, err, said)
						}
						said = string(page)
					}
					if !strings.Contains(said, kind.says) || got.code == verdict.ExitPass && command != "report" || strings.Contains(said, "a secret") {
						t.Errorf("raftlab %s: exit code %d; want an error that says %q, without the text of the linked file; got %.2000s", command, got.code, kind.says, said)
					}
				}
				for _, args := range [][]string{{"check", dir}, {"report", dir}, {"export", dir, "--edn"}, {"replay", dir, "--count", "0"}, {"clean", "--out", filepath.Dir(dir)}} {
					bounded(t, args...)
				}
			})
		}
	}
}

// An incomplete history must not be exported without an error, because the missing part could contain a violation.
func TestExportingAnIncompleteHistoryReportsAnError(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	for name, c := range map[string]struct {
		change func(string) string
		code   int
		says   string
	}{
		"complete and unchanged": {func(h string) string { return h }, verdict.ExitPass, ""},
		"cut off in a line":      {func(h string) string { return h[:len(h)-9] }, verdict.ExitUnknown, "the history is truncated: line "},
		"cut off after a line":   {func(h string) string { return h[:strings.LastIndex(h[:len(h)-1], "\n")+1] }, verdict.ExitUnknown, "its SHA-256 differs from the one in run.json"},
		"another value":          {func(h string) string { return strings.Replace(h, `"n1"`, `"n2"`, 1) }, verdict.ExitUnknown, "its SHA-256 differs from the one in run.json"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := aRun(t)
			path := filepath.Join(dir, "history.jsonl")
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(c.change(string(text))), 0o600); err != nil {
				t.Fatal(err)
			}
			got := bounded(t, "export", "--edn", dir)
			if got.code != c.code || !strings.Contains(got.stderr, c.says) || (c.says == "") != (got.stderr == "") || !strings.Contains(got.stdout, ":type :invoke") {
				t.Errorf("exit code %d, stderr %q; want exit code %d, stderr with %q, and operations on stdout; stdout has %d bytes", got.code, got.stderr, c.code, c.says, len(got.stdout))
			}
		})
	}
}
