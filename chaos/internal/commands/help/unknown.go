package help

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/launch"
	"raftlab/internal/sets"
	"raftlab/internal/text/suggest"
)

// This file suggests a command or a flag in place of an unknown one.

// otherCommandNames and otherFlagNames have the names that other tools use, above all Jepsen (jepsen/cli.clj) and Maelstrom
// (maelstrom/core.clj).
var (
	otherCommandNames = map[string]string{
		"run": "test chaos", "hunt": "test test-all fuzz", "check": "analyze verify", "fault": "nemesis partition kill pause heal status",
	}
	otherFlagNames = map[string]string{
		"faults":          "nemesis nemeses",
		"schedule":        "nemesis-interval",
		"for":             "time-limit duration time t",
		"timeout":         "time-limit",
		"clients":         "concurrency threads",
		"parallel":        "jobs workers j",
		"count":           "test-count runs repeat iterations",
		"seeds":           "test-count runs count iterations",
		"nodes":           "node-count nodes-file replicas n",
		"keys":            "key-count",
		"workload":        "test w",
		"model":           "consistency-models consistency checker",
		"level":           "consistency-models isolation",
		"binary":          "bin",
		"system":          "db",
		"converge-within": "recovery-time",
		"out":             "output directory dir o",
		"mutant":          "bug",
	}
)

// flagNamed lets --duration stand for --for.
func flagNamed(_ *pflag.FlagSet, name string) pflag.NormalizedName {
	if name == "duration" {
		return "for"
	}
	return pflag.NormalizedName(name)
}

// nearest returns the known names that a word may mean: by their other names, by their spelling, or as a part of the word.
func nearest(word string, known []string, otherNames map[string]string) []string {
	word = strings.ReplaceAll(word, "_", "-")
	meant := sets.Filter(known, func(name string) bool { return slices.Contains(strings.Fields(otherNames[name]), word) })
	if len(meant) == 0 {
		meant = suggest.Words(word, known)
	}
	if len(meant) > 0 {
		return meant
	}

	return sets.Filter(known, func(name string) bool {
		others := strings.Fields(otherNames[name])
		isMisspelt := len(word) > 4 && len(suggest.Words(word, others)) > 0 // a shorter word resembles too many
		return isMisspelt || len(sets.Intersect(strings.Split(word, "-"), append(others, name))) > 0
	})
}

func unknownCommand(root *cobra.Command, word string) error {
	meant := nearest(word, CommandNames(root), otherCommandNames)
	if len(meant) == 0 {
		return exit.Usage("unknown command %q; use %s", word, strings.Join(CommandNames(root), ", "))
	}
	return exit.Usage("unknown command %q; did you mean %s?", word, strings.Join(meant, " or "))
}

// flagError explains an error of pflag.
func flagError(c *cobra.Command, err error) error {
	unknown, isUnknown := errors.AsType[*pflag.NotExistError](err)
	if !isUnknown {
		return launch.FlagError(typedPath(c), err)
	}

	letters := unknown.GetSpecifiedShortnames()
	if letters != "" {
		return unknownFlag(c, "-"+letters)
	}
	return unknownFlag(c, "--"+unknown.GetSpecifiedName())
}

func unknownFlag(c *cobra.Command, typed string) error {
	var known []string
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			known = append(known, f.Name)
		}
	})

	typed, _, _ = strings.Cut(typed, "=")
	word := strings.TrimLeft(typed, "-")
	meant := nearest(word, known, otherFlagNames)
	switch {
	case strings.HasPrefix(word, "junit") && (c.Name() == "run" || c.Name() == "hunt"):
		return exit.Usage("unknown flag: %s; %s always writes junit.xml with its other results, under --out", typed, c.CommandPath())
	case len(meant) > 0:
		return exit.Usage("unknown flag: %s; did you mean --%s?", typed, strings.Join(meant, " or --"))
	case len(word) > 2 && strings.Contains(c.Use, strings.ToUpper(word)):
		return exit.Usage("unknown flag: %s; pass its value as an argument: %s", typed, c.UseLine())
	}
	return exit.Usage("unknown flag: %s; %s --help-all lists the flags", typed, typedPath(c))
}

// RefuseSingleDash returns an error for a long flag with one dash, as Go's package flag takes it. For pflag, -faults is -f aults.
func RefuseSingleDash(root *cobra.Command, args []string) error {
	c, rest, err := root.Find(args)
	if err != nil {
		return nil // cobra reports it
	}

	for i := 0; i < len(rest) && rest[i] != "--"; i++ {
		name, _, hasValue := strings.Cut(strings.TrimLeft(rest[i], "-"), "=")
		f := c.Flags().Lookup(name)
		switch {
		case f == nil || !strings.HasPrefix(rest[i], "-"):
		case !strings.HasPrefix(rest[i], "--"):
			return unknownFlag(c, rest[i])
		case !hasValue && f.NoOptDefVal == "":
			i++ // its value may begin with a dash
		}
	}
	return nil
}
