package fault

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"raftlab/harness"
)

// Journal writes faults.jsonl. Each line is fsynced before the lab continues. If the lab is killed, `raftlab clean` can thus say which
// faults were in force.
type Journal struct {
	mu   sync.Mutex
	file *os.File
}

// JournalName is the name of the journal in a run directory.
const JournalName = "faults.jsonl"

// Journals returns the paths of the journals of all run directories in out.
func Journals(out string) ([]string, error) {
	return filepath.Glob(filepath.Join(out, "2*", JournalName))
}

// Step is a stage of an injection.
type Step string

const (
	Intent   Step = "intent"   // the injection is about to begin
	Applied  Step = "applied"  // the injection is complete, or failed with Error
	Healed   Step = "healed"   // the heal is complete, or failed with Error
	Observed Step = "evidence" // Verify has returned the evidence
)

// JournalEntry is one line of the journal: a step, and the record of the injection at that time.
type JournalEntry struct {
	Record
	Step    Step          `json:"step"`
	At      time.Duration `json:"at_ns"` // on the same time scale as the times in a Record
	Wall    time.Time     `json:"wall"`
	Backend string        `json:"world"`
	Error   string        `json:"error,omitempty"`
}

// CreateJournal creates a journal file. If the file already exists, CreateJournal returns an error.
func CreateJournal(path string) (*Journal, error) { return openJournal(path, os.O_CREATE|os.O_EXCL) }

func openJournal(path string, flags int) (*Journal, error) {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|flags, 0o644)
	if err != nil {
		return nil, fmt.Errorf("chaos: open journal: %w", err)
	}
	return &Journal{file: file}, nil
}

// Write appends an entry and fsyncs the file. A fault in virtual time ends with the lab, so its entry need not be durable.
func (j *Journal) Write(e JournalEntry) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	e.Wall = time.Now().UTC()
	line, err := json.Marshal(e)
	if err == nil {
		_, err = j.file.Write(append(line, '\n'))
	}
	if err == nil && e.Backend != "virtual" {
		err = j.file.Sync()
	}
	if err != nil {
		return fmt.Errorf("chaos: write journal: %w", err)
	}
	return nil
}

func (j *Journal) Close() error { return j.file.Close() }

// ReadJournal returns the entries of a journal. ReadJournal ignores an incomplete last line, which a crash can leave.
func ReadJournal(path string) (entries []JournalEntry, err error) {
	file, err := harness.OpenFile(filepath.Split(path))
	if err != nil {
		return nil, err
	}
	defer file.Close()
	lines := bufio.NewScanner(file)
	lines.Buffer(nil, 16<<20) // the record of a long chain has about a megabyte
	for lines.Scan() {
		var e JournalEntry
		if json.Unmarshal(lines.Bytes(), &e) == nil {
			entries = append(entries, e)
		}
	}
	return entries, lines.Err()
}

// Unfinished finds all faults that were not healed, and returns their entries with the step Intent. An incomplete last line does
// not matter, because the lab injects a fault only after it has written the complete line.
func Unfinished(path string) (open []JournalEntry, err error) {
	entries, err := ReadJournal(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if e.Step == Intent || e.Step == Healed && e.Error == "" {
			open = slices.DeleteFunc(open, func(o JournalEntry) bool { return o.Number == e.Number })
		}
		if e.Step == Intent {
			open = append(open, e)
		}
	}
	return open, err
}

// NoteIntent appends an intent with the next free fault number. If the journal file does not exist, NoteIntent creates it.
func NoteIntent(path string, e JournalEntry) error {
	before, err := ReadJournal(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("chaos: read journal: %w", err)
	}
	e.Step, e.Number = Intent, 1
	for _, b := range before {
		e.Number = max(e.Number, b.Number+1)
	}
	return appendTo(path, e)
}

// CloseIntents records that the faults of the given intents are healed.
func CloseIntents(path string, open []JournalEntry) error {
	for i := range open {
		open[i].Step = Healed
	}
	return appendTo(path, open...)
}

func appendTo(path string, entries ...JournalEntry) error {
	j, err := openJournal(path, os.O_CREATE)
	if err != nil {
		return err
	}
	_, err = j.file.WriteString("\n") // ends an incomplete last line
	for _, e := range entries {
		err = errors.Join(err, j.Write(e))
	}
	return errors.Join(err, j.Close())
}
