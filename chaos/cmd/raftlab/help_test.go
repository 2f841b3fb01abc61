package main

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/pflag"

	"raftlab/chaos"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/launch"
)

func helpOf(t *testing.T, command ...string) string {
	t.Helper()
	var said strings.Builder
	if code := run(append([]string{"help"}, command...), &said, &said); code != 0 {
		t.Fatalf("raftlab help %s: exit code %d: %s", command, code, said.String())
	}
	return said.String()
}

func TestTheHelpBeginsWithExamplesAndListsEachCommandOnce(t *testing.T) {
	help := helpOf(t)
	if !regexp.MustCompile(`(?s)--system \..*Test a system:\n  init .*\n  run .*Study a result:.*Tools:\n  campaign .*\n  bugs `).MatchString(help) {
		t.Errorf("want examples, and then the groups, with init and run first:\n%s", help)
	}
	for _, name := range commandNames(command(io.Discard, io.Discard)) {
		if n := strings.Count(help, "\n  "+name+" "); n != 1 {
			t.Errorf("the help lists %s %d times", name, n)
		}
	}
}

func TestTheHelpOfRunBeginsWithTheCommonFlagsAndHasAllOthers(t *testing.T) {
	help := helpOf(t, "run")
	_, common, _ := strings.Cut(help, "\nCommon flags:\n")
	common, _, _ = strings.Cut(common, "\n\n")
	if n := strings.Count("\n"+common, "\n      --"); n > 12 || !strings.Contains(common, "--system ") {
		t.Errorf("want at most 12 common flags, among them --system, got %d:\n%s", n, common)
	}
	launch.NewFlags().Set.VisitAll(func(f *pflag.Flag) {
		if !regexp.MustCompile(`(?m)^ +(-., )?--` + f.Name + ` `).MatchString(help) {
			t.Errorf("the help lacks --%s", f.Name)
		}
	})
	if strings.Contains(help, ".md") {
		t.Errorf("the help names a file that an installed raftlab lacks:\n%s", help)
	}
}

func TestTheHelpFitsIntoAHundredColumns(t *testing.T) {
	for _, name := range append(commandNames(command(io.Discard, io.Discard)), "", "campaign run") {
		for line := range strings.Lines(helpOf(t, strings.Fields(name)...)) {
			if n := utf8.RuneCountInString(line) - 1; n > humanize.LineMax && !strings.HasPrefix(line, "  raftlab ") { // a command stays whole
				t.Errorf("raftlab help %s has a line of %d columns: %s", name, n, line)
			}
		}
	}
}

func TestHelpClientPrintsTheProtocol(t *testing.T) {
	page, err := os.ReadFile("../../../harness/CLIENTS.md")
	if err != nil {
		t.Fatal(err)
	}
	if got := helpOf(t, "client"); got != string(page) {
		t.Errorf("raftlab help client does not print CLIENTS.md, but\n%.300s", got)
	}
}

func TestHelpSaysThatATopicIsNotKnown(t *testing.T) {
	for topic, want := range map[string]string{"virtual": `there is no help on "virtual"; raftlab help lists`, "clint": "did you mean client?"} {
		if got := call(t, "help", topic); got.code != chaos.ExitUsage || got.stdout != "" || !strings.Contains(got.stderr, want) {
			t.Errorf("raftlab help %s: exit code %d, want %d and %q: %s%.100s", topic, got.code, chaos.ExitUsage, want, got.stderr, got.stdout)
		}
	}
}

func TestTheHelpNamesTheManualOnlyIfItIsInstalled(t *testing.T) {
	prefix, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	program, page := filepath.Join(prefix, "bin", "raftlab"), filepath.Join(prefix, "share", "doc", "raftlab", "README.md")
	without := manualOf(program)
	if err := errors.Join(os.MkdirAll(filepath.Dir(page), 0o700), os.WriteFile(page, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	if with := manualOf(program); without != "" || with != page {
		t.Errorf("the manual is %q before its installation and %q after it, want none and %s", without, with, page)
	}
}
