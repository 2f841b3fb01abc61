// Package plaintext decodes text files as people save them: UTF-8 with or without a byte order mark, UTF-16 as Windows
// programs write it, Windows-1252, with any line end, and compressed with gzip.
package plaintext

import (
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
)

// BytesMax is the largest text that Decode accepts, counted after decompression. A history of Jepsen has about 100 bytes for
// each event.
const BytesMax = 1 << 30

// ReadFile reads and decodes a file. The file may be a pipe, such as /dev/stdin.
func ReadFile(path string) (string, error) { return Reader{}.File(path) }

// Read reads and decodes a text. A text that needs no change is in memory only once.
func Read(r io.Reader) (string, error) { return Reader{}.Read(r) }

// ReadFileIn reads and decodes a regular file in a directory that may come from another person. It follows no link out of this
// directory.
func ReadFileIn(dir, name string) (string, error) { return Reader{}.FileIn(dir, name) }

// Reader reads texts that may be too large for the memory.
type Reader struct {
	Admit func(bytes int64) error // if set, it is asked before the text gets this much memory
}

// File is ReadFile.
func (r Reader) File(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	return r.Read(file)
}

// FileIn is ReadFileIn.
func (r Reader) FileIn(dir, name string) (string, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return "", err
	}
	defer root.Close()
	info, err := root.Stat(name)
	if err != nil {
		return "", err
	}
	if !info.Mode().IsRegular() { // opening a named pipe would wait for a writer
		return "", errors.New("it is not a regular file")
	}
	file, err := root.Open(name)
	if err != nil {
		return "", err
	}
	defer file.Close()
	return r.Read(file)
}

// Read refuses a file of more than BytesMax before it reads it.
func (r Reader) Read(from io.Reader) (string, error) {
	var size int64
	if file, ok := from.(*os.File); ok {
		if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
			size = info.Size()
		}
	}
	text, err := r.all(from, size)
	if err != nil {
		return "", err
	}
	return r.decode(text)
}

// all reads a stream that probably has the given size.
func (r Reader) all(from io.Reader, size int64) (string, error) {
	var b strings.Builder
	if err := r.admit(size, size); err != nil {
		return "", err
	}
	b.Grow(int(size))
	part := make([]byte, 64<<10)
	for {
		n, err := from.Read(part)
		if length := int64(b.Len() + n); length > min(int64(b.Cap()), BytesMax) {
			if err := r.admit(length, 2*length); err != nil {
				return "", err
			}
			b.Grow(n)
		}
		b.Write(part[:n])
		if err == io.EOF {
			return b.String(), nil
		} else if err != nil {
			return "", err
		}
	}
}

func (r Reader) admit(length, memory int64) error {
	switch {
	case length > BytesMax:
		return fmt.Errorf("the text is larger than %d MiB, which is the limit", BytesMax>>20)
	case r.Admit != nil:
		return r.Admit(memory)
	}
	return nil
}

// startBytes is enough for the first line of a history.
const startBytes = 64 << 10

// Start returns the beginning of a regular file. Its last character may be incomplete.
func Start(path string) (string, error) {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return "", cmp.Or(err, errors.New("it is not a regular file"))
	}
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	buffered := bufio.NewReader(file)
	source := io.Reader(buffered)
	if magic, _ := buffered.Peek(2); string(magic) == "\x1f\x8b" {
		if source, err = gzip.NewReader(buffered); err != nil {
			return "", err
		}
	}
	start, err := io.ReadAll(io.LimitReader(source, startBytes))
	if err != nil {
		return "", err
	}
	text, err := toUTF8(start)
	if err != nil { // the limit can cut a character
		text = start
	}
	return string(text), nil
}

// Decode returns the text with "\n" as line end. If the encoding is ambiguous, the error says where.
func Decode(data []byte) (string, error) { return Reader{}.decode(string(data)) }

func (r Reader) decode(text string) (_ string, err error) {
	if strings.HasPrefix(text, "\x1f\x8b") {
		if text, err = r.unpack(text); err != nil {
			return "", err
		}
	}
	size := int64(len(text))
	if size <= BytesMax && utf8.ValidString(text) && strings.IndexByte(text, 0) < 0 {
		text = strings.TrimPrefix(text, "\ufeff")
	} else {
		if err := r.admit(size, 3*size); err != nil {
			return "", err
		}
		data, err := toUTF8([]byte(text))
		if err != nil {
			return "", err
		}
		text = string(data)
	}
	if !strings.Contains(text, "\r") {
		return text, nil
	}
	if err := r.admit(size, size); err != nil {
		return "", err
	}
	if !strings.Contains(text, "\n") { // old programs for the Mac end a line with "\r"
		return strings.ReplaceAll(text, "\r", "\n"), nil
	}
	return strings.ReplaceAll(text, "\r\n", "\n"), nil
}

// unpack reads the packed text twice, because only the first time shows its size.
func (r Reader) unpack(packed string) (string, error) {
	stream, err := gzip.NewReader(strings.NewReader(packed))
	if err != nil {
		return "", fmt.Errorf("the file begins like gzip, but cannot be unpacked: %w", err)
	}
	size, err := io.Copy(io.Discard, io.LimitReader(stream, BytesMax+1))
	if err == nil {
		err = stream.Reset(strings.NewReader(packed))
	}
	if err != nil {
		return "", fmt.Errorf("the gzip file is damaged or cut off: %w", err)
	}
	return r.all(stream, size)
}

// MixedError means that a text is neither UTF-8 nor Windows-1252.
type MixedError struct {
	Text string // as it is in the file
	at   int    // the first byte that is no UTF-8
}

func (e *MixedError) Error() string {
	return fmt.Sprintf("line %d has the byte 0x%02X, which is not valid UTF-8; save the text as UTF-8", 1+strings.Count(e.Text[:e.at], "\n"), e.Text[e.at])
}

func toUTF8(data []byte) ([]byte, error) {
	switch {
	case bytes.HasPrefix(data, []byte{0xef, 0xbb, 0xbf}):
		data = data[3:]
	case bytes.HasPrefix(data, []byte{0xff, 0xfe}), bytes.HasPrefix(data, []byte{0xfe, 0xff}):
		return unicode.UTF16(unicode.LittleEndian, unicode.ExpectBOM).NewDecoder().Bytes(data)
	}
	start := data[:min(len(data), 512)]
	if zeros := bytes.Count(start, []byte{0}); zeros > 0 && zeros*3 > len(start) {
		return nil, errors.New("the text looks like UTF-16 without a byte order mark; save it as UTF-8")
	}
	if utf8.Valid(data) {
		return data, nil
	}
	return fromWindows(data)
}

// fromWindows decodes Windows-1252, the usual encoding of old Windows programs. Any bytes are valid Windows-1252, except
// five. fromWindows therefore refuses text that is UTF-8 in other places.
func fromWindows(data []byte) ([]byte, error) {
	invalid, mixed := -1, false
	for i := 0; i < len(data); {
		r, size := utf8.DecodeRune(data[i:])
		switch {
		case r == utf8.RuneError && size == 1 && invalid < 0:
			invalid = i
		case size > 1:
			mixed = true
		}
		i += size
	}
	if mixed || bytes.IndexByte(data, 0) >= 0 || undefined(data) {
		return nil, &MixedError{string(data), invalid}
	}
	return charmap.Windows1252.NewDecoder().Bytes(data)
}

func undefined(data []byte) bool {
	for _, b := range []byte{0x81, 0x8d, 0x8f, 0x90, 0x9d} { // these bytes have no character in Windows-1252
		if bytes.IndexByte(data, b) >= 0 {
			return true
		}
	}
	return false
}
