package mutants

import (
	"fmt"
	"slices"
	"strings"

	"raftlab/chaos/internal/humanize"
)

// Finding is the result of one layer for one mutant.
type Finding struct {
	Layer   string
	Found   bool
	Check   string // the test that failed, or the violated property
	Tries   int    // number of attempts, each with different seeds
	Hits    int    // number of attempts that found the mutant; at most one with real clusters, which need no further attempt
	Unknown int    // runs of a real cluster that ended UNKNOWN
	States  int
	Seconds float64 // CPU time of the layer, without the time for compiling; for several attempts, see Suite.repeat
	Command string  // the command that finds the mutant again
	Trouble string  // why the layer could not run
}

func Found(findings []Finding) bool {
	return slices.ContainsFunc(findings, func(f Finding) bool { return f.Found })
}

func (f Finding) String() string {
	switch {
	case f.Trouble != "":
		return "could not run"
	case !f.Found && f.real():
		text := fmt.Sprintf("not found in %d runs of %.0f s", f.Tries, f.Seconds/float64(f.Tries))
		if f.Unknown > 0 {
			text += fmt.Sprintf(", %d UNKNOWN", f.Unknown)
		}
		return text
	case !f.Found && f.Tries > 1:
		return fmt.Sprintf("not found in %d tries of %.0f s", f.Tries, f.Seconds/float64(f.Tries))
	case !f.Found && f.States > 0:
		return fmt.Sprintf("not found in %d states", f.States)
	case !f.Found:
		return "not found"
	}
	check := humanize.Shorten(strings.ReplaceAll(f.Check, "|", "/"), 89)
	tries := "tries"
	if f.real() {
		check, tries = "failed check "+check, "runs"
	}
	text := fmt.Sprintf("found after %.1f s", f.Seconds)
	if f.States > 0 {
		text += fmt.Sprintf(" and %d %s", f.States, map[bool]string{true: "seeds", false: "states"}[f.Layer == "simulator"])
	}
	if f.Tries > 1 || f.real() {
		text += fmt.Sprintf(", in %d of %d %s", f.Hits, f.Tries, tries)
	}
	return text + ": " + check
}

func (f Finding) real() bool { return f.Layer == "processes" || f.Layer == "containers" }
