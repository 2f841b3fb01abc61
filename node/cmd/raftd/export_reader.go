package main

import (
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"reflect"
)

// exportReader reads a sequence of objects, in any layout. An array of them, as jq --slurp prints it, counts like its elements.
type exportReader struct {
	text    io.Reader
	decoder *jsontext.Decoder

	newlines    int // in the text that the decoder has taken
	objectBytes int // that it has taken since the last object
}

const (
	// objectBytesMax is more than the largest key needs, even if each byte of its value is escaped.
	objectBytesMax = 8 << 20
	// readBytesMax keeps the decoder from reading far ahead, because exportReader.line looks at all of that.
	readBytesMax = 4 << 10

	expectedExport = "expected the output of raftd list --json, without --count or --delimiter"
)

func newExportReader(text io.Reader) *exportReader {
	r := &exportReader{text: text}
	r.decoder = jsontext.NewDecoder(r)
	return r
}

// Read is for the decoder.
func (r *exportReader) Read(b []byte) (int, error) {
	if r.objectBytes > objectBytesMax {
		return 0, fmt.Errorf("line %d: an object is larger than %d MiB; %s", r.line(), objectBytesMax>>20, expectedExport)
	}

	n, err := r.text.Read(b[:min(len(b), readBytesMax)])
	r.newlines += countNewlines(b[:n])
	r.objectBytes += n
	return n, err
}

func countNewlines(text []byte) int { return bytes.Count(text, []byte("\n")) }

// line returns the line in which the last object has ended.
func (r *exportReader) line() int { return 1 + r.newlines - countNewlines(r.decoder.UnreadBuffer()) }

// next returns io.EOF only after a complete object or array.
func (r *exportReader) next() (line exportLine, err error) {
	for r.decoder.PeekKind() == jsontext.KindBeginArray || r.decoder.PeekKind() == jsontext.KindEndArray {
		_, err = r.decoder.ReadToken()
		if err != nil {
			return line, r.explainSyntax(err)
		}
	}

	object, err := r.decoder.ReadValue()
	if err != nil {
		return line, r.explainSyntax(err)
	}
	r.objectBytes = 0

	err = json.Unmarshal(object, &line, json.RejectUnknownMembers(true))
	if err != nil {
		return line, r.explainMeaning(object, err)
	}
	return line, nil
}

// explainSyntax leaves io.EOF and the errors of the file as they are.
func (r *exportReader) explainSyntax(err error) error {
	syntax, isSyntax := errors.AsType[*jsontext.SyntacticError](err)
	if !isSyntax {
		return cmp.Or(errors.Unwrap(err), err) // without the words of the decoder
	}

	unread := r.decoder.UnreadBuffer()
	before := min(max(syntax.ByteOffset-r.decoder.InputOffset(), 0), int64(len(unread)))
	line := r.line() + countNewlines(unread[:before])
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("line %d: the export is cut off", line)
	}
	return fmt.Errorf("line %d: %v; %s, in UTF-8", line, syntax.Err, expectedExport)
}

// explainMeaning explains why the value that was just read is no exportLine.
func (r *exportReader) explainMeaning(object []byte, err error) error {
	meaning, isMeaning := errors.AsType[*json.SemanticError](err)
	if !isMeaning {
		return fmt.Errorf("line %d: %w", r.line(), err)
	}

	line := r.line() - countNewlines(object[meaning.ByteOffset:])
	field := meaning.JSONPointer.LastToken()
	switch {
	case errors.Is(err, json.ErrUnknownName):
		return fmt.Errorf("line %d: unknown field %.80q; %s", line, field, expectedExport)
	case meaning.GoType != reflect.TypeFor[exportLine]():
		return fmt.Errorf("line %d: the field %q has an invalid type or value; %s", line, field, expectedExport)
	}
	return fmt.Errorf("line %d: not a JSON object; %s", line, expectedExport)
}
