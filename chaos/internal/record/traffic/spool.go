package traffic

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"os"
)

const (
	spoolMemory = 4 << 20
	spoolMax    = 512 << 20
)

var errSpoolFull = errors.New("the spool is full")

// spool keeps bytes that are seldom read. What does not fit into spoolMemory goes to a file without a name, which even a killed run does
// not leave behind.
type spool struct {
	file    *os.File
	written int64
	latest  []byte
}

// add creates the file in `dir`. After an error, the spool still has all earlier bytes.
func (s *spool) add(dir string, data []byte) error {
	if s.latest == nil {
		s.latest = make([]byte, 0, spoolMemory)
	}
	if len(s.latest)+len(data) > spoolMemory {
		if err := s.flush(dir); err != nil {
			return err
		}
	}

	s.latest = append(s.latest, data...)
	return nil
}

func (s *spool) flush(dir string) (err error) {
	if s.written >= spoolMax {
		return errSpoolFull
	}
	if s.file == nil {
		s.file, err = os.CreateTemp(dir, "messages")
		if err != nil {
			return err
		}
		if err := os.Remove(s.file.Name()); err != nil {
			return err
		}
	}

	if _, err := s.file.WriteAt(s.latest, s.written); err != nil {
		return err
	}
	s.written += int64(len(s.latest))
	s.latest = s.latest[:0]
	return nil
}

// reader returns all bytes from the first.
func (s *spool) reader() io.Reader {
	return bufio.NewReader(io.MultiReader(io.NewSectionReader(s.file, 0, s.written), bytes.NewReader(s.latest)))
}

func (s *spool) clear() {
	if s.file != nil {
		_ = s.file.Close() // its content is not needed
	}
	*s = spool{}
}
