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

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"raftlab/chaos/internal/commands/console"
	"raftlab/chaos/internal/commands/help"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
	"raftlab/internal/sets"
)

func outputOf(t *testing.T, args ...string) string {
	t.Helper()
	var said strings.Builder
	if code := run(args, &said, &said); code != 0 {
		t.Fatalf("raftlab %s: exit code %d: %s", args, code, said.String())
	}
	return said.String()
}

// helpOf returns the whole help of a command.
func helpOf(t *testing.T, command ...string) string {
	t.Helper()
	return outputOf(t, append(command, "--help-all")...)
}

// allCommands returns the words of each visible command, beginning with none for raftlab itself.
func allCommands(parent *cobra.Command) [][]string {
	all := [][]string{strings.Fields(parent.CommandPath())[1:]}
	for _, c := range parent.Commands() {
		if c.IsAvailableCommand() {
			all = append(all, allCommands(c)...)
		}
	}
	return all
}

func TestEveryHelpBeginsWithAOneLineSummaryAndAnExample(t *testing.T) {
	t.Parallel()
	for _, words := range allCommands(command(io.Discard, io.Discard)) {
		path := strings.Join(append([]string{"raftlab"}, words...), " ")
		head := regexp.MustCompile(`\A[A-Z].{0,79}\n\nExamples:\n(  .*\n)*?  ` + path + `\b`)

		for _, flag := range []string{"--help", "--help-all"} {
			help := outputOf(t, append(words, flag)...)
			if !head.MatchString(help) {
				t.Errorf("%s %s begins with:\n%.300s", path, flag, help)
			}
		}
	}
}

func TestEachExampleUsesFlagsThatItsCommandHas(t *testing.T) {
	t.Parallel()
	root := command(io.Discard, io.Discard)
	for _, words := range allCommands(root) {
		c, _, _ := root.Find(words)
		for _, example := range regexp.MustCompile(`(?m)^  raftlab (.*?)( -- | #|$)`).FindAllStringSubmatch(c.Example, -1) {
			used, _, _ := root.Find(strings.Fields(example[1]))
			unquoted := regexp.MustCompile(`'.*?'`).ReplaceAllString(example[1], "")
			for _, flag := range regexp.MustCompile(` --([a-z-]+)`).FindAllStringSubmatch(unquoted, -1) {
				if used.Flags().Lookup(flag[1]) == nil {
					t.Errorf("the example raftlab %s has the unknown flag --%s", example[1], flag[1])
				}
			}
		}
	}
}

func TestNoHelpTopicPrintsMarkdown(t *testing.T) {
	t.Parallel()
	markdown := regexp.MustCompile("(?m)^#.*|^\\|.*|.*(```|\\]\\(|\\*\\*|<!--).*")
	for _, topic := range sets.Filter(command(io.Discard, io.Discard).Commands(), (*cobra.Command).IsAdditionalHelpTopicCommand) {
		line := markdown.FindString(outputOf(t, "help", topic.Name()))
		if line != "" {
			t.Errorf("raftlab help %s prints: %s", topic.Name(), line)
		}
	}
}

func TestTheMeaningsForMapAreInATopicAndNotBeforeTheFlagsOfCheck(t *testing.T) {
	const meaning = "store-revision"
	topic := outputOf(t, "help", "histories")
	if !strings.Contains(topic, meaning) || !strings.Contains(topic, "eventual-registers") {
		t.Errorf("raftlab help histories lacks the meanings or the models:\n%s", topic)
	}
	if help := helpOf(t, "check"); strings.Contains(help, meaning) || !strings.Contains(help, "help histories") {
		t.Errorf("raftlab check --help-all must only point to the topic:\n%s", help)
	}
}

func TestKillIsNeverPrintedAsCrash(t *testing.T) {
	t.Parallel()
	saved := scheduleFile(t, "needs crash\nat 1s crash leader for 2s")
	for what, printed := range map[string]string{
		"a scenario":       planned(t, "run", "default"),
		"a saved schedule": planned(t, "run", "--schedule", saved),
		"the list":         outputOf(t, "list"),
	} {
		if regexp.MustCompile(`\scrash[\s,]`).MatchString(printed) || !regexp.MustCompile(`\skill[\s,]`).MatchString(printed) {
			t.Errorf("%s prints:\n%s", what, printed)
		}
	}
	if outputOf(t, "list", "crash") != outputOf(t, "list", "kill") {
		t.Error("raftlab list crash must describe kill")
	}
}

func TestEachShortHelpFitsOnOneScreenAndBeginsWithItsMainUse(t *testing.T) {
	t.Parallel()
	for name, example := range map[string]string{"": "docker compose up", "hunt": "raftlab hunt . ", "run": "raftlab run . --faults",
		"check": "raftlab check runs/latest"} {
		help := outputOf(t, strings.Fields(name+" --help")...)
		if other := outputOf(t, strings.Fields("help "+name)...); other != help {
			t.Errorf("raftlab help %s differs from --help:\n%s", name, other)
		}

		lines := strings.Count(help, "\n")
		flags := len(regexp.MustCompile(`(?m)^ +(-., )?--`).FindAllString(help, -1))
		if lines > 40 || flags > 20 {
			t.Errorf("raftlab %s --help has %d lines and %d flags, want at most 40 and 20", name, lines, flags)
		}
		if long := regexp.MustCompile(`.{81,}`).FindString(help); long != "" {
			t.Errorf("raftlab %s --help has a line of more than 80 columns: %s", name, long)
		}
		for _, want := range []string{"Examples:\n  " + example, " --help-all lists all "} {
			if !strings.Contains(help, want) {
				t.Errorf("raftlab %s --help lacks %q:\n%s", name, want, help)
			}
		}
	}
}

func TestTheShortHelpOfHuntHasTheFlagsThatTheReadmeUses(t *testing.T) {
	t.Parallel()
	readme, err := os.ReadFile("../../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	commands := regexp.MustCompile("raftlab hunt [^`\n]*").FindAllString(string(readme), -1)
	flags := regexp.MustCompile(`--[a-z-]+`).FindAllString(strings.Join(commands, " "), -1)
	if len(flags) == 0 {
		t.Fatal("the README has no hunt with a flag")
	}

	help := outputOf(t, "hunt", "--help")
	for _, flag := range flags {
		if !regexp.MustCompile(`(?m)^ +(-., )?` + flag + ` `).MatchString(help) {
			t.Errorf("raftlab hunt --help lacks %s", flag)
		}
	}
}

func TestTheShortHelpBeginsWithTheProductAndShowsTenCommands(t *testing.T) {
	t.Parallel()
	help := outputOf(t, "--help")
	first, _, _ := strings.Cut(help, "\n")
	commands := regexp.MustCompile(`(?m)^  [a-z-]+  +[A-Z]`).FindAllString(help, -1)
	if !strings.HasPrefix(first, "A Raft key-value store in Go, and a Jepsen-style") || len(commands) != 10 {
		t.Errorf("got %d commands in:\n%s", len(commands), help)
	}
}

func TestTheHelpShowsTheUsesOfRaftdBeforeAnyOtherStore(t *testing.T) {
	t.Parallel()
	order := regexp.MustCompile(`(?s)Examples:\n  docker compose up .* run --project raftlab .*make chaos .* CI.*curl .* init .*hunt \. .*Test a system`)
	for _, help := range []string{outputOf(t, "--help"), helpOf(t)} {
		if !order.MatchString(help) {
			t.Errorf("want the order %s in:\n%s", order, help)
		}
	}
}

func TestWhatTheShortHelpOmitsIsInTheWholeHelpTheCompletionAndTheManPages(t *testing.T) {
	t.Parallel()
	share := t.TempDir()
	outputOf(t, "man", share)

	for _, c := range []struct{ command, page, omitted string }{
		{"", "raftlab.1", "campaign"},
		{"hunt", "raftlab-hunt.1", "--kubernetes"},
		{"run", "raftlab-run.1", "--terms-max"},
	} {
		if help := outputOf(t, strings.Fields(c.command+" --help")...); strings.Contains(help, c.omitted) {
			t.Errorf("raftlab %s --help shows %s", c.command, c.omitted)
		}

		page, err := os.ReadFile(filepath.Join(share, "man", "man1", c.page))
		if err != nil {
			t.Fatal(err)
		}
		for place, text := range map[string]string{
			"whole help": helpOf(t, strings.Fields(c.command)...),
			"completion": outputOf(t, strings.Fields("__complete "+c.command+" "+c.omitted[:5])...),
			"man page":   string(page),
		} {
			if !strings.Contains(text, c.omitted) {
				t.Errorf("the %s of raftlab %s lacks %s", place, c.command, c.omitted)
			}
		}
	}
}

func TestTheHelpBeginsWithExamplesAndListsEachCommandOnce(t *testing.T) {
	text := helpOf(t)
	if !regexp.MustCompile(`(?s)hunt \. .*Test a system:\n  run .*\n  init .*\n  hunt .*Inspect results:.*Tools:\n  campaign .*\n  bugs `).MatchString(text) {
		t.Errorf("want examples, and then the groups, with run, init and hunt first:\n%s", text)
	}
	for _, name := range help.CommandNames(command(io.Discard, io.Discard)) {
		if n := strings.Count(text, "\n  "+name+" "); n != 1 {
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
	for _, name := range append(help.CommandNames(command(io.Discard, io.Discard)), "", "campaign run") {
		for line := range strings.Lines(helpOf(t, strings.Fields(name)...)) {
			if n := utf8.RuneCountInString(line) - 1; n > humanize.LineMax && !strings.HasPrefix(line, "  raftlab ") { // a command stays whole
				t.Errorf("raftlab help %s has a line of %d columns: %s", name, n, line)
			}
		}
	}
}

func TestHelpClientPrintsTheProtocol(t *testing.T) {
	page, err := os.ReadFile("../../../harness/docs/reference/client.md")
	if err != nil {
		t.Fatal(err)
	}
	if got := outputOf(t, "help", "client"); got != console.PlainText(string(page)) {
		t.Errorf("raftlab help client does not print client.md, but\n%.300s", got)
	}
}

// The note "No data was checked" sends the user there.
func TestHelpApplicationsShowsALoadAndInvariants(t *testing.T) {
	help := outputOf(t, "help", "applications")
	for _, field := range []string{"load", "always", "eventually"} {
		if !strings.Contains(help, "\n      "+field+":") {
			t.Errorf("raftlab help applications has no example of the field %s", field)
		}
	}
}

func TestHelpSaysThatATopicIsNotKnown(t *testing.T) {
	for topic, want := range map[string]string{"virtual": `unknown help topic "virtual"; raftlab help lists`, "clint": "did you mean client?"} {
		if got := call(t, "help", topic); got.code != verdict.ExitUsage || got.stdout != "" || !strings.Contains(got.stderr, want) {
			t.Errorf("raftlab help %s: exit code %d, want %d and %q: %s%.100s", topic, got.code, verdict.ExitUsage, want, got.stderr, got.stdout)
		}
	}
}

func TestTheHelpNamesTheManualOnlyIfItIsInstalled(t *testing.T) {
	prefix, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	program, page := filepath.Join(prefix, "bin", "raftlab"), filepath.Join(prefix, "share", "doc", "raftlab", "README.md")
	without := help.ManualOf(program)
	if err := errors.Join(os.MkdirAll(filepath.Dir(page), 0o700), os.WriteFile(page, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	if with := help.ManualOf(program); without != "" || with != page {
		t.Errorf("the manual is %q before its installation and %q after it, want none and %s", without, with, page)
	}
}
