package linearizability

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"

	"raftlab/internal/text/plaintext"
	"raftlab/linearizability/internal/jepsen"
	"raftlab/linearizability/internal/source"
)

// Formats describes the files that ReadAny accepts. Error messages contain this text.
const Formats = "a history.jsonl of raftlab, or " + jepsen.Formats

// ReadAny reads a history from a file that Formats describes, or from a store directory of Jepsen.
func ReadAny(path string) (History, error) {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		recorded, err := jepsen.ScanFile(path)
		if err != nil {
			return History{}, fmt.Errorf("%w: %w", ErrHistory, err)
		}
		return FromJepsen(recorded)
	}
	if file := unchangedRecord(path); file != nil {
		defer file.Close()
		h, err := Read(file)
		if err != nil {
			return History{}, fmt.Errorf("%s: %w", path, err)
		}
		return h, nil
	}
	text, err := source.File(path)
	if err != nil {
		return History{}, fmt.Errorf("linearizability: open history: %s: %w", path, err)
	}
	h, err := readText(text)
	if err != nil {
		return History{}, fmt.Errorf("%s: %w", path, err)
	}
	return h, nil
}

// unchangedRecord opens a file that begins as a Recorder wrote it, and returns nil for any other one. Such a file is read line by line:
// its text need not be in memory beside its operations, and its last line may end in the middle of a character.
func unchangedRecord(path string) *os.File {
	if info, err := os.Stat(path); err != nil || info.Size() > plaintext.BytesMax {
		return nil
	}
	if start, _ := plaintext.Start(path); !strings.HasPrefix(start, `{"type":"history"`) || !strings.Contains(start, "}\n") {
		return nil
	}
	file, _ := os.Open(path) // the other way of reading reports the error
	return file
}

func readText(text string) (History, error) {
	if Recorded(text) {
		return Read(strings.NewReader(text))
	}
	return readForeign(text)
}

func readForeign(text string) (History, error) {
	recorded, err := jepsen.Scan(text)
	if err != nil {
		return History{}, fmt.Errorf("%w: %w", ErrHistory, err)
	}
	return FromJepsen(recorded)
}

// RecordedFile reports whether a Recorder wrote the file. It reads only the beginning, and is false if the file cannot be read.
func RecordedFile(path string) bool {
	text, err := plaintext.Start(path)
	return err == nil && Recorded(text)
}

// headerBytesMax is more than the first line of a history has.
const headerBytesMax = 64 << 10

// Recorded reports whether a Recorder wrote the text: its first record has the type "history".
func Recorded(text string) bool {
	text = strings.ReplaceAll(text[:min(len(text), headerBytesMax)], "\r", "\n")
	for {
		text = strings.TrimLeft(text, " \t\n,[]")
		if !strings.HasPrefix(text, "#") && !strings.HasPrefix(text, "//") {
			break
		}
		_, text, _ = strings.Cut(text, "\n")
	}

	var header struct {
		Type string `json:"type"`
	}
	return json.NewDecoder(strings.NewReader(text)).Decode(&header) == nil && header.Type == "history"
}
