package record

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"sync"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record/records"
	"raftlab/harness"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability"
)

// Run is an opened run directory. All callers get the same values, so none may change them. To see a file that has grown, open the run again.
type Run struct {
	Dir    string
	LogMax int // how much of each log is read, in bytes

	history func() historyFile
	samples func() (map[string][]monitoring.Sample, error)
	logs    sync.Map // by node: func() Log
}

// Log is what a node or a service has written.
type Log struct {
	Text  string // up to Run.LogMax bytes
	Size  int    // of the whole file
	Times string // see records.LogTimes
	Err   error
}

// historyFile is what one look at history.jsonl gives.
type historyFile struct {
	parsed   linearizability.History
	unparsed error
	digest   string
	unread   error
}

// Open reads nothing yet. Each method reports its own missing or damaged file, because a run is useful without some of them.
func Open(dir string) *Run {
	return &Run{
		Dir:     dir,
		LogMax:  containers.LogMax,
		history: sync.OnceValue(func() historyFile { return readHistory(dir) }),
		samples: sync.OnceValues(func() (map[string][]monitoring.Sample, error) { return monitoring.ReadSamples(dir) }),
	}
}

// History returns the operations of the clients.
func (r *Run) History() (linearizability.History, error) {
	file := r.history()
	return file.parsed, file.unparsed
}

// Samples returns the statuses of each node, in the order of their times.
func (r *Run) Samples() (map[string][]monitoring.Sample, error) { return r.samples() }

// Log returns the log of a node or a service.
func (r *Run) Log(node string) Log {
	read, _ := r.logs.LoadOrStore(node, sync.OnceValue(func() Log {
		text, size, err := records.ReadLog(r.Dir, node, r.LogMax)
		return Log{Text: string(text), Size: size, Times: records.LogTimes(r.Dir, node), Err: err}
	}))
	return read.(func() Log)()
}

// HistoryChanged says why the history does not have this Digest. The result is empty if it has, or if the digest is empty.
func (r *Run) HistoryChanged(digest string) string {
	if digest == "" {
		return ""
	}

	file := r.history()
	var path *fs.PathError
	switch {
	case errors.As(file.unread, &path):
		return harness.HistoryFile + ": " + path.Err.Error()
	case file.unread != nil:
		return harness.HistoryFile + ": " + humanize.Error(file.unread)
	case file.digest != digest:
		return harness.HistoryFile + ": it was changed after the run; its SHA-256 differs from the one in run.json"
	}
	return ""
}

func readHistory(dir string) (h historyFile) {
	file, err := harness.OpenFile(dir, harness.HistoryFile)
	if err != nil {
		return historyFile{unparsed: fmt.Errorf("harness: open history: %w", err), unread: err}
	}
	defer file.Close()

	h.digest, h.unread = digestOf(io.NewSectionReader(file, 0, math.MaxInt64)) // leaves the offset of the file at zero
	parsed, err := linearizability.Read(file)
	if err != nil {
		h.unparsed = fmt.Errorf("%s: %w", file.Name(), err)
		return h
	}
	h.parsed = parsed
	return h
}

// Digest returns the SHA-256 of the history in a run directory, without parsing it. run.json and record.json contain this hash, so that a
// change of the history after the run is noticed.
func Digest(dir string) (string, error) {
	file, err := harness.OpenFile(dir, harness.HistoryFile)
	if err != nil {
		return "", err
	}
	defer file.Close()
	return digestOf(file)
}

func digestOf(from io.Reader) (string, error) {
	sum := sha256.New()
	if _, err := io.Copy(sum, from); err != nil {
		return "", err
	}
	return hex.EncodeToString(sum.Sum(nil)), nil
}
