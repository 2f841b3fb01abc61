package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
)

// results is the content of results.json. All its hunts have one commit and one CPU time.
type results struct {
	Commit string `json:"commit"`
	CPU    string `json:"cpu"`
	Hunts  []hunt `json:"hunts"`
}

type hunt struct {
	System string         `json:"system"`
	Seed   int            `json:"seed"`
	Hits   map[string]int `json:"hits"`                     // CPU seconds until the first finding of each bug
	Others []string       `json:"other_findings,omitempty"` // their symptoms
}

func readResults() (r results, err error) {
	text, err := os.ReadFile("results.json")
	if errors.Is(err, fs.ErrNotExist) {
		return r, nil
	} else if err != nil {
		return r, err
	}
	err = json.Unmarshal(text, &r)
	return r, err
}

func (r results) of(system string, seed int) *hunt {
	i := slices.IndexFunc(r.Hunts, func(h hunt) bool { return h.System == system && h.Seed == seed })
	if i < 0 {
		return nil
	}
	return &r.Hunts[i]
}

func (r results) found(b bug) bool {
	return slices.ContainsFunc(r.Hunts, func(h hunt) bool { return h.found(b) })
}

func (h hunt) found(b bug) bool {
	_, hit := h.Hits[b.name]
	return hit
}

func (r results) table(all []bug) string {
	var found, missed, unhunted []string
	for _, b := range all {
		hunted := slices.ContainsFunc(r.Hunts, func(h hunt) bool { return h.System == b.system })
		switch {
		case r.found(b):
			found = append(found, r.row(b))
		case hunted:
			missed = append(missed, r.row(b))
		default:
			unhunted = append(unhunted, r.row(b))
		}
	}

	text := fmt.Sprintf("With %s of CPU time each, hunts found **%d of the %d bugs** whose releases were hunted.\n\n",
		r.CPU, len(found), len(found)+len(missed))
	text += "| bug | release | seed 1 | seed 2 | seed 3 |\n|---|---|---|---|---|\n"
	return text + strings.Join(slices.Concat(found, missed, unhunted), "")
}

func (r results) row(b bug) string {
	var cells []string
	for _, seed := range fixedSeeds {
		cells = append(cells, r.of(b.system, seed).cell(b))
	}
	return fmt.Sprintf("| [%s](%s) | %s | %s |\n", b.name, b.link, b.system, strings.Join(cells, " | "))
}

func (h *hunt) cell(b bug) string {
	if h == nil {
		return "not hunted"
	}
	seconds, hit := h.Hits[b.name]
	if !hit {
		return "missed"
	}
	return fmt.Sprintf("**%d s**", seconds)
}

func (r results) write() error {
	text, err := json.MarshalIndent(r, "", "\t")
	if err != nil {
		return err
	}
	return os.WriteFile("results.json", append(text, '\n'), 0o644)
}
