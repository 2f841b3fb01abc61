//go:build linux

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/record"
)

// This file learns of each harm behind the back of the lab. The node writes to one named pipe, and waits at another. Meanwhile, the
// benchmark opens the journal of the run, because a hunt removes the files of a run that passes.

// margin is how far a harm must be from each fault of its node: three failovers of the store.
const margin = time.Second

// stallMax is longer than each bound of the lab for this store.
const stallMax = 30 * time.Second

// firing is one occurrence of the harm.
type firing struct {
	run       string // its directory
	node      string
	at        time.Time // by the clock of the node
	statement int       // zero for a function
	journal   *os.File
}

// listen collects the firings of the hunt in `out`. The result ends this, and returns them.
func listen(secret, out string) (end func() ([]firing, error), err error) {
	var pipes []*os.File
	for _, name := range []string{"fired", "noted"} {
		path := filepath.Join(secret, name)
		err := syscall.Mkfifo(path, 0o600)
		if err != nil {
			return nil, err
		}
		pipe, err := os.OpenFile(path, os.O_RDWR, 0) // so that it neither waits for a node, nor ends with one (fifo(7))
		if err != nil {
			return nil, err
		}
		pipes = append(pipes, pipe)
	}
	fired, noted := pipes[0], pipes[1]

	var all []firing
	done := make(chan error)
	go func() {
		var failures error
		for {
			var node string
			var at int64
			var statement int
			_, err := fmt.Fscanln(fired, &node, &at, &statement)
			if err != nil || node == "end" {
				done <- errors.Join(failures, err)
				return
			}

			f, unopened := latestRun(out)
			f.node = node
			f.at = time.Unix(0, at)
			f.statement = statement
			all = append(all, f)

			_, err = noted.WriteString("\n")
			failures = errors.Join(failures, unopened, err)
		}
	}()

	return func() ([]firing, error) {
		_, err := fired.WriteString("end 0 0\n")
		if err == nil {
			err = <-done
		}
		return all, errors.Join(err, fired.Close(), noted.Close())
	}, nil
}

// latestRun opens the journal of the only run that executes. A run that still starts its nodes may have none.
func latestRun(out string) (f firing, err error) {
	runs, err := filepath.Glob(filepath.Join(out, "2*", "runs", "*"))
	if len(runs) == 0 {
		return f, errors.Join(err, fmt.Errorf("a node runs, but %s has no run", out))
	}

	f.run = runs[len(runs)-1]
	journals, err := fault.Journals(f.run)
	if len(journals) > 0 {
		f.journal, err = os.Open(journals[0])
	}
	return f, err
}

// harmedRun is the run of a firing.
type harmedRun struct {
	node   string
	at     time.Duration // of the firing; it is zero if the run has no faults
	faults []fault.Record
}

// readRun closes the journal.
func (f firing) readRun() (harmedRun, error) {
	run := harmedRun{node: f.node}
	if f.journal == nil {
		return run, nil
	}
	defer f.journal.Close()

	latest := map[int]fault.Record{}
	for lines := json.NewDecoder(f.journal); ; {
		var e fault.JournalEntry
		err := lines.Decode(&e)
		if err == io.EOF || err == io.ErrUnexpectedEOF {
			break
		}
		if err != nil {
			return run, err
		}

		run.at = f.at.Sub(e.Wall.Add(-e.At))
		latest[e.Number] = e.Record
	}

	run.faults = record.TimelineOf(slices.Collect(maps.Values(latest))...).Injections
	return run, nil
}

// isApart reports whether no fault of the node was near.
func (r harmedRun) isApart() bool {
	return !slices.ContainsFunc(r.faults, func(f fault.Record) bool {
		end := max(f.To, f.HealedAt)
		overlaps := f.From-margin <= r.at && (end == 0 || r.at <= end+margin)
		hidesTime := f.Fault.Kind == fault.ClockSkew
		return slices.Contains(f.Nodes, r.node) && (overlaps || hidesTime)
	})
}

// hasLasted reports whether the lab could see a harm. A panic and a loop show at once. Any other harm must precede the last looks at the
// cluster, and a harm of one process must not be ended by a kill that the schedule has planned.
func (r harmedRun) hasLasted(harm string) bool {
	precedesEnd := r.at == 0 || slices.ContainsFunc(r.faults, func(f fault.Record) bool {
		return r.at < max(f.To, f.HealedAt) || f.To == 0
	})
	isKilledWithin := func(limit time.Duration) bool {
		return slices.ContainsFunc(r.faults, func(f fault.Record) bool {
			kills := f.Fault.Kind.Type().Impact.StopsProcess() && !f.RemovesNodes() && slices.Contains(f.Nodes, r.node)
			return kills && r.at <= max(f.From, f.InForce) && f.From < r.at+limit
		})
	}

	switch harm {
	case "nil", "loop":
		return true
	case "exit":
		return precedesEnd && !isKilledWithin(margin)
	case "deadlock", "pause":
		return precedesEnd && !isKilledWithin(stallMax)
	}
	return precedesEnd
}
