package jepsen

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"
)

// part is one of the files in a text.
type part struct {
	file      string // empty if it is the only one
	from, to  int
	firstLine int
}

// place names a line of the whole text.
func (p part) place(line int) string {
	if p.file == "" {
		return fmt.Sprintf("line %d", line)
	}
	return fmt.Sprintf("%s: line %d", p.file, line-p.firstLine+1)
}

// ScanFiles is ScanFile for the files of several clients, which must have the times of one clock. Their lines are counted as in one
// file, and History.File says where each begins.
func ScanFiles(paths ...string) (History, error) {
	text, parts, err := joinFiles(paths)
	if err != nil {
		return History{}, err
	}
	var beginnings []string
	for _, p := range parts {
		beginnings = append(beginnings, fmt.Sprintf("%s from line %d", p.file, p.firstLine))
	}

	h := History{File: strings.Join(beginnings, ", ")}
	h.table, h.Torn, err = readMaps(text, isJSON(text), parts)
	if err == nil {
		err = h.table.finish()
	}
	if err != nil {
		return History{}, fmt.Errorf("%w (the history is %s)", err, h.File)
	}
	return h, nil
}

// share is what one file adds to a history.
type share struct {
	file        string
	processes   map[name]bool
	first, last time.Duration
}

// separateClients gives each file its own processes. It refuses files that seem to have different clocks, or to be different tests.
func (t *table) separateClients(parts []part) error {
	var shares []share
	rows := t.rows
	for i, p := range parts {
		s := share{file: p.file, processes: map[name]bool{}, first: never}
		for ; len(rows) > 0 && (i+1 == len(parts) || int(rows[0].line) < parts[i+1].firstLine); rows = rows[1:] {
			e := &rows[0]
			if e.process == nemesis {
				continue
			}
			if e.time == 0 && !e.atZero {
				return fmt.Errorf("%s: the event has no time, which alone could order it among those of the other files", p.place(int(e.line)))
			}
			s.processes[e.process] = true
			s.first = min(s.first, e.time)
			s.last = max(s.last, e.time)
			e.process = t.name(cmp.Or(t.names[e.process], "0") + " of " + p.file)
		}
		if len(s.processes) == 0 {
			continue
		}

		for _, earlier := range shares {
			if err := earlier.fits(s); err != nil {
				return fmt.Errorf("%s and %s %w; if they are one history on one clock, join them with cat", earlier.file, s.file, err)
			}
		}
		shares = append(shares, s)
	}
	return nil
}

func (s share) fits(other share) error {
	common := maps.Clone(s.processes)
	maps.DeleteFunc(common, func(process name, _ bool) bool { return !other.processes[process] })
	begin := max(s.first, other.first)
	switch {
	case len(common) > 1:
		return errors.New("have the same clients, as two tests would, which need a check each")
	case begin == 0:
		return errors.New("both begin at the time 0, as if each had its own clock")
	case isRecent(instant{whole: begin}) && min(s.last, other.last) < begin/500:
		return errors.New("seem to have times in different units")
	}
	return nil
}
