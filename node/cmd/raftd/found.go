package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"raftlab/node/internal/wal"
	"raftlab/node/storage/vfs"
)

// readFound returns the nodes that this node had found before it restarted without a log. It must reach them again before it helps to start a
// cluster, because one of them may have started a cluster with the old agreement of this node; see founding.Options.Before.
func readFound(data string) ([]string, error) {
	name := filepath.Join(data, wal.FoundName)
	text, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	complete := strings.LastIndexByte(string(text), '\n') + 1 // a crash can leave a part of a line, which no other node has heard of
	if err == nil && complete < len(text) {
		err = os.Truncate(name, int64(complete))
	}
	if err != nil {
		return nil, fmt.Errorf("data directory %s: %w", data, err)
	}
	return strings.Fields(string(text[:complete])), nil
}

// storeFound adds the nodes to those that readFound returns. `stored` are there already.
func storeFound(data string, stored, nodes []string) error {
	text := ""
	for _, address := range nodes {
		if !slices.Contains(stored, address) {
			text += address + "\n"
		}
	}
	if text == "" {
		return nil
	}
	err := vfs.OS{}.MkdirAll(data)
	if err == nil {
		var file *os.File
		if file, err = os.OpenFile(filepath.Join(data, wal.FoundName), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600); err == nil {
			_, err = file.WriteString(text)
			err = errors.Join(err, file.Sync(), file.Close(), vfs.OS{}.SyncDir(data))
		}
	}
	if err != nil {
		return fmt.Errorf("cannot save the list of bootstrap nodes: %w", err)
	}
	return nil
}
