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
func ReadFile(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	return Read(file)
}

// Read reads and decodes a text. A text that needs no change is in memory only once.
func Read(r io.Reader) (string, error) {
	var b strings.Builder
	if file, ok := r.(*os.File); ok {
		if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
			b.Grow(int(min(info.Size(), BytesMax)))
		}
	}
	if _, err := io.Copy(&b, io.LimitReader(r, BytesMax+1)); err != nil {
		return "", err
	}
	text := b.String()
	switch {
	case len(text) > BytesMax:
		return "", tooLarge()
	case utf8.ValidString(text) && !strings.HasPrefix(text, "\ufeff") && strings.IndexByte(text, '\r') < 0 && strings.IndexByte(text, 0) < 0:
		return text, nil
	}
	return Decode([]byte(text))
}

// ReadFileIn reads and decodes a regular file in a directory that may come from another person. It follows no link out of this
// directory.
func ReadFileIn(dir, name string) (string, error) {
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
	return Read(file)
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
func Decode(data []byte) (string, error) {
	if bytes.HasPrefix(data, []byte{0x1f, 0x8b}) {
		unpacked, err := unpack(data)
		if err != nil {
			return "", err
		}
		data = unpacked
	}
	if len(data) > BytesMax {
		return "", tooLarge()
	}
	data, err := toUTF8(data)
	if err != nil {
		return "", err
	}
	text := string(data)
	if !strings.Contains(text, "\r") {
		return text, nil
	}
	text = strings.ReplaceAll(text, "\r\n", "\n")
	if !strings.Contains(text, "\n") { // old programs for the Mac end a line with "\r"
		text = strings.ReplaceAll(text, "\r", "\n")
	}
	return text, nil
}

func unpack(data []byte) ([]byte, error) {
	packed, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return nil, fmt.Errorf("the file begins like gzip, but cannot be unpacked: %w", err)
	}
	unpacked, err := io.ReadAll(io.LimitReader(packed, BytesMax+1))
	if err != nil {
		return nil, fmt.Errorf("the gzip file is damaged or cut off: %w", err)
	}
	return unpacked, nil
}

func tooLarge() error {
	return fmt.Errorf("the text is larger than %d MiB, which is the limit", BytesMax>>20)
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
		return nil, fmt.Errorf("line %d has the byte 0x%02X, which is not valid UTF-8; save the text as UTF-8",
			1+bytes.Count(data[:invalid], []byte("\n")), data[invalid])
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
