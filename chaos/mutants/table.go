package mutants

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"raftlab/chaos/internal/humanize"
	"raftlab/internal/host/ownname"
)

func Found(findings []Finding) bool {
	return slices.ContainsFunc(findings, func(f Finding) bool { return f.Found })
}

func findingsFile(root string) string {
	return filepath.Join(root, "chaos", "mutants", "findings.json")
}

func readFindings(root string) (map[string][]Finding, error) {
	kept := map[string][]Finding{}
	raw, err := os.ReadFile(findingsFile(root))
	if err == nil {
		err = json.Unmarshal(raw, &kept)
	}
	if err != nil {
		return kept, fmt.Errorf("the results of the planted bugs in %s: %w", findingsFile(root), err)
	}
	return kept, nil
}

// Results returns the Table of the findings that Keep has saved.
func Results(root string, of []Mutant) (string, error) {
	kept, err := readFindings(root)
	if err != nil {
		return "", err
	}
	return Table(of, kept), nil
}

// Cheapest returns the layers that are enough to check each mutant, according to the findings that Keep has saved. For a bug, this is the
// first of Layers that has found it. For a Trap, these are all layers that have checked it.
func Cheapest(root string, of []Mutant) (map[string][]string, error) {
	kept, err := readFindings(root)
	if err != nil {
		return nil, err
	}
	cheapest := map[string][]string{}
	var unknown []string
	for _, m := range of {
		names := slices.DeleteFunc(Layers(), func(name string) bool {
			return !slices.ContainsFunc(kept[m.ID], func(f Finding) bool { return f.Layer == name && (f.Found || m.Kind == Trap) })
		})
		if len(names) == 0 {
			unknown = append(unknown, m.ID)
		} else if m.Kind != Trap {
			names = names[:1]
		}
		cheapest[m.ID] = names
	}
	if len(unknown) > 0 {
		return nil, fmt.Errorf("findings.json names no layer that is enough for some planted bugs; run: %s bugs --write %s",
			ownname.Command(), strings.Join(unknown, " "))
	}
	return cheapest, nil
}

// Keep saves findings in findings.json. A new finding replaces the older finding of the same layer for the same mutant.
func Keep(root string, findings map[string][]Finding) error {
	kept, err := readFindings(root)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for id, new := range findings {
		old := slices.DeleteFunc(kept[id], func(f Finding) bool {
			return slices.ContainsFunc(new, func(n Finding) bool { return n.Layer == f.Layer })
		})
		kept[id] = append(old, new...)
	}
	all, err := All()
	if err != nil {
		return err
	}
	maps.DeleteFunc(kept, func(id string, _ []Finding) bool { // deletes the findings of mutants that no longer exist
		return !slices.ContainsFunc(all, func(m Mutant) bool { return m.ID == id })
	})
	raw, err := json.MarshalIndent(kept, "", "\t")
	if err != nil {
		return err
	}
	return os.WriteFile(findingsFile(root), append(raw, '\n'), 0o644)
}

// Table returns the results as a Markdown table with a row for each mutant. If no layer found a mutant, its name is bold.
func Table(all []Mutant, kept map[string][]Finding) string {
	var b strings.Builder
	b.WriteString("| planted bug | broken property | found by | not found by |\n|---|---|---|---|\n")
	for _, m := range all {
		var found, missed []string
		for _, l := range layers {
			for _, f := range kept[m.ID] {
				switch {
				case f.Layer != l.name || f.Trouble != "":
				case f.Found:
					found = append(found, fmt.Sprintf("%s in %.1f s", f.Layer, f.Seconds))
				default:
					missed = append(missed, f.Layer)
				}
			}
		}
		name := "`" + m.ID + "`"
		if len(found) == 0 && m.Kind != Trap {
			name = "**" + name + "**"
		}
		fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", name, m.Breaks, strings.Join(found, ", "), strings.Join(missed, ", "))
	}
	return b.String()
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
		check, tries = "FAIL of the check "+check, "runs"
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
