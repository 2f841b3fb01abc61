package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"raftlab/node/sim"
)

// The simulator has a list of rare events (marks). A single seed does not cover all of them, so the result with --marks is
// UNKNOWN.
func TestEventsThatNoSeedCoversMakeTheResultUnknown(t *testing.T) {
	for _, c := range []struct {
		args []string
		code int
		says string
	}{
		{[]string{"sim", "--seed", "1", "--seeds", "1", "--html", "none"}, 0, "PASS"},
		{[]string{"sim", "--seed", "1", "--seeds", "1", "--html", "none", "--marks"}, 2, "UNKNOWN: some rare events never occurred"},
	} {
		ran := call(t, c.args...)
		if ran.code != c.code || !strings.Contains(ran.stdout, "not covered: ") || !strings.Contains(ran.stdout, c.says) {
			t.Errorf("raftlab %s: exit code %d, want %d and %q:\n%s%s", strings.Join(c.args, " "), ran.code, c.code, c.says, ran.stdout, ran.stderr)
		}
	}
}

// Invalid arguments and plans must give exit code 64. A file that cannot be written must give exit code 3.
func TestSimulatorErrorsHaveTheirOwnMessageAndExitCode(t *testing.T) {
	dir := t.TempDir()
	file := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	plan := sim.Draw(3)
	whole := plan.String()
	for _, c := range []struct {
		args []string
		code int
		says string
	}{
		{[]string{"--mutant", "no-such-bug"}, 64, "no-such-bug"},
		{[]string{"--seed", "3", "--marks"}, 64, "--marks needs many seeds"},
		{[]string{"--seed", "3", "--seeds", "2", "--trace"}, 64, "without --seeds and --for"},
		{[]string{"--seed", "3", "--shrink"}, 64, "--shrink needs a failing run, and this run passes"},
		{[]string{"--seed", "3", "--html", filepath.Join(dir, "none", "a.html")}, 3, "--html: "},
		{[]string{"--plan", file("empty", "# nothing\n")}, 64, "the plan is empty"},
		{[]string{"--plan", file("twice", whole+"members 3\n")}, 64, "members is given twice"},
		{[]string{"--plan", file("word", strings.Replace(whole, "members ", "members x", 1))}, 64, `cannot be read: invalid syntax`},
		{[]string{"--plan", file("share", whole+"fault 1s pause leader for -1s n 0\n")}, 64, "must not be negative"},
		{[]string{"--plan", file("loss", regexp.MustCompile(`(?m)^loss .*`).ReplaceAllString(whole, "loss NaN"))}, 64, "loss is NaN, but must be from 0 to 1"},
		{[]string{"--plan", file("value", regexp.MustCompile(`(?m)^value .*`).ReplaceAllString(whole, "value 999999999999"))}, 64, "all three at most"},
		{[]string{"--plan", file("until", regexp.MustCompile(`(?m)^until .*`).ReplaceAllString(whole, "until 100000h"))}, 64, "at most 1h"},
	} {
		args := append([]string{"sim"}, c.args...)
		if !slices.Contains(args, "--html") {
			args = append(args, "--html", "none")
		}
		ran := call(t, args...)
		if ran.code != c.code || !strings.Contains(ran.stdout+ran.stderr, c.says) {
			t.Errorf("raftlab %s: exit code %d, want %d and %q:\n%s%s", strings.Join(args, " "), ran.code, c.code, c.says, ran.stdout, ran.stderr)
		}
	}
}
