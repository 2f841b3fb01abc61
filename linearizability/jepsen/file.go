package jepsen

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"raftlab/internal/plaintext"
)

// Formats describes the files that Read accepts. Error messages contain this text.
const Formats = "a history of Jepsen, Knossos, Elle or porcupine: EDN, JSON, history.txt or jepsen.log"

// History is a recorded history. It contains each event once, and each call of a client with its completion.
type History struct {
	Events []Event // in their order, including those of the nemesis
	Calls  []Call  // in the order of the calls
	// Torn describes the incomplete end of a file that was cut off. The other events are valid.
	Torn string
	File string // the file that ReadFile has read
}

// files are the files of Jepsen's store directory that contain the history. The first is the most exact: a jepsen.log has the
// order in which threads wrote their lines, and a history.txt has no times.
var files = []string{"history.edn", "history.edn.gz", "history.json", "history.txt", "jepsen.log", "jepsen.log.gz"}

// ReadFile reads a file, or the store directory of a Jepsen test, such as store/latest.
func ReadFile(path string) (History, error) {
	info, err := os.Stat(path)
	if err != nil {
		return History{}, err
	}
	name, text := path, ""
	if info.IsDir() {
		if name, err = stored(path); err != nil {
			return History{}, fmt.Errorf("%s: %w", path, err)
		}
		text, err = plaintext.ReadFileIn(filepath.Dir(name), filepath.Base(name))
	} else {
		text, err = plaintext.ReadFile(path)
	}
	if err != nil {
		return History{}, fmt.Errorf("%s: %w", name, err)
	}
	h, err := Read(text)
	if err != nil {
		return History{}, fmt.Errorf("%s: %w", name, err)
	}
	h.File = name
	return h, nil
}

// ErrNoHistory means that a directory contains no history of Jepsen.
var ErrNoHistory = errors.New("the directory contains no history.edn, history.txt or jepsen.log")

// stored returns the file with the history in a store directory. Jepsen links the last test as `latest`.
func stored(dir string) (string, error) {
	for _, dir := range []string{dir, filepath.Join(dir, "latest"), filepath.Join(dir, "current")} {
		for _, name := range files {
			if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
				return filepath.Join(dir, name), nil
			} else if !errors.Is(err, fs.ErrNotExist) {
				return "", err
			}
		}
	}
	for _, name := range []string{"test.jepsen", "test.fressian"} {
		if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
			return "", fmt.Errorf("%w; it has only the binary file %s, from which Jepsen's command analyze writes a history.edn", ErrNoHistory, name)
		}
	}
	return "", ErrNoHistory
}

// ErrEmpty means that the text is a list without elements. Unlike an empty file, it is a complete history.
var ErrEmpty = errors.New("it has no operation")

// Read reads the text of a history. Its beginning shows the format.
func Read(text string) (History, error) {
	all, torn, err := []Event(nil), "", error(nil)
	switch start := strings.TrimLeft(text, " \n\t\ufeff"); {
	case isJSON(text):
		all, torn, err = events(text, true, 1)
	case start != "" && strings.ContainsRune("[({;#", rune(start[0])):
		all, torn, err = events(text, false, 1)
	default:
		all, torn, err = logged(text)
	}
	if err == nil && len(all) == 0 {
		err = errors.New("it has no operation; expected " + Formats)
		if strings.Join(strings.Fields(text), "") == "[]" {
			err = ErrEmpty
		}
	}
	if err == nil {
		err = order(all)
	}
	if err != nil {
		return History{}, err
	}
	calls, err := pair(all)
	return History{Events: all, Calls: calls, Torn: torn}, err
}

// isJSON reports whether the names of the first map are strings. In EDN they are keywords.
func isJSON(text string) bool {
	p := parser{text: text, json: true}
	for p.space(); p.at < len(text) && (text[p.at] == '[' || text[p.at] == '{'); p.space() {
		p.at++
		if text[p.at-1] == '{' {
			p.space()
			return p.at < len(text) && text[p.at] == '"'
		}
	}
	return false
}
