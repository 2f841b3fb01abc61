package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"time"
)

// namedOperation matches an operation in a reason, such as "get (#12 at n1)".
var namedOperation = regexp.MustCompile(`#(\d+) at`)

func operationsIn(reason string) (ids []int) {
	for _, match := range namedOperation.FindAllStringSubmatch(reason, -1) {
		id, _ := strconv.Atoi(match[1]) // the match has only digits
		ids = append(ids, id)
	}
	return ids
}

// checkPage returns an error if a finding with a wrong answer would mislead its reader: its run has faults after this answer, or its
// report begins with another violation.
func (f finding) checkPage() error {
	named := operationsIn(f.Reason)
	if len(named) == 0 {
		return nil
	}
	var run struct {
		Reason string
		Faults []struct {
			From time.Duration `json:"from_ns"`
		}
	}
	text, err := os.ReadFile(filepath.Join(f.Run, "run.json"))
	if err == nil {
		err = json.Unmarshal(text, &run)
	}
	proven, unread := endOf(f.Run, named)
	if err != nil || unread != nil {
		return errors.Join(err, unread)
	}
	for _, fault := range run.Faults {
		if fault.From > proven {
			return fmt.Errorf("%s: the violation is proven at %v, but a fault begins at %v", f.Run, proven, fault.From)
		}
	}
	onPage := func(id int) bool { return slices.Contains(named, id) }
	if len(f.Also) == 0 && !slices.ContainsFunc(operationsIn(run.Reason), onPage) {
		return fmt.Errorf("%s: the page and the report show different violations", f.Run)
	}
	return nil
}

// endOf returns the time at which the last of these operations has returned.
func endOf(run string, ids []int) (end time.Duration, err error) {
	text, err := os.ReadFile(filepath.Join(run, "history.jsonl"))
	if err != nil {
		return 0, err
	}
	for line := range bytes.Lines(text) {
		var event struct {
			ID     int
			Return time.Duration `json:"return_ns"`
		}
		err = json.Unmarshal(line, &event)
		if err != nil {
			return 0, err
		}
		if slices.Contains(ids, event.ID) {
			end = max(end, event.Return)
		}
	}
	return end, nil
}
