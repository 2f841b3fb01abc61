package main

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"raftlab/node/internal/snapshot"
	"raftlab/node/storage"
	"raftlab/node/storage/vfs"
	"raftlab/raft"
)

const withoutTerminal = "add -T to docker compose exec or run, and omit -t with docker, kubectl or ssh"

// errTerminal refuses a terminal, which changes line ends and mixes messages into the data.
var errTerminal = errors.New("a terminal would corrupt the backup, so use a file or a pipe: " + withoutTerminal)

// destination is where raftd backup writes. Only a regular file is ever replaced. A link is followed, and everything else is a stream.
type destination struct {
	path    string
	special bool      // the path is a pipe or a character device
	stdout  io.Writer // nil unless the backup goes to the standard output
}

func (d destination) isStream() bool { return d.special || d.stdout != nil }

func destinationOf(name string, stdout io.Writer) (destination, error) {
	if name == "-" {
		return destination{stdout: stdout}, nil
	}
	info, err := os.Stat(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return destination{}, fmt.Errorf("--out: %w", err)
	case isFileOf(stdout, info): // such as /dev/stdout
		return destination{stdout: stdout}, nil
	case info.IsDir():
		return destination{}, fmt.Errorf("--out %s is a directory; add a file name", name)
	case info.Mode()&(fs.ModeNamedPipe|fs.ModeCharDevice) != 0:
		return destination{path: name, special: true}, nil
	case !info.Mode().IsRegular():
		return destination{}, fmt.Errorf("--out %s is a block device or a socket; use a file, a pipe, or - for stdout", name)
	}
	for { // ends, because os.Stat has found no loop of links; the last target need not exist
		target, err := os.Readlink(name)
		if err != nil {
			return destination{path: name}, nil
		}
		if dir, _ := filepath.Split(name); !filepath.IsAbs(target) {
			target = dir + target // filepath.Join would resolve .. without following the links in dir
		}
		name = target
	}
}

func isFileOf(w io.Writer, info fs.FileInfo) bool {
	file, ok := w.(*os.File)
	if !ok {
		return false
	}
	own, err := file.Stat()
	return err == nil && os.SameFile(own, info)
}

// save copies and checks a backup, and returns its size in bytes.
func (d destination) save(ctx context.Context, overwrite bool, from io.Reader) (raft.Snapshot, int64, error) {
	if !d.isStream() {
		return storage.SaveBackup(vfs.OS{}, d.path, overwrite, from)
	}
	// Nothing interrupts the opening of a pipe without a reader, or a write to a full standard output. After a timeout, the end of the
	// process therefore ends this goroutine.
	var s raft.Snapshot
	var size byteCount
	done := make(chan error, 1)
	go func() {
		var err error
		s, err = d.stream(io.TeeReader(from, &size))
		done <- err
	}()
	select {
	case err := <-done:
		return s, int64(size), err
	case <-ctx.Done():
		return raft.Snapshot{}, 0, errors.New("--timeout expired: the node is too slow, or nothing is reading from --out")
	}
}

func (d destination) stream(from io.Reader) (raft.Snapshot, error) {
	if d.stdout != nil {
		return copyBackup(d.stdout, from)
	}
	to, err := os.OpenFile(d.path, os.O_WRONLY, 0)
	if err != nil {
		return raft.Snapshot{}, err
	}
	s, err := copyBackup(to, from)
	return s, errors.Join(err, to.Close())
}

func copyBackup(to io.Writer, from io.Reader) (raft.Snapshot, error) {
	if isTerminal(to) {
		return raft.Snapshot{}, errTerminal
	}
	return snapshot.Decode(io.TeeReader(from, to), nil)
}

// receives reports whether text that is written to w would end up in the backup, as after 2>&1.
func (d destination) receives(w io.Writer) bool {
	info, err := os.Stat(d.path)
	if file, ok := d.stdout.(*os.File); ok {
		info, err = file.Stat()
	}
	return err == nil && isFileOf(w, info)
}

type byteCount int64

func (n *byteCount) Write(b []byte) (int, error) {
	*n += byteCount(len(b))
	return len(b), nil
}

// gzipMagic begins each gzip file (RFC 1952 §2.3.1).
const gzipMagic = "\x1f\x8b"

// messagePrefix begins each error and warning of raftd.
const messagePrefix = "raftd: "

// packers has the first bytes of the formats that raftd does not unpack, and a command that does.
var packers = map[string]string{"\x28\xb5\x2f\xfd": "zstd -dc", "\xfd7zXZ": "xz -dc", "BZh": "bzip2 -dc", "\x04\x22\x4d\x18": "lz4 -dc", "PK\x03\x04": "unzip -p"}

// openBackup opens a file, a pipe or the standard input, and unpacks gzip.
func openBackup(name string) (_ io.ReadCloser, err error) {
	file := os.Stdin
	if name != "-" {
		if file, err = os.Open(name); err != nil {
			return nil, err
		}
	}
	if isTerminal(file) {
		return nil, errors.Join(errTerminal, file.Close())
	}

	content := bufio.NewReader(file)
	if _, err := content.Peek(1); err == io.EOF && name == "-" {
		return nil, errors.New("stdin is empty; check the command that pipes the backup in")
	}
	backup, err := unpacked(content)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", name, err), file.Close())
	}
	return struct {
		io.Reader
		io.Closer
	}{backup, file}, nil
}

func unpacked(from *bufio.Reader) (io.Reader, error) {
	head, err := from.Peek(8)
	if err != nil && err != io.EOF {
		return nil, err
	}
	if bytes.HasPrefix(head, []byte(messagePrefix)) { // a terminal has sent the refusal into the file, where the user has not seen it
		return nil, errors.New("the file starts with a raftd message instead of a backup; read it, then back up again without a terminal: " + withoutTerminal)
	}
	for magic, command := range packers {
		if bytes.HasPrefix(head, []byte(magic)) {
			return nil, fmt.Errorf("the file is compressed, but not with gzip; use %s FILE | raftd restore --in - …", command)
		}
	}
	if bytes.HasPrefix(head, []byte(gzipMagic)) {
		return gzip.NewReader(from)
	}
	return from, nil
}
