// Package advice describes why the file of another tool is refused: the line, a line that would be accepted, and what the user can declare.
//
// The advice lists meanings, and chooses none. An option that is ready to paste would come back as the user's word, and a wrong one can
// give the opposite verdict.
package advice

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"raftlab/internal/history/memory"
)

// Refusal is an error of one line with its evidence. Each layer of the reader adds what it knows.
type Refusal struct {
	error
	Line     int    // from 1; several files are counted as one
	Text     string // of the line
	Record   string // the text from the refused record on, for a line that has many
	Accepted string
	Meanings Meanings // that the user can declare
	Untried  string   // a rule of --map that may be the right one
	Tried    string   // an option with which the file was judged, and is correct
}

func (r *Refusal) Unwrap() error { return r.error }

// With adds evidence to the Refusal in an error, or makes one. A lack of memory is no fault of the file, and stays as it is.
func With(err error, add func(*Refusal)) error {
	if err == nil || errors.Is(err, memory.ErrNoRoom) {
		return err
	}
	r, found := errors.AsType[*Refusal](err)
	if !found {
		r = &Refusal{error: err}
		err = r
	}
	add(r)
	return err
}

// At is fmt.Errorf for a refusal of a line.
func At[N int | int32](line N, format string, args ...any) error {
	return With(fmt.Errorf("line %d: %w", line, fmt.Errorf(format, args...)), func(r *Refusal) { r.Line = int(line) })
}

// Accepting adds a line that would be accepted, unless the refusal has one or is about no line.
func Accepting(err error, line string) error {
	r, found := errors.AsType[*Refusal](err)
	if found && r.Line > 0 {
		r.Accepted = cmp.Or(r.Accepted, line)
	}
	return err
}

// Quote adds the refused line from a text whose first line has this number.
func Quote(err error, text string, firstLine int) error {
	r, found := errors.AsType[*Refusal](err)
	if !found || r.Text != "" || r.Line < firstLine {
		return err
	}

	for range r.Line - firstLine {
		_, text, _ = strings.Cut(text, "\n")
	}
	line, _, _ := strings.Cut(text, "\n")
	isOneRecord := len(line) <= quotedBytesMax && strings.Count(line, "{") == strings.Count(line, "}")
	if !isOneRecord {
		line = firstRecord(cmp.Or(r.Record, text))
	}
	r.Text = strings.ToValidUTF8(strings.Join(strings.Fields(line), " "), "\ufffd")
	r.Record = ""
	return err
}

const quotedBytesMax = 400

// firstRecord returns a text up to the end of its first map, which may have several lines.
func firstRecord(text string) string {
	depth := 0
	for i, c := range text {
		switch {
		case i >= quotedBytesMax:
			return text[:i] + "..."
		case c == '{':
			depth++
		case c == '}':
			depth--
		}
		if c == '}' && depth <= 0 {
			return text[:i+1]
		}
	}
	return text
}

// Lines returns what a command prints below the error.
func (r *Refusal) Lines() (lines []string) {
	if r.Text != "" {
		lines = append(lines, "  this line      "+r.Text)
	}
	if r.Accepted != "" {
		lines = append(lines, "  accepted line  "+r.Accepted)
	}
	if r.Meanings != nil {
		lines = append(lines, "The meanings are:")
		lines = append(lines, r.Meanings.Lines()...)
	}
	if r.Tried != "" {
		lines = append(lines, "raftlab has tried "+r.Tried+" and finds the history correct with it. Add it if that is the meaning.")
	}
	if r.Accepted != "" {
		lines = append(lines, "If the line is no operation, --map TEXT=skip leaves out the lines that contain TEXT. A file of another shape needs a conversion.")
	}
	return lines
}
