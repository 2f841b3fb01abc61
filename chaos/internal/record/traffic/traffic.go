// Package traffic records the messages between the nodes of a cluster in virtual time: when each was sent, and when it arrived.
//
// A Recorder only listens. It holds nothing back, draws no random number and sets no timer, so a seed gives the same run with it and
// without it. The decoders of applications name the messages. Of a body in JSON or protobuf, the record keeps the numbers and booleans, but
// no text.
//
// The Recorder decodes lazily: it spools the raw bytes until its backlog is full or the record is needed, so most passing runs never pay
// for decoding. It also counts the messages on each link, to detect livelocks (work.go).
//
// Start with [Record] for the stored format, and [Recorder.Record] for how it's produced.
package traffic

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"raftlab/harness"
)

// FileName is the file of the Record in the directory of a failed run.
const FileName = "messages.json.gz"

// Record has the messages of a run. Its times are on the clock of the history, so those of the cluster's start are negative.
type Record struct {
	Messages []Message     `json:"messages"`          // in the order in which they were sent
	Full     time.Duration `json:"full_ns,omitempty"` // from when on messages are missing; zero if none are
}

// Message is a request, a reply, or one write in an unknown protocol.
type Message struct {
	From string        `json:"from"`
	To   string        `json:"to"`
	Sent time.Duration `json:"sent_ns"`
	// Arrived is when its last byte reached the socket of the receiver, or zero if that never happened.
	Arrived time.Duration `json:"arrived_ns,omitempty"`

	Name   string `json:"name,omitempty"`   // empty if only its size is known
	Status string `json:"status,omitempty"` // of a reply: see protocol.Answer.Head
	Bytes  int    `json:"bytes"`
	// Answers is the position of its request in the record, from 1. It is zero unless that was the only open request of the connection.
	Answers int `json:"answers,omitempty"`
	Body
}

// Write stores the record in a run directory. A record without messages gets no file.
func (r Record) Write(dir string) error {
	if len(r.Messages) == 0 {
		return nil
	}

	var file bytes.Buffer
	packer := gzip.NewWriter(&file)
	if err := errors.Join(json.NewEncoder(packer).Encode(r), packer.Close()); err != nil {
		return err
	}
	return harness.ReplaceFile(dir, FileName, file.Bytes())
}

// Read returns the record of a run directory. It is empty if the run has none.
func Read(dir string) (Record, error) {
	file, err := os.Open(filepath.Join(dir, FileName))
	if errors.Is(err, fs.ErrNotExist) {
		return Record{}, nil
	}
	if err != nil {
		return Record{}, err
	}
	defer file.Close()

	text, err := gzip.NewReader(file)
	if err != nil {
		return Record{}, err
	}
	var r Record
	if err := json.NewDecoder(text).Decode(&r); err != nil {
		return Record{}, err
	}
	return r, nil
}
