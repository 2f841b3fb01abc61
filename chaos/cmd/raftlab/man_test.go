package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/internal/testenv"
)

func TestTheManPageAndTheCompletionOfTheNodeHaveEachFlagOfEachCommand(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	share := t.TempDir()
	if got := invoke(t, nil, "man", share, filepath.Join(filepath.Dir(lab), "raftd-lab")); got.code != 0 {
		t.Fatalf("raftlab man ended with exit code %d:\n%s", got.code, got.stderr)
	}
	page, err := os.ReadFile(filepath.Join(share, "man", "man1", "raftd.1"))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"\nraftd \\- runs one node", "\n\\fB\\-\\-election\\fR duration\nminimum election", "\n.SH OPTIONS OF raftd backup\n",
		"\n.SH OPTIONS OF raftd lock\n", "\n\\fB\\-\\-overwrite\\fR"} {
		if !strings.Contains(string(page), want) {
			t.Errorf("the page does not contain %q:\n%s", want, page)
		}
	}
	const complete = `. "$0"; COMP_WORDS=(raftd lock --no) COMP_CWORD=2; _raftd raftd --no; echo $COMPREPLY
		COMP_WORDS=(raftd wat) COMP_CWORD=1; _raftd raftd wat; echo $COMPREPLY`
	words, err := exec.Command("bash", "-c", complete, filepath.Join(share, "bash-completion", "completions", "raftd")).CombinedOutput()
	if string(words) != "--no-wait\nwatch\n" {
		t.Errorf("bash completes --no and wat to %q: %v", words, err)
	}
}

func TestAManPageNeedsTheHelpTextOfTheNode(t *testing.T) {
	if got := invoke(t, nil, "man", t.TempDir(), "/usr/bin/true"); got.code == 0 || !strings.Contains(got.stderr, "has no flags") {
		t.Errorf("/usr/bin/true has no help text, but raftlab man ended with exit code %d: %s", got.code, got.stderr)
	}
}
