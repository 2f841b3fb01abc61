package record

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"syscall"

	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
	"raftlab/harness/workload"
	"raftlab/internal/sets"
	judging "raftlab/linearizability/judge"
)

// This file writes and reads record.json and run.json.

const recordFile = "record.json"

// savedRecordFile is record.json.
type savedRecordFile struct {
	Versioned
	Record
}

// Write writes record.json, and the Raft logs of the nodes.
func (r Record) Write(dir *harness.RunDir) error {
	err := dir.WriteJSON(recordFile, savedRecordFile{Current(), r})
	for _, log := range r.RaftLogs {
		err = errors.Join(err, writeRaftLog(dir, log))
	}
	return err
}

// ErrNoRecord means that a run directory contains no record.json: an older version of raftlab wrote it, or the lab was killed.
var ErrNoRecord = errors.New("the run directory has no " + recordFile)

// ReadMeasurements reads only record.json, which is enough for a story.
func ReadMeasurements(dir string) (Record, error) {
	var saved savedRecordFile
	err := ReadJSON(dir, recordFile, &saved)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return Record{}, ErrNoRecord
	}

	err = cmp.Or(saved.Check(), err)
	if err != nil {
		return Record{}, FileError{recordFile, err}
	}

	if saved.IsOld() {
		saved.upgrade(readFormer(dir, recordFile))
	}
	saved.upgradeStopped(dir)
	return saved.Record, nil
}

// Read reads the record of a run from its directory. If the workload is not one of workload.All, set Record.Workload before you
// judge it.
func Read(dir string) (Record, error) {
	r, err := ReadMeasurements(dir)
	if err != nil {
		return r, err
	}

	r.Workload, err = workload.Find(r.WorkloadName)
	if err == nil && r.Level != "" {
		r.Workload, err = r.Workload.Promising(r.Level)
		if err != nil {
			return r, FileError{recordFile, err}
		}
	}
	if r.Model != "" {
		r.Workload, err = r.Workload.JudgedBy(judging.Options{Model: r.Model})
		if err != nil {
			return r, FileError{recordFile, err}
		}
	}

	r.RaftLogs, err = readRaftLogs(dir)
	if err != nil {
		r.RaftLogs = nil
		r.NoRaftLogs = humanize.Error(err)
	}
	r.ReadFiles(Open(dir))
	return r, nil
}

// ReadFiles reads the history, and what the nodes have written to their logs and assertions.
func (r *Record) ReadFiles(run *Run) {
	var err error
	r.History, err = run.History()
	if err != nil {
		r.Changed = humanize.Error(err)
	} else {
		r.Changed = run.HistoryChanged(r.Digest)
	}

	r.NodeLogs = sets.Map(r.Logged, run.nodeLog)
	r.Samples, _ = run.Samples() // the report names a damaged file
	r.Asserted = readAssertions(filepath.Clean(run.Dir))
}

func (r *Run) nodeLog(node string) NodeLog {
	file := r.Log(node)
	log := NodeLog{Node: node, Text: file.Text, Times: file.Times, Error: humanize.Error(file.Err)}
	if file.Size > len(file.Text) && file.Err == nil {
		log.Error = fmt.Sprintf("%s logged more than %d MiB, which is all that the lab scans; lower its log level or shorten the run",
			node, r.LogMax>>20)
	}
	return log
}

// SummaryFile is the name of the file with the Summary.
const SummaryFile = "run.json"

// SavedSummary is run.json.
type SavedSummary struct {
	Versioned
	Summary
}

// Write writes run.json.
func (s Summary) Write(dir *harness.RunDir) error {
	return dir.WriteJSON(SummaryFile, SavedSummary{Current(), s})
}

// ReadSummary reads run.json.
func ReadSummary(dir string) (Summary, error) {
	saved, err := ReadSavedSummary(dir)
	return saved.Summary, err
}

// ReadSavedSummary reads run.json with its format version.
func ReadSavedSummary(dir string) (saved SavedSummary, err error) {
	err = ReadJSON(dir, SummaryFile, &saved)
	if newer := saved.Check(); newer != nil {
		return SavedSummary{}, newer
	}

	if saved.IsOld() {
		saved.upgrade(readFormer(dir, SummaryFile))
	}
	return saved, err
}

// FileError says that a file of a run cannot be read.
type FileError struct {
	Name string // such as run.json
	Err  error
}

func (e FileError) Error() string { return e.Name + ": " + e.Err.Error() }

func (e FileError) Unwrap() error { return e.Err }

// ReadJSON reads a file of a run directory.
func ReadJSON(dir, name string, into any) error {
	data, err := harness.ReadFile(dir, name)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, into)
}
