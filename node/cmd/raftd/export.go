package main

import (
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"raftlab/node/client"
	"raftlab/node/internal/kv"
)

// export is the output of raftd list --json.
type export struct {
	entries []client.Entry
	locks   int // keys of locks, which are not in entries: their tokens are versions of another log, and nobody would hold them
}

// parseExport reads a sequence of objects, in any layout. An array of them, as jq --slurp prints it, counts like its elements.
func parseExport(text string) (export, error) {
	var keys export
	decoder := jsontext.NewDecoder(strings.NewReader(text))
	offsets := map[string]int64{} // by key: where its object ends
	lineAt := func(offset int64) int { return 1 + strings.Count(text[:offset], "\n") }

	for {
		s, err := nextKey(decoder)
		if err == io.EOF {
			return keys, nil
		}
		if err != nil {
			offset, problem := locateProblem(err)
			return export{}, fmt.Errorf("line %d: %s", lineAt(offset), problem)
		}

		end := decoder.InputOffset()
		value, err := s.stored()
		if err != nil {
			return export{}, fmt.Errorf("line %d: key %.80q: %w", lineAt(end), s.Key, err)
		}
		earlier, isRepeated := offsets[s.Key]
		if isRepeated {
			return export{}, fmt.Errorf("line %d: key %q is also in line %d; remove one of them", lineAt(end), s.Key, lineAt(earlier))
		}
		offsets[s.Key] = end

		if s.Lock {
			keys.locks++
		} else {
			keys.entries = append(keys.entries, client.Entry{Key: s.Key, Value: value})
		}
	}
}

// nextKey returns io.EOF only after a complete object or array.
func nextKey(decoder *jsontext.Decoder) (s shown, err error) {
	for decoder.PeekKind() == jsontext.KindBeginArray || decoder.PeekKind() == jsontext.KindEndArray {
		_, err = decoder.ReadToken()
		if err != nil {
			return s, err
		}
	}
	err = jsonv2.UnmarshalDecode(decoder, &s, jsonv2.RejectUnknownMembers(true))
	return s, err
}

// locateProblem explains an error of the JSON decoder.
func locateProblem(err error) (offset int64, problem string) {
	const expected = "expected the output of raftd list --json, without --count or --delimiter"

	syntax, isSyntax := errors.AsType[*jsontext.SyntacticError](err)
	meaning, isMeaning := errors.AsType[*jsonv2.SemanticError](err)
	switch {
	case isSyntax && errors.Is(err, io.ErrUnexpectedEOF):
		return syntax.ByteOffset, "the export is cut off"
	case isSyntax:
		return syntax.ByteOffset, fmt.Sprintf("%v; %s", syntax.Err, expected)
	case isMeaning && errors.Is(err, jsonv2.ErrUnknownName):
		return meaning.ByteOffset, fmt.Sprintf("unknown field %.80q; %s", meaning.JSONPointer.LastToken(), expected)
	case isMeaning && meaning.GoType != reflect.TypeFor[shown]():
		return meaning.ByteOffset, fmt.Sprintf("the field %q has an invalid type or value; %s", meaning.JSONPointer.LastToken(), expected)
	case isMeaning:
		return meaning.ByteOffset, "not a JSON object; " + expected
	}
	return 0, err.Error()
}

var contentTypes = []string{"text/plain", "application/json", "application/octet-stream"}

// stored is the inverse of show. It refuses what a node would refuse. The TTL begins anew, so that renewals work as before.
func (s shown) stored() (client.Value, error) {
	v := client.Value{Data: s.Base64, ContentType: cmp.Or(s.ContentType, "application/octet-stream")}
	if s.Value != nil {
		v = client.Value{Data: []byte(*s.Value), ContentType: cmp.Or(s.ContentType, "text/plain")}
	}

	ttl := s.TTL
	if ttl == 0 && s.ExpiresIn != 0 { // an old node has told only the time that is left
		ttl = max(s.ExpiresIn, kv.TTLMin.Milliseconds())
	}
	v.TTL = time.Duration(ttl) * time.Millisecond

	switch {
	case s.Key == "" || len(s.Key) > kv.KeyBytesMax:
		return v, fmt.Errorf("a key must be 1 to %d bytes long", kv.KeyBytesMax)
	case (s.Value == nil) == (s.Base64 == nil) || s.Deleted:
		return v, errors.New("a key needs either a value or base64")
	case len(v.Data) > kv.ValueBytesMax:
		return v, fmt.Errorf("the value is larger than %d bytes", kv.ValueBytesMax)
	case !slices.Contains(contentTypes, v.ContentType):
		return v, fmt.Errorf("content_type must be one of %s", strings.Join(contentTypes, ", "))
	case v.ContentType == "application/json" && !(json.Valid(v.Data) && utf8.Valid(v.Data)):
		return v, errors.New("the value is not valid JSON, although its content_type says so")
	case ttl != 0 && (ttl < kv.TTLMin.Milliseconds() || ttl > kv.TTLMax.Milliseconds()):
		return v, fmt.Errorf("ttl_ms must be between %d and %d", kv.TTLMin.Milliseconds(), kv.TTLMax.Milliseconds())
	}
	return v, nil
}
