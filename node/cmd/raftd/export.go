package main

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/gob"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"raftlab/node/client"
	"raftlab/node/internal/kv"
)

// An export is the output of raftd list --json. It shows whether it is complete without a line of its own for that, which programs would
// take for a key: the first and the last of several keys have a mark. An export without marks has one key or none, or is from 0.4.0.
// An export that fails ends with the reason, which may be its only line.

// exportLine is an object of an export.
type exportLine struct {
	shown
	Export string `json:"export,omitempty"` // one of the marks below, or empty
	Error  string `json:"error,omitempty"`  // with exportFailed
}

const (
	exportFirst  = "first"
	exportLast   = "last"
	exportFailed = "failed"
)

// export is a complete export whose keys are all valid. It needs less memory than its text.
type export struct {
	batches [][]byte // each is a []client.Entry that fits into one request, in gob: an Entry is larger than most keys
	keys    int      // in the batches
	locks   int      // keys of locks, which are in no batch: their tokens are versions of another log, and nobody would hold them

	open      []client.Entry // the next batch
	openBytes int            // of its request
}

// parseExport reads one export, or several that follow each other.
func parseExport(text io.Reader) (*export, error) {
	keys := new(export)
	reader := newExportReader(text)
	lines := map[[12]byte]int32{} // by the hash of a key, which may have 512 bytes
	unfinished := 0               // the marks of first keys, less those of last keys

	for {
		line, err := reader.next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return nil, err
		}

		switch {
		case line.Export == exportFailed || line.Error != "":
			return nil, fmt.Errorf("the export failed with the error %.500q", line.Error)
		case line.Export == exportFirst:
			unfinished++
		case line.Export == exportLast:
			unfinished--
		}

		value, err := line.stored()
		if err != nil {
			return nil, fmt.Errorf("line %d: key %.80q: %w", reader.line(), line.Key, err)
		}
		sum := sha256.Sum256([]byte(line.Key))
		earlier, isRepeated := lines[[12]byte(sum[:])]
		if isRepeated {
			return nil, fmt.Errorf("line %d: key %q is also in line %d; remove one of them", reader.line(), line.Key, earlier)
		}
		lines[[12]byte(sum[:])] = int32(reader.line())

		if line.Lock {
			keys.locks++
		} else {
			keys.add(client.Entry{Key: line.Key, Value: value})
		}
	}

	if unfinished != 0 {
		missing := exportLast
		if unfinished < 0 {
			missing = exportFirst
		}
		return nil, fmt.Errorf("the export is incomplete: it ends after %d keys, without the one that has \"export\":%q. "+
			"Export again, or if you removed keys on purpose, pass the rest through jq 'del(.export)'", len(lines), missing)
	}
	keys.closeBatch()
	return keys, nil
}

// add appends an entry to the next batch, which has at least one.
func (e *export) add(entry client.Entry) {
	const (
		fieldBytes  = 128 // of an operation, beside its key and its value
		escapeBytes = len(`\u0000`)
	)

	size := fieldBytes + len(entry.Key)*escapeBytes + len(entry.Value.Data)*4/3
	if len(e.open) == kv.TxnStepsMax || e.openBytes+size > kv.ValueBytesMax/2 {
		e.closeBatch()
	}
	e.open = append(e.open, entry)
	e.openBytes += size
	e.keys++
}

func (e *export) closeBatch() {
	if len(e.open) == 0 {
		return
	}

	var encoded bytes.Buffer
	err := gob.NewEncoder(&encoded).Encode(e.open)
	if err != nil {
		panic(fmt.Sprintf("encode a batch: %v", err)) // impossible for this type
	}
	e.batches = append(e.batches, bytes.Clone(encoded.Bytes()))
	e.open = e.open[:0]
	e.openBytes = 0
}

// batch returns the entries of a batch.
func (e *export) batch(i int) (entries []client.Entry) {
	err := gob.NewDecoder(bytes.NewReader(e.batches[i])).Decode(&entries)
	if err != nil {
		panic(fmt.Sprintf("decode a batch: %v", err)) // impossible, because closeBatch has encoded it
	}
	return entries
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
