package plaintext

import (
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	"errors"
	"fmt"
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Stream decodes a text while it is read, so that it is never in memory as a whole. It unpacks gzip, converts UTF-16, and fails beyond
// BytesMax. It is for a parser that accepts any line end, and validates UTF-8 itself.
func Stream(from io.Reader) (io.Reader, error) {
	source := bufio.NewReader(from)
	if magic, _ := source.Peek(2); string(magic) == "\x1f\x8b" { // after an error, the next read tries again
		unpacked, err := gzip.NewReader(source)
		if err != nil {
			return nil, fmt.Errorf("the file begins like gzip, but cannot be unpacked: %w", err)
		}
		source = bufio.NewReader(gzipStream{unpacked})
	}

	mark, _ := source.Peek(2)
	decoder := unicode.BOMOverride(transform.Nop)
	if string(mark) == "\xff\xfe" || string(mark) == "\xfe\xff" {
		decoder = transform.Chain(decoder, noReplacement{})
	}
	return transform.NewReader(&limitedStream{Reader: source}, decoder), nil
}

// gzipStream says which format an error is about.
type gzipStream struct{ *gzip.Reader }

func (s gzipStream) Read(b []byte) (int, error) {
	n, err := s.Reader.Read(b)
	if err != nil && err != io.EOF {
		err = fmt.Errorf("the gzip file is damaged or cut off: %v", err)
	}
	return n, err
}

// limitedStream fails beyond BytesMax.
type limitedStream struct {
	io.Reader
	bytes int64
}

func (s *limitedStream) Read(b []byte) (int, error) {
	n, err := s.Reader.Read(b)
	s.bytes += int64(n)
	return n, cmp.Or(Reader{}.admit(s.bytes, 0), err)
}

// noReplacement refuses U+FFFD, for the reason that validate gives. The decoder of UTF-16 writes only whole characters.
type noReplacement struct{ transform.NopResetter }

func (noReplacement) Transform(dst, src []byte, atEOF bool) (nDst, nSrc int, err error) {
	if bytes.Contains(src, []byte("\ufffd")) {
		return 0, 0, errors.New("the file has bytes that are no character in UTF-16; save the text as UTF-8")
	}
	return transform.Nop.Transform(dst, src, atEOF)
}
