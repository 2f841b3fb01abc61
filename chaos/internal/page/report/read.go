package report

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/traffic"
	"raftlab/harness"
	"raftlab/internal/host/ownname"
	"raftlab/internal/host/scratch"
	"raftlab/linearizability"
)

// ErrNoRun is returned for a directory that contains no run.
var ErrNoRun = errors.New("no run")

// Read reads a run directory. Run.Missing lists the files that are missing or damaged. Read returns an error only if the
// directory contains neither run.json nor history.jsonl.
func Read(dir string) (Run, error) { return ReadOpened(openLinked(dir)) }

// openLinked opens the target of a link such as runs/latest, which gives the run its name.
func openLinked(dir string) *record.Run {
	if real, err := filepath.EvalSymlinks(dir); err == nil {
		dir = real
	}
	return record.Open(dir)
}

// ReadOpened is Read for a run whose files the judge has loaded.
func ReadOpened(opened *record.Run) (Run, error) {
	dir := opened.Dir
	r := Run{Name: filepath.Base(dir)}
	if abs, err := filepath.Abs(dir); err == nil {
		r.Name = filepath.Base(abs)
	}

	info, err := os.Stat(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return Run{}, fmt.Errorf("%w in %s: it does not exist; pass a run directory, such as runs/latest", ErrNoRun, dir)
	}
	if err == nil && !info.IsDir() {
		return Run{}, fmt.Errorf("%w in %s: it is not a directory; pass a run directory, such as runs/latest", ErrNoRun, dir)
	}

	judged, unread := verdict.ReadResult(dir)
	history, err := opened.History()
	var damaged record.FileError
	errors.As(unread, &damaged)
	if damaged.Name == "run.json" && errors.Is(unread, fs.ErrNotExist) && errors.Is(err, fs.ErrNotExist) {
		return Run{}, fmt.Errorf("%w in %s: it has neither run.json nor history.jsonl; pass a run directory, such as runs/latest", ErrNoRun, dir)
	}

	r.Result = judged
	r.History = history
	if err != nil && !(errors.Is(err, fs.ErrNotExist) && r.Verdict == verdict.Environment) {
		r.missing("history.jsonl", err)
	}
	if history.Torn != "" {
		r.Missing = append(r.Missing, "history.jsonl: "+history.Torn)
	}
	if unread != nil {
		r.missing(damaged.Name, damaged.Err)
	}

	if damaged.Name == "run.json" {
		r.unfinished(dir, damaged.Err)
	} else {
		r.Changed = opened.HistoryChanged(r.Digest)
		r.doubtPass()
	}
	if r.Served == (record.Served{}) { // the run ended before the checks
		r.Served = WholeRun(history.Operations)
	}
	if len(history.Operations) > 0 { // the figure must agree with the chart
		r.Served.LongestGap, r.Served.GapFrom = r.outages().Longest()
	}

	if r.Samples, err = opened.Samples(); err != nil {
		r.missing("node samples", err)
	}
	if r.traffic, err = traffic.Read(dir); err != nil {
		r.missing(traffic.FileName, err)
	}
	r.Files = list(dir)
	r.logs = readLogs(dir)
	r.readTimedLogs(opened)
	if r.Verdict == verdict.Fail {
		r.record, _ = record.ReadMeasurements(dir) // without it, a story only lacks the answers, the exits and the voters
	}
	return r, nil
}

func (r *Run) missing(file string, err error) {
	if text := file + ": " + reason(err); !slices.Contains(r.Missing, text) {
		r.Missing = append(r.Missing, text)
	}
}

// doubtPass changes the verdict PASS to UNKNOWN if check.json or the history is missing or damaged, or the history has changed since the
// checks.
func (r *Run) doubtPass() {
	if r.Changed != "" && !slices.Contains(r.Missing, r.Changed) {
		r.Missing = append(r.Missing, r.Changed)
	}
	if r.Verdict == verdict.Pass && len(r.Missing) > 0 {
		r.Verdict, r.ExitCode = verdict.Unknown, 2
		r.Reason = "run.json says PASS, but the evidence is missing or has changed: " + strings.Join(r.Missing, "; ")
	}
}

// unfinished computes the summary from the other files of the run, because run.json cannot be read.
func (r *Run) unfinished(dir string, unread error) {
	begun(&r.Summary, dir, r.History.Header)
	if !errors.Is(unread, fs.ErrNotExist) {
		r.Damaged = reason(unread)
		r.Reason = "run.json cannot be read: " + r.Damaged
	}
	faults, err := readJournal(dir, r.lastTime())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		r.missing("faults.jsonl", err)
	}
	r.Faults = faults
	r.Took = r.lastTime()
}

// begun sets the fields that are known before the end of a run. It reports whether a lab still executes the run.
func begun(s *record.Summary, dir string, h linearizability.Header) (running bool) {
	lock, err := scratch.Hold(dir)
	if err == nil {
		lock.Release()
	}

	s.Verdict, s.ExitCode, s.Reason = verdict.Unknown, 2, "the lab was killed during the run; `"+ownname.Command()+" check` can still check the history"
	if running = errors.Is(err, scratch.ErrInUse); running {
		s.Reason = "the run is not finished"
	}

	s.Seed = uint64(h.Seed)
	s.Started = h.Started
	s.Scenario = h.Meta["scenario"]
	s.System = humanize.System(h.Meta["system"])
	s.Backend = record.BackendIn(h)
	return running
}

// headerBytesMax is larger than the header of a history.
const headerBytesMax = 64 << 10

// Begun returns the summary of a run that has no run.json, and whether a lab still executes the run. Begun reads only the beginning of
// the history.
func Begun(dir string) (s record.Summary, running bool, err error) {
	file, err := harness.OpenFile(dir, harness.HistoryFile)
	if err != nil {
		return s, false, err
	}
	defer file.Close()
	// Ignore the error: a summary without seed and scenario is still useful.
	history, _ := linearizability.Read(io.LimitReader(file, headerBytesMax))
	running = begun(&s, dir, history.Header)
	return s, running, nil
}

// readJournal reads the faults from faults.jsonl. A fault that the run did not heal gets the end time `end`. If `raftlab clean` has
// closed such a fault later, its entry with the step Healed has the time of the intent.
func readJournal(dir string, end time.Duration) ([]fault.Record, error) {
	entries, err := fault.ReadJournal(filepath.Join(dir, "faults.jsonl"))
	var faults []fault.Record
	for _, e := range entries {
		i := slices.IndexFunc(faults, func(f fault.Record) bool { return f.Number == e.Number })
		if i < 0 {
			i = len(faults)
			faults = append(faults, e.Record)
			faults[i].From = e.At
			faults[i].InForce = e.At
			faults[i].To = max(end, e.At)
			faults[i].Quorum = true
			faults[i].Evidence = fault.Evidence{Outcome: fault.Indeterminate,
				Says: "the fault is still active, or the lab was killed before it healed the fault"}
		}

		f := &faults[i]
		switch {
		case e.Step == fault.Applied:
			f.InForce = e.At
		case e.Step == fault.Healed && e.At > f.From:
			f.To, f.Evidence.Says = e.At, "the lab has not verified the fault"
		case e.Step == fault.Observed && e.Evidence.Outcome != "":
			f.Evidence = e.Evidence
		}
	}

	slices.SortFunc(faults, func(a, b fault.Record) int { return a.Number - b.Number })
	return faults, err
}

func reason(err error) string {
	if path, ok := errors.AsType[*fs.PathError](err); ok {
		return path.Err.Error()
	}
	return strings.ReplaceAll(err.Error(), "\n", "; ")
}

const filesMax = 200

// list returns the files in the run directory, except the reports and the data of the nodes.
func list(dir string) []File {
	var files []File
	filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		name, relErr := filepath.Rel(dir, path)
		if err != nil || relErr != nil {
			return nil
		}
		name = filepath.ToSlash(name)
		switch {
		case d.IsDir() && name == "data":
			return fs.SkipDir
		case d.IsDir() || isPage(name) || name == suiteName || strings.HasSuffix(name, ".new") || len(files) == filesMax:
			return nil
		}
		if info, err := d.Info(); err == nil {
			files = append(files, File{name, info.Size()})
		}
		return nil
	})
	return files
}
