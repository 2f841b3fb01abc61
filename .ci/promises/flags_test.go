package promises

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

var (
	raftlabCommand = regexp.MustCompile(`(?m)^  ([a-z][a-z-]*) +[A-Z]`)                     // below "Usage:"
	raftlabFlag    = regexp.MustCompile(`(?m)^ +(?:(-\w), )?(--[a-z][a-z-]*)(?: (\w+))?  `) // below "Usage:"
	raftdCommand   = regexp.MustCompile(`(?m)^  raftd ((?:[a-z][a-z|]* ?)+)`)
	raftdFlag      = regexp.MustCompile(`(?m)^  (-[a-z][a-z-]*)(?: (\S+))?$`)
)

func TestEveryFlagAndCommandOfThePreviousReleaseIsStillAccepted(t *testing.T) {
	t.Parallel()
	compared := 0
	for program, commands := range map[string][][]string{"raftd": raftdCommands(t), "raftlab": raftlabCommands(t, nil)} {
		if len(commands) < 6 {
			t.Fatalf("the help of %s names only the commands %q", program, commands)
		}
		for _, command := range commands {
			old, hasHelp := help(previous, program, command)
			if new, known := help(today, program, command); hasHelp && !known || !hasHelp && unknown(program, command) {
				t.Errorf("the previous release has the command %s %s, and today's programs refuse it: keep the command.\n%s", program, strings.Join(command, " "), new)
				continue
			}
			given := slices.Clone(command)
			for flag, kind := range flags(program, old) {
				if isAnnouncedAsGone(t, strings.Join(command, " "), flag) {
					continue
				}
				given = append(given, flag+"="+suitable(t, program, command, flag, kind))
				compared++
			}
			if _, ok := help(today, program, given); ok {
				continue
			}
			for _, flag := range given[len(command):] {
				if out, ok := help(today, program, append(slices.Clone(command), flag)); !ok {
					t.Errorf("the previous release accepts %s %s %s, and today's programs refuse it: keep the flag; if another one replaces it, hide the old one.\n%s",
						program, strings.Join(command, " "), flag, out)
				}
			}
		}
	}
	if compared < 150 {
		t.Errorf("only %d flags were found in the help of the previous release", compared)
	}
}

// isAnnouncedAsGone reports whether a row of the changelog says that a flag of a command, or the name of a scenario, is gone.
func isAnnouncedAsGone(t *testing.T, owner, name string) bool {
	changelog, err := os.ReadFile("../../harness/docs/CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}

	row := `(?m)^\|[^|]*` + regexp.QuoteMeta(owner) + "[^|]*[ `]" + regexp.QuoteMeta(name) + "`[^|]* (is|are) gone"
	return owner != "" && regexp.MustCompile(row).Match(changelog)
}

// suitable returns a value that the previous release accepts for a flag. Kind is the word after the flag in the help, such as int.
func suitable(t *testing.T, program string, command []string, flag, kind string) string {
	if value, ok := map[string]string{"string": "error", "int": "1", "float": "1", "duration": "1s", "": "true"}[kind]; ok {
		return value
	}
	for _, value := range []string{"error", "1", "1s", "1GiB"} { // a text or the level of a log, a number, a duration, a size
		if _, ok := help(previous, program, append(slices.Clone(command), flag+"="+value)); ok {
			return value
		}
	}
	t.Errorf("no value suits the flag %s of %s %s: add one to this test", flag, program, strings.Join(command, " "))
	return ""
}

// unknown reports whether today's program answers a command without --help, such as `raftd version`, like a command that never existed.
func unknown(program string, command []string) bool {
	answer := func(name string) string {
		out, _ := exec.Command(path(today, program), append([]string{name}, command[1:]...)...).CombinedOutput()
		return strings.ReplaceAll(string(out), name, "NAME")
	}
	return answer(command[0]) == answer("never-existed")
}

func TestEveryScenarioFaultWorkloadAndSystemOfThePreviousReleaseIsStillKnown(t *testing.T) {
	t.Parallel()
	all, _, _ := strings.Cut(output(t, "", path(previous, "raftlab"), "list"), "\nBUGS")
	_, others, _ := strings.Cut(all, "\n\n")
	scenarios := output(t, "", path(previous, "raftlab"), "list", "scenarios")
	names := regexp.MustCompile(`(?m)^\S+`).FindAllString(scenarios, -1)
	for _, m := range regexp.MustCompile(`(?m)^        (.*)$`).FindAllStringSubmatch(others, -1) {
		names = append(names, strings.Fields(m[1])...)
	}
	if len(names) < 50 {
		t.Fatalf("raftlab list names only %q", names)
	}
	names = slices.DeleteFunc(names, func(name string) bool { return isAnnouncedAsGone(t, "scenario", name) })
	if out, err := exec.Command(path(today, "raftlab"), append([]string{"list"}, names[1:]...)...).CombinedOutput(); err != nil { // the first is the head of the table
		t.Errorf("the previous release knows this name, and today's raftlab does not: keep it, as another name for what replaces it.\n%s", out)
	}
}

// previousHasHelpAll reports whether the previous raftlab has a short help, and lists all commands and flags only with --help-all.
var previousHasHelpAll = sync.OnceValue(func() bool {
	return exec.Command(path(previous, "raftlab"), "--help-all").Run() == nil
})

// help returns the help that a program prints after the arguments, and whether the program accepted them. That of the previous release
// is complete, because the tests take its commands and flags from it.
func help(release, program string, args []string) (text string, accepted bool) {
	flag := "--help"
	if release == previous && program == "raftlab" && previousHasHelpAll() {
		flag = "--help-all"
	}

	out, err := exec.Command(path(release, program), append(slices.Clone(args), flag)...).CombinedOutput()
	if program == "raftd" {
		return string(out), err == nil
	}
	// raftlab prints the help of the parent if a command does not exist.
	words := []string{program}
	for _, arg := range args {
		if !strings.HasPrefix(arg, "-") {
			words = append(words, arg)
		}
	}
	usage := regexp.MustCompile(`Usage:\n  (\S*/)?` + strings.Join(words, " ") + `( |\n)`)
	return string(out), err == nil && usage.Match(out)
}

// flags returns the flags in the help of a command, each with the word that describes its value.
func flags(program, help string) map[string]string {
	all := map[string]string{}
	if program == "raftd" {
		for _, m := range raftdFlag.FindAllStringSubmatch(help, -1) {
			all["-"+m[1]] = m[2] // raftd accepts one dash and two
		}
	}
	if _, below, found := strings.Cut(help, "\nUsage:\n"); found && program == "raftlab" {
		for _, m := range raftlabFlag.FindAllStringSubmatch(below, -1) {
			all[m[1]], all[m[2]] = m[3], m[3]
		}
	}
	for _, name := range []string{"", "-h", "--help", "--help-all", "-v", "--version"} {
		delete(all, name)
	}
	return all
}

func raftlabCommands(t *testing.T, parent []string) [][]string {
	all := [][]string{parent}
	text, _ := help(previous, "raftlab", parent)
	_, below, found := strings.Cut(text, "\nUsage:\n")
	if !found {
		return all
	}
	for _, m := range raftlabCommand.FindAllStringSubmatch(below, -1) {
		if m[1] != "help" && m[1] != "raftlab" { // the second is the line of the usage
			all = append(all, raftlabCommands(t, append(slices.Clone(parent), m[1]))...)
		}
	}
	return all
}

// raftdCommands returns the commands in the examples at the top of the help, such as `raftd wal dump|verify DIR`.
func raftdCommands(t *testing.T) [][]string {
	all := [][]string{nil}
	text, _ := help(previous, "raftd", nil)
	for _, m := range raftdCommand.FindAllStringSubmatch(text, -1) {
		words := strings.Fields(m[1])
		last := words[len(words)-1]
		for choice := range strings.SplitSeq(last, "|") {
			all = append(all, append(slices.Clone(words[:len(words)-1]), choice))
		}
	}
	return all
}
