package e2e

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"raftlab/chaos/internal/e2e/transcript"
)

// update is the flag -update, which Main defines.
var update bool

var (
	codeBlock = regexp.MustCompile("(?s)```.*?```")
	// typedCommand captures a command of a console block, and the output that the page shows for it.
	typedCommand = regexp.MustCompile("(?m)^\\$ (.*)\n((?:[^$`\n].*\n|\n)*)")
)

// readersDirectory replaces the test's directory in a page.
const readersDirectory = "/home/me/raftlab"

// FollowTutorial types each command of a page after the prefix, and returns the exit codes. Apart from its figures, the page must show
// what the commands print. With -update, a test that passes writes their output into the page instead.
// Unless it is nil, `edit` gets each other code block when the reader reaches it.
func FollowTutorial(t *testing.T, path, dir, prefix string, edit func(block string)) (codes []int) {
	t.Helper()
	follow := func(step string) string {
		parts := typedCommand.FindStringSubmatch(step)
		line, shown := parts[1], parts[2]
		output, code := Shell(t, dir, prefix+line)
		t.Logf("$ %s\n%s", line, output)
		codes = append(codes, code)

		current, err := transcript.Renew(shown, strings.ReplaceAll(output, dir, readersDirectory))
		if err != nil {
			t.Errorf("%s: %v", line, err)
		} else if !update && !transcript.Alike(shown, current) {
			t.Errorf("%s: if this change is meant, run this test with -update\nthe page shows:\n%s\nthe command prints:\n%s", line, shown, current)
		}
		return "$ " + line + "\n" + current
	}

	renewPage(t, path, func(block string) string {
		if strings.HasPrefix(block, "```console\n") {
			return typedCommand.ReplaceAllStringFunc(block, follow)
		}
		if edit != nil {
			edit(block)
		}
		return block
	})
	return codes
}

// renewPage passes each code block of a page to `renew`. With -update, a test that passes writes the results into the page.
func renewPage(t *testing.T, path string, renew func(block string) string) {
	t.Helper()
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	renewed := codeBlock.ReplaceAllStringFunc(string(page), renew)

	t.Cleanup(func() { // the caller first checks the exit codes
		if !update || t.Failed() {
			return
		}
		if err := os.WriteFile(path, []byte(renewed), 0o644); err != nil {
			t.Error(err)
		}
	})
}
