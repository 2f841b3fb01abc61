package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos"
	"raftlab/harness/testenv"
)

func TestReproduceCountsTheTriesThatShowAViolation(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for ended, want := range map[int]struct {
		said string
		code int
	}{
		0: {"shown in 0 of 2 tries", chaos.ExitPass},
		1: {"shown in 2 of 2 tries", chaos.ExitFail},
		2: {"", chaos.ExitEnvironment}, // a Go program exits with 2 after a panic
	} {
		dir := t.TempDir()
		for name, text := range map[string]string{
			"go.mod":  "module finding\n",
			"main.go": fmt.Sprintf("package main\n\nimport \"os\"\n\nfunc main() { os.Exit(%d) }\n", ended),
		} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		var stdout bytes.Buffer
		err := reproduce(&stdout, dir, 2)
		if exitFor(err).code != want.code || !strings.Contains(stdout.String(), want.said) {
			t.Errorf("if the program exits with %d, reproduce returns the error %v and prints %q; want exit code %d and output with %q", ended, err, stdout.String(), want.code, want.said)
		}
	}
}
