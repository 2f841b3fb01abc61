// Package mask keeps the secrets of the tested project out of everything that the lab prints or writes.
//
// The code that reads a project adds its secrets, and the code that receives text from the project masks it:
//
//	mask.AddVariable("DB_PASSWORD", "made-up-4711")
//	mask.Text("login with made-up-4711 failed") // login with ************ failed
//
// The secrets belong to the process, because a value that is secret in one run is secret in all that the process writes. Each byte of a
// secret becomes one star, so positions in a log stay right. Mask a text before you shorten or quote it.
package mask

import (
	"bytes"
	"io"
	"slices"
	"strings"
	"sync"
)

// Set is a set of secrets. The functions of the package use that of the process.
type Set struct {
	mu      sync.RWMutex
	secrets []string // none has a line break
}

var process Set

// Text is Set.Text for the secrets of the process.
func Text(text string) string { return process.Text(text) }

// Add is Set.Add for the secrets of the process.
func Add(secret string) { process.Add(secret) }

// AddVariable is Set.AddVariable for the secrets of the process.
func AddVariable(name, value string) { process.AddVariable(name, value) }

// AddPasswordsIn is Set.AddPasswordsIn for the secrets of the process.
func AddPasswordsIn(text string) { process.AddPasswordsIn(text) }

// AddCommand is Set.AddCommand for the secrets of the process.
func AddCommand(text string) { process.AddCommand(text) }

func (s *Set) remember(secret string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if !slices.Contains(s.secrets, secret) {
		s.secrets = append(s.secrets, secret)
	}
}

// Text returns the text with stars in place of each secret.
func (s *Set) Text(text string) string {
	s.mu.RLock()
	defer s.mu.RUnlock()

	// Each search reads the original text, because two secrets may overlap.
	var masked []byte
	for _, secret := range s.secrets {
		for end := 0; ; {
			skipped := strings.Index(text[end:], secret)
			if skipped < 0 {
				break
			}
			if masked == nil {
				masked = []byte(text)
			}

			end += skipped + len(secret)
			copy(masked[end-len(secret):], strings.Repeat("*", len(secret)))
		}
	}

	if masked == nil {
		return text
	}
	return string(masked)
}

// Applied reports whether a text looks as if Text has hidden a secret in it.
func Applied(text string) bool { return strings.Contains(text, strings.Repeat("*", lengthMin)) }

// Writer masks a stream. It passes on whole lines only, because a secret may arrive in two writes. It is safe for concurrent use.
type Writer struct {
	mu   sync.Mutex
	to   io.Writer
	open []byte // the line that has not ended yet
}

// NewWriter returns a Writer. Call Flush at the end of the stream.
func NewWriter(to io.Writer) *Writer { return &Writer{to: to} }

func (w *Writer) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()

	end := bytes.LastIndexAny(b, "\r\n") + 1
	if end > 0 {
		w.open = append(w.open, b[:end]...)
		err := w.pass()
		if err != nil {
			return 0, err
		}
	}

	w.open = append(w.open, b[end:]...)
	return len(b), nil
}

// Flush passes on a last line that has no line break.
func (w *Writer) Flush() error {
	w.mu.Lock()
	defer w.mu.Unlock()

	if len(w.open) == 0 {
		return nil
	}
	return w.pass()
}

func (w *Writer) pass() error {
	_, err := io.WriteString(w.to, Text(string(w.open)))
	w.open = w.open[:0]
	return err
}
