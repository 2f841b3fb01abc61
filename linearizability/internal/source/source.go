// Package source reads the text of a history file, if there is room for it.
package source

import (
	"errors"
	"io"
	"os"
	"slices"
	"strings"

	"raftlab/internal/history/advice"
	"raftlab/internal/history/memory"
	"raftlab/internal/text/plaintext"
)

var reader = plaintext.Reader{Admit: memory.Room}

// File reads a file, which may be a pipe.
func File(path string) (string, error) { return reader.File(path) }

// FileIn reads a regular file, and follows no link out of its directory.
func FileIn(dir, name string) (string, error) { return reader.FileIn(dir, name) }

// Read reads a stream.
func Read(r io.Reader) (string, error) { return reader.Read(r) }

// Part is one of the files of a history, whose lines are counted as in one file.
type Part struct {
	File      string
	FirstLine int
}

// Quote adds the refused line to an error. It reads the file again, because the text of a history does not stay in memory.
func Quote(err error, parts ...Part) error {
	refusal, found := errors.AsType[*advice.Refusal](err)
	if !found || refusal.Text != "" {
		return err
	}
	for _, p := range slices.Backward(parts) {
		if p.FirstLine > refusal.Line {
			continue
		}
		info, statErr := os.Stat(p.File)
		if statErr != nil || !info.Mode().IsRegular() {
			return err
		}
		text, _ := File(p.File) // without it, the refusal has only the number of the line
		return advice.Quote(err, text, p.FirstLine)
	}
	return err
}

// IsLog reports whether a text begins neither like EDN nor like JSON.
func IsLog(text string) bool {
	start := strings.TrimLeft(text, " \n\t\ufeff")
	return start == "" || !strings.ContainsRune("[({;#", rune(start[0]))
}
