package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"
)

// result is a line of the file of results.
type result struct {
	System string        `json:"system"`
	Lab    lab           `json:"lab"`
	Seed   int           `json:"seed"`
	Limit  time.Duration `json:"limit_ns"`

	Found bool          `json:"found"`
	Named bool          `json:"named"` // the step is that of the row, or the row has none
	Step  string        `json:"step,omitempty"`
	CPU   time.Duration `json:"cpu_ns"`       // until the first sighting, without the first run; for a miss, the limit
	First time.Duration `json:"first_run_ns"` // the CPU time of the run without faults, with what the lab builds and unpacks

	Others     []string `json:"other_findings,omitempty"` // their checks
	Suspicions []string `json:"suspicions,omitempty"`
	Verdict    string   `json:"verdict"`
	Line       string   `json:"last_line"`
}

func (r result) String() string {
	switch {
	case !r.Found:
		return fmt.Sprintf("%s; findings %q; suspicions %q", r.Line, r.Others, r.Suspicions)
	case r.Step == "":
		return fmt.Sprintf("found after %.1f CPU seconds, without a step", r.CPU.Seconds())
	}
	return fmt.Sprintf("found after %.1f CPU seconds: %s", r.CPU.Seconds(), r.Step)
}

// clean needs a PASS, because a hunt that has tried too little has no finding either.
func (r result) clean() bool {
	return r.Verdict == "PASS" && len(r.Others) == 0 && len(r.Suspicions) == 0
}

// results are in the order of their hunts.
type results []result

func readResults(path string) (all results, err error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}

	for line := range bytes.Lines(text) {
		var r result
		err = json.Unmarshal(line, &r)
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", path, len(all)+1, err)
		}
		all = append(all, r)
	}
	return all, nil
}

func (all *results) add(path string, r result) error {
	*all = append(*all, r)
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	return errors.Join(json.NewEncoder(file).Encode(r), file.Close())
}

// latest returns the result that counts.
func (all results) latest(system, labName string, seed int) (result, bool) {
	for _, r := range slices.Backward(all) {
		if r.System == system && r.Lab.Name == labName && r.Seed == seed {
			return r, true
		}
	}
	return result{}, false
}

// has reports whether the same program has done the hunt already. Another limit cannot change a sighting that has all it needs.
func (all results) has(h hunt) bool {
	r, hunted := all.latest(h.system, h.lab.Name, h.seed)
	isFinal := r.Named || r.Found && r.Lab.Name == oldLab
	return hunted && r.Lab.Build == h.lab.Build && (isFinal || r.Limit == h.limit)
}

// judge returns what the new lab has got wrong.
func (all results) judge(chosen []row, seeds int, withMended bool) error {
	var wrong []error
	for _, bug := range chosen {
		for seed := 1; seed <= seeds; seed++ {
			r, _ := all.latest(bug.broken, newLab, seed)
			if !r.Found {
				wrong = append(wrong, fmt.Errorf("%s, seed %d: not found: %s", bug.name, seed, r))
			} else if !r.Named {
				wrong = append(wrong, fmt.Errorf("%s, seed %d: the step must match %s: %s", bug.name, seed, bug.step, r))
			}

			r, _ = all.latest(bug.mended, newLab, seed)
			if withMended && bug.mended != "" && !r.clean() {
				wrong = append(wrong, fmt.Errorf("%s, seed %d: the mended version is not clean: %s", bug.name, seed, r))
			}
		}
	}
	return errors.Join(wrong...)
}
