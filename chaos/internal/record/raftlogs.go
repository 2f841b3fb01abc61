package record

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"raftlab/harness"
	"raftlab/linearizability"
)

// This file stores the Raft logs that the lab has read from the nodes.

// raftLogFile contains the range of a node's Raft log that the lab has read after the last heal: first the range, then one line for each
// write.
const raftLogFile = "entries.jsonl"

// raftRange is the first line of a raftLogFile.
type raftRange struct {
	From uint64 `json:"from"`
	To   uint64 `json:"to"`
}

// raftEntry is a further line of a raftLogFile.
type raftEntry struct {
	Index uint64               `json:"index"`
	Term  uint64               `json:"term,omitempty"`
	Kind  linearizability.Kind `json:"kind"`
	Key   string               `json:"key"`
	Value string               `json:"value,omitempty"`
}

func writeRaftLog(dir *harness.RunDir, log linearizability.Log) error {
	at, err := dir.Node(log.Node)
	if err != nil {
		return err
	}

	var text bytes.Buffer
	lines := json.NewEncoder(&text)
	err = lines.Encode(raftRange{log.From, log.To})
	for _, e := range log.Entries {
		err = errors.Join(err, lines.Encode(raftEntry(e)))
	}
	return errors.Join(err, harness.ReplaceFile(at, raftLogFile, text.Bytes()))
}

// readRaftLogs reads the Raft logs in the order of the names of their nodes.
func readRaftLogs(dir string) (logs []linearizability.Log, err error) {
	nodes, err := os.ReadDir(filepath.Join(dir, "nodes"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}

	for _, node := range nodes {
		file, missing := harness.OpenFile(dir, filepath.Join("nodes", node.Name(), raftLogFile))
		if errors.Is(missing, fs.ErrNotExist) {
			continue
		}
		if missing != nil {
			return nil, missing
		}

		log, unread := readRaftLog(node.Name(), file)
		file.Close()
		if unread != nil {
			return nil, fmt.Errorf("%s: %w", file.Name(), unread)
		}
		logs = append(logs, log)
	}
	return logs, err
}

func readRaftLog(node string, from io.Reader) (linearizability.Log, error) {
	lines := json.NewDecoder(bufio.NewReader(from))
	var all raftRange
	if err := lines.Decode(&all); err != nil {
		return linearizability.Log{}, err
	}

	log := linearizability.Log{Node: node, From: all.From, To: all.To}
	for {
		var e raftEntry
		err := lines.Decode(&e)
		if errors.Is(err, io.EOF) {
			return log, nil
		}
		if err != nil {
			return log, err
		}
		log.Entries = append(log.Entries, linearizability.LogEntry(e))
	}
}
