package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos/internal/commands/bugscmd"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/testenv"
)

func TestReproduceNamesThePageOfAFindingWithoutAProgram(t *testing.T) {
	got := callInClone("reproduce", "etcd-failed-fsync")
	if got.code != verdict.ExitUsage || !strings.Contains(got.stderr, "findings/etcd-failed-fsync/README.md says how") {
		t.Errorf("exit code %d: %s", got.code, got.stderr)
	}
}

func TestReproduceCountsTheTriesThatShowAViolation(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for ended, want := range map[int]struct {
		said string
		code int
	}{
		0: {"shown in 0 of 2 tries", verdict.ExitPass},
		1: {"shown in 2 of 2 tries", verdict.ExitFail},
		2: {"", verdict.ExitEnvironment}, // a Go program exits with 2 after a panic
	} {
		dir := findingWith(t, fmt.Sprintf("os.Exit(%d)", ended))
		var stdout bytes.Buffer
		err := bugscmd.Reproduce(&stdout, dir, 2)
		if exit.Of(err).Code != want.code || !strings.Contains(stdout.String(), want.said) {
			t.Errorf("if the program exits with %d, reproduce returns the error %v and prints %q; want exit code %d and output with %q", ended, err, stdout.String(), want.code, want.said)
		}
	}
}

func TestAnotherUserCanEnterTheTemporaryDirectoryOfAFinding(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	dir := findingWith(t, "info, _ := os.Stat(os.TempDir()); os.Stdout.WriteString(info.Mode().String())")

	var stdout bytes.Buffer
	err := bugscmd.Reproduce(&stdout, dir, 1)
	if err != nil || !strings.HasPrefix(stdout.String(), "drwx--x--x") {
		t.Errorf("reproduce returns the error %v and prints %q; want the mode drwx--x--x", err, stdout.String())
	}
}

// findingWith returns the directory of a program with these statements, which use the package os.
func findingWith(t *testing.T, statements string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{
		"go.mod":  "module finding\n",
		"main.go": fmt.Sprintf("package main\n\nimport \"os\"\n\nfunc main() { %s }\n", statements),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}
