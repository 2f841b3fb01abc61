// Package plaintext reads text files: UTF-8, or UTF-16 with a byte order mark, with any line end, and compressed with gzip or not.
//
// It refuses every other encoding. The bytes of a file do not show its code page, and a wrong guess changes keys and values.
package plaintext

import (
	"bufio"
	"cmp"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// BytesMax is the largest text that Decode accepts, counted after decompression. A history of Jepsen has about 100 bytes for
// each event.
const BytesMax = 1 << 30

// SettingsBytesMax is the largest text of a schedule, a compose file or other settings. A larger one was passed by mistake.
const SettingsBytesMax = 16 << 20

// ReadFile reads and decodes a file with settings. The file may be a pipe, such as /dev/stdin.
func ReadFile(path string) (string, error) { return Reader{bytesMax: SettingsBytesMax}.File(path) }

// Read reads and decodes a text with settings. A text that needs no change is in memory only once.
func Read(r io.Reader) (string, error) { return Reader{bytesMax: SettingsBytesMax}.Read(r) }

// Reader reads texts that may be too large for the memory, such as histories.
type Reader struct {
	Admit func(bytes int64) error // if set, it is asked before the text gets this much memory

	bytesMax int64 // zero means BytesMax
}

func (r Reader) limit() int64 { return cmp.Or(r.bytesMax, BytesMax) }

// File reads and decodes a file, which may be a pipe.
func (r Reader) File(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	return r.Read(file)
}

// FileIn reads and decodes a regular file in a directory that may come from another person. It follows no link out of this
// directory.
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
		if length := int64(b.Len() + n); length > min(int64(b.Cap()), r.limit()) {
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
	case length > r.limit():
		return fmt.Errorf("the text is larger than %d MiB, which is the limit", r.limit()>>20)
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
	return toUTF8(string(start))
}

// Decode returns the text with "\n" as line end. If the text is not UTF-8, the error names the line.
func Decode(data []byte) (string, error) { return Reader{}.decode(string(data)) }

func (r Reader) decode(text string) (_ string, err error) {
	if err := r.admit(int64(len(text)), 0); err != nil {
		return "", err
	}
	if strings.HasPrefix(text, "\x1f\x8b") {
		if text, err = r.unpack(text); err != nil {
			return "", err
		}
	}

	size := int64(len(text))
	marked := strings.HasPrefix(text, "\ufeff")
	wide := strings.HasPrefix(text, "\xff\xfe") || strings.HasPrefix(text, "\xfe\xff")
	if marked || wide { // any other text stays as it is, and needs no copy
		if err := r.admit(size, 3*size); err != nil {
			return "", err
		}
		if text, err = toUTF8(text); err != nil {
			return "", err
		}
	}
	if err := validate(text, wide); err != nil {
		return "", err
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
	size, err := io.Copy(io.Discard, io.LimitReader(stream, r.limit()+1))
	if err == nil {
		err = stream.Reset(strings.NewReader(packed))
	}
	if err != nil {
		return "", fmt.Errorf("the gzip file is damaged or cut off: %w", err)
	}
	return r.all(stream, size)
}

// toUTF8 follows the byte order mark. Without one it changes nothing, whereas the decoder of UTF-8 would replace each wrong byte by
// U+FFFD.
func toUTF8(data string) (string, error) {
	text, _, err := transform.String(unicode.BOMOverride(transform.Nop), data)
	return text, err
}

// packedFormats are the archives and compressions that this package does not read, with the bytes that identify them.
var packedFormats = []struct {
	name   string
	offset int
	magic  string
}{
	{"a zip archive", 0, "PK\x03\x04"},
	{"a tar archive", 257, "ustar"},
	{"a 7z archive", 0, "7z\xbc\xaf\x27\x1c"},
	{"compressed with zstd", 0, "\x28\xb5\x2f\xfd"},
	{"compressed with xz", 0, "\xfd7zXZ\x00"},
	{"compressed with bzip2", 0, "BZh"},
}

// validate refuses what is no text in UTF-8. If the file was in UTF-16, it also refuses U+FFFD: the decoder puts this character for
// each half of a surrogate pair and for an odd last byte, so different values would be equal.
func validate(text string, wide bool) error {
	refuse := func(at int, problem string) error {
		return fmt.Errorf("line %d has %s; save the text as UTF-8", 1+strings.Count(text[:at], "\n"), problem)
	}

	if utf8.ValidString(text) && !wide && !strings.Contains(text, "\x00") {
		return nil
	}
	for _, format := range packedFormats {
		if strings.HasPrefix(text[min(format.offset, len(text)):], format.magic) {
			return fmt.Errorf("it is %s; unpack it first", format.name)
		}
	}
	for at, r := range text {
		switch {
		case r == 0:
			return refuse(at, "a zero byte, like UTF-16 without a byte order mark")
		case r == utf8.RuneError && wide:
			return refuse(at, "bytes that are no character in UTF-16")
		case r == utf8.RuneError && !strings.HasPrefix(text[at:], "\ufffd"):
			return refuse(at, fmt.Sprintf("the byte 0x%02X, which is not valid UTF-8", text[at]))
		}
	}
	return nil
}
