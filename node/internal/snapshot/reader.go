package snapshot

import (
	"errors"
	"fmt"
	"io"

	"raftlab/node/storage/vfs"
	"raftlab/raft"
)

// Read returns a reader of the state in a snapshot. The reader verifies all checksums: it returns only correct bytes, and io.EOF
// only at the end of a complete file. The store does not remove the snapshot before the reader is closed.
func (st *Store) Read(s raft.Snapshot) (io.ReadCloser, error) {
	r, err := st.read(s)
	if err != nil {
		return nil, err
	}
	return r, nil
}

func (st *Store) read(s raft.Snapshot) (*reader, error) {
	f, err := st.raw(s)
	if err != nil {
		return nil, err
	}
	explain := func(err error) error { return st.explain(f.kept.name, err) }
	r := &reader{raw: f, d: decoder{r: f.SectionReader}, explain: explain}
	if err = r.d.header(); err == nil && !sameSnapshot(r.d.snapshot, s) {
		err = r.d.damaged("the file has the header of another snapshot")
	}
	if err != nil {
		return nil, errors.Join(explain(err), f.Close())
	}
	return r, nil
}

// Raw returns a reader of the bytes of a snapshot file, and the size of the file. The reader verifies all checksums, as Read does. The
// store does not remove the snapshot before the reader is closed.
func (st *Store) Raw(s raft.Snapshot) (io.ReadCloser, int64, error) {
	r, err := st.read(s)
	if err != nil {
		return nil, 0, err
	}
	return &fileReader{reader: r, rest: r.d.raw}, r.raw.Size(), nil
}

// fileReader returns the bytes of a snapshot file, including headers and checksums.
type fileReader struct {
	*reader
	rest []byte // verified bytes that Read has not returned yet
}

func (r *fileReader) Read(b []byte) (int, error) {
	if len(r.rest) == 0 && r.err == nil {
		if _, r.err = r.d.chunk(); r.err == nil || r.err == io.EOF {
			r.rest = r.d.raw
		} else {
			r.err = r.explain(r.err)
		}
	}
	if len(r.rest) == 0 {
		return 0, r.err
	}
	n := copy(b, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

// IsLost reports whether err means that the file of a snapshot is damaged, missing or unreadable. The node must then take the
// snapshot again.
func IsLost(err error) bool { return errors.Is(err, ErrDamaged) || errors.Is(err, ErrUnreadable) }

// Verify reads a whole snapshot and returns an error if it is damaged.
func (st *Store) Verify(s raft.Snapshot) error {
	r, err := st.Read(s)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, r)
	return errors.Join(err, r.Close())
}

func (st *Store) raw(s raft.Snapshot) (*rawReader, error) {
	k, err := st.hold(s)
	if err != nil {
		return nil, err
	}
	f, size, err := st.open(k.name)
	if err != nil {
		st.release(k)
		if errors.Is(err, ErrNotExist) { // the store never removes a snapshot that is held
			err = st.explain(k.name, &damage{reason: "the file is missing"})
		}
		return nil, err
	}
	return &rawReader{SectionReader: io.NewSectionReader(f, 0, size), st: st, kept: k, file: f}, nil
}

type rawReader struct {
	*io.SectionReader
	st   *Store
	kept *kept
	file vfs.File
}

func (r *rawReader) Close() error {
	if r.file == nil {
		return nil
	}
	err := r.file.Close()
	r.file = nil
	r.st.release(r.kept)
	return err
}

type reader struct {
	raw     *rawReader
	d       decoder
	rest    []byte // data of the last chunk that Read has not returned yet
	err     error
	explain func(error) error // adds advice to an error about a damaged file
}

func (r *reader) Read(b []byte) (int, error) {
	for len(r.rest) == 0 && len(b) > 0 {
		if r.err == nil {
			r.rest, r.err = r.d.chunk()
		}
		if r.err != nil {
			r.err = r.explain(r.err)
			return 0, r.err
		}
	}
	n := copy(b, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

func (r *reader) Close() error { return r.raw.Close() }

// Decode reads and verifies a complete snapshot file from a stream. If `state` is not nil, Decode calls it with the description
// of the snapshot and a reader of its data.
func Decode(from io.Reader, state func(raft.Snapshot, io.Reader) error) (raft.Snapshot, error) {
	r := &reader{d: decoder{r: from}, explain: func(err error) error {
		var d *damage
		if errors.As(err, &d) && d.err == nil {
			return fmt.Errorf("%w: %w", ErrDamaged, err)
		}
		return err
	}}
	if err := r.d.header(); err != nil {
		return raft.Snapshot{}, r.explain(err)
	}
	if state != nil {
		if err := state(r.d.snapshot, r); err != nil {
			return r.d.snapshot, err
		}
	}
	_, err := io.Copy(io.Discard, r)
	return r.d.snapshot, err
}
