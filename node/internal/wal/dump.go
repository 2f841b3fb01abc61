package wal

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"

	"raftlab/node/storage/vfs"
)

// Dump prints all records of the log in a directory, one per line, including records after damaged bytes. Dump takes no
// lock and changes no file.
func Dump(fsys vfs.FS, dir string, w io.Writer) error {
	found, err := list(fsys, dir)
	if err != nil {
		return err
	}
	out := bufio.NewWriter(w)
	if inUse, err := isInUse(fsys, dir); err == nil && inUse {
		fmt.Fprintln(out, "# in use: a node uses this log, and may be writing to it")
	}
	for _, number := range found.segments {
		name := segmentName(number)
		data, err := readSegment(fsys, filepath.Join(dir, name))
		if errors.Is(err, fs.ErrNotExist) {
			fmt.Fprintf(out, "%s was deleted before it could be read\n", name)
			continue
		}
		if err != nil {
			return err
		}
		var prev uint32
		for at := 0; at < len(data); {
			r, size, ok := parse(data[at:])
			if !ok {
				if rest := data[at:min(at+recordAlign, len(data))]; string(rest) != string(make([]byte, len(rest))) {
					fmt.Fprintf(out, "%s %8d ?          % x\n", name, at, rest)
				}
				at += recordAlign
				continue
			}
			note := ""
			if r.prev != prev && r.kind != recordSegment {
				note = " (does not continue the previous record)"
			}
			if r.more {
				note += " (the batch continues)"
			}
			fmt.Fprintf(out, "%s %8d %-8v term %d index %d, file durable up to byte %d, payload of %d bytes%s\n", name, at, r.kind, r.term, r.index, r.synced, len(r.payload), note)
			prev = r.crc
			at += size
		}
	}
	return out.Flush()
}
