package humanize

import (
	"bytes"
	"fmt"
	"io"
	"sync"
	"unicode"
	"unicode/utf8"

	"raftlab/internal/text/mask"
)

// screen is the writer that Screen returns.
type screen struct {
	mu   sync.Mutex
	to   io.Writer
	open []byte // the first bytes of a character whose end has not been written yet

	// The current line, without its indentation.
	length int
	last   [2]rune
}

// Screen returns a writer that passes on no character that a terminal would execute, except for line breaks and tabs. The texts of logs,
// files and clients can then be printed as they are. Such a character becomes an escape like \u001b, so a string of JSON or EDN keeps
// its value. The same holds for what GitHub's runner would take for a command.
func Screen(to io.Writer) io.Writer { return &screen{to: Raw(to)} }

// Raw returns the writer behind a Screen, for the escape codes that the program itself sends. It returns other writers as they are.
func Raw(w io.Writer) io.Writer {
	if s, ok := w.(*screen); ok {
		return s.to
	}
	return w
}

func (s *screen) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	text := bytes.ReplaceAll(append(s.open, p...), []byte("\r\n"), []byte("\n"))
	text = []byte(mask.Text(string(text)))
	shown := make([]byte, 0, len(text))
	for utf8.FullRune(text) {
		r, size := utf8.DecodeRune(text)
		if executed(r) && r != '\n' && r != '\t' || s.beginsCommand(r) {
			shown = fmt.Appendf(shown, `\u%04x`, r)
		} else {
			shown = utf8.AppendRune(shown, r) // a byte that is no UTF-8 becomes U+FFFD, because some terminals execute it
		}
		s.advance(r)
		text = text[size:]
	}
	s.open = bytes.Clone(text)
	if _, err := s.to.Write(shown); err != nil {
		return 0, err
	}
	return len(p), nil
}

// beginsCommand reports whether a character would complete the :: at the start of a line, or the ##[ anywhere in it, by which a workflow
// gives commands to its runner (ActionCommand.cs in actions/runner).
func (s *screen) beginsCommand(r rune) bool {
	return r == ':' && s.length == 1 && s.last[1] == ':' || r == '[' && s.last == [2]rune{'#', '#'}
}

func (s *screen) advance(r rune) {
	s.last = [2]rune{s.last[1], r}
	switch {
	case r == '\n':
		s.length = 0
	case s.length > 0 || !unicode.IsSpace(r):
		s.length++
	}
}

// Annotate prints the program's own commands for a workflow, which a Screen would escape.
func Annotate(w io.Writer, commands []string) {
	for _, command := range commands {
		fmt.Fprintln(Raw(w), Printable(mask.Text(command)))
	}
}
