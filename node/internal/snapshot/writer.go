package snapshot

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"raftlab/node/storage/vfs"
	"raftlab/raft"
)

// syncEvery is the number of bytes between two fsyncs of a snapshot. With a single fsync at the end, the kernel might write
// gigabytes at once, and every fsync of the log would have to wait.
const syncEvery = 8 << 20

// Writer writes the state of one snapshot. Only one goroutine may use a Writer. At the end, the caller must call Commit or Abort.
// Abort after Commit has no effect.
type Writer struct {
	st       *Store
	snapshot raft.Snapshot
	temp     string
	file     vfs.File
	at       int64 // number of bytes written
	synced   int64
	chunk    []byte // the next chunk, which is not written yet
	crc      uint32
	chunks   uint64
	bytes    uint64
	err      error // the first failure, or ErrClosed
}

// Take creates a snapshot, and calls `write` to get its state. If Take returns nil, the snapshot is durable, and it is the latest
// snapshot of the store.
func (st *Store) Take(s raft.Snapshot, write func(io.Writer) error) error {
	w, err := st.Create(s)
	if err != nil {
		return err
	}
	if err := write(w); err != nil {
		w.Abort()
		return err
	}
	return w.Commit()
}

// Create returns a Writer for a new snapshot. Create returns ErrOlder if the store already has a newer snapshot.
func (st *Store) Create(s raft.Snapshot) (*Writer, error) {
	header, err := appendHeader(nil, s)
	if err != nil {
		return nil, err
	}
	w, err := st.create(s)
	if err != nil {
		return nil, err
	}
	err = w.putHeader(header)
	if err != nil {
		w.Abort()
		return nil, err
	}
	return w, nil
}

func (w *Writer) putHeader(header []byte) error {
	w.crc = binary.BigEndian.Uint32(header[len(header)-4:])
	w.chunk = make([]byte, chunkHead, 4<<10) // grows up to chunkHead+maxChunk bytes for a large snapshot
	return w.put(header)
}

// create creates the temporary file of a snapshot, with a name that the Store has not used before.
func (st *Store) create(s raft.Snapshot) (*Writer, error) {
	st.mu.Lock()
	defer st.mu.Unlock()
	if err := st.refuseOlder(s); err != nil {
		return nil, err
	}
	st.created++
	w := &Writer{st: st, snapshot: s, temp: fmt.Sprintf("%d-%s%s", st.created, fileName(s), tempSuffix)}
	var err error
	if w.file, err = st.createFile(w.temp); err != nil {
		return nil, fmt.Errorf("snapshot: create: %w", err)
	}
	return w, nil
}

// put appends bytes to the file of the snapshot.
func (w *Writer) put(b []byte) error {
	if w.err != nil {
		return w.err
	}
	if _, err := w.file.WriteAt(b, w.at); err != nil {
		w.err = fmt.Errorf("snapshot: write %s: %w", w.temp, err)
		return w.err
	}
	if w.at += int64(len(b)); w.at-w.synced >= syncEvery {
		return w.sync()
	}
	return nil
}

func (w *Writer) sync() error {
	if err := w.file.Sync(); err != nil {
		w.err = fmt.Errorf("snapshot: sync %s: %w", w.temp, err)
		return w.err
	}
	w.synced = w.at
	return nil
}

// Write implements io.Writer. The written state is durable after Commit.
func (w *Writer) Write(b []byte) (int, error) {
	total := len(b)
	for len(b) > 0 {
		if w.err != nil {
			return total - len(b), w.err
		}
		n := min(len(b), chunkHead+maxChunk-len(w.chunk))
		w.chunk = append(w.chunk, b[:n]...)
		b = b[n:]
		if len(w.chunk) == chunkHead+maxChunk {
			if err := w.flush(); err != nil {
				return total - len(b), err
			}
		}
	}
	return total, nil
}

func (w *Writer) flush() error {
	data := w.chunk[chunkHead:]
	if len(data) == 0 {
		return w.err
	}
	binary.BigEndian.PutUint32(w.chunk, uint32(len(data)))
	w.crc = chunkSum(w.crc, w.chunk[:4], data)
	binary.BigEndian.PutUint32(w.chunk[4:], w.crc)
	w.chunks++
	w.bytes += uint64(len(data))
	err := w.put(w.chunk)
	w.chunk = w.chunk[:chunkHead]
	return err
}

// Commit makes the snapshot durable, and makes it the latest snapshot of the store. If Commit fails, the previous snapshot stays the
// latest. However, the file of the new snapshot may be complete, and the next Open then uses it.
func (w *Writer) Commit() error {
	err := w.flush()
	if err == nil {
		err = w.put(appendFooter(nil, w.crc, w.chunks, w.bytes))
	}
	if err != nil {
		w.Abort()
		return err
	}
	if err = w.close(); err == nil {
		err = w.st.publish(w.temp, w.snapshot)
	}
	if err != nil {
		// If only the last fsync of the directory has failed, the file already has its final name, so discard has no effect.
		w.st.discard(w.temp)
	}
	return err
}

// close makes the content of the temporary file durable and closes the file.
func (w *Writer) close() error {
	err := w.truncate()
	if err == nil {
		err = w.sync()
	}
	if err != nil {
		w.Abort()
		return err
	}
	err = w.file.Close()
	w.file, w.err = nil, ErrClosed
	return err
}

// truncate removes the bytes after the end of the snapshot. Such bytes exist if the store wrote the snapshot into the reserve file.
func (w *Writer) truncate() error {
	size, err := w.file.Size()
	if err == nil && size > w.at {
		err = w.file.Truncate(w.at)
	}
	if err != nil {
		return fmt.Errorf("snapshot: truncate %s: %w", w.temp, err)
	}
	return nil
}

func (w *Writer) Abort() {
	if w.file == nil {
		return
	}
	_ = w.file.Close()
	w.st.discard(w.temp)
	w.file, w.err = nil, ErrClosed
}

// Stage reads a snapshot that another node sends, and makes it durable under a temporary name until Publish or Discard. Stage
// refuses a snapshot that is damaged, incomplete or different from the expected one. If `check` is not nil, Stage calls it with
// the state, and refuses the snapshot if `check` returns an error.
func (st *Store) Stage(r io.Reader, want raft.Snapshot, check func(state io.Reader) error) error {
	w, err := st.create(want)
	if err != nil {
		return err
	}
	defer w.Abort()
	d := decoder{r: r}
	if err := d.header(); err != nil {
		return explainReceived(err)
	}
	if !sameSnapshot(d.snapshot, want) {
		return fmt.Errorf("%w: the stream contains another snapshot: last entry %d of term %d, configuration from entry %d; want last entry %d of term %d, configuration from entry %d",
			ErrDamaged, d.snapshot.Index, d.snapshot.Term, d.snapshot.ConfigurationIndex, want.Index, want.Term, want.ConfigurationIndex)
	}
	for {
		if err := w.put(d.raw); err != nil {
			return err
		}
		_, err := d.chunk()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return explainReceived(err)
		}
	}
	if err := w.put(d.raw); err != nil { // the footer
		return err
	}
	if check != nil {
		if err := w.check(check); err != nil {
			return fmt.Errorf("snapshot: the received snapshot cannot be restored: %w; nothing was kept", err)
		}
	}
	if err := w.close(); err != nil {
		return err
	}
	st.mu.Lock()
	defer st.mu.Unlock()
	older, ok := st.staged[fileName(want)]
	if ok {
		_ = st.dispose(older.temp)
	}
	st.staged[fileName(want)] = staged{w.temp, older.times + 1}
	return nil
}

func (w *Writer) check(check func(io.Reader) error) error {
	r := &reader{d: decoder{r: io.NewSectionReader(w.file, 0, w.at)}, explain: func(err error) error { return err }}
	if err := r.d.header(); err != nil {
		return err
	}
	return check(r)
}

// explainReceived adds an explanation to an error from a received stream. The result is ErrDamaged only if the bytes are wrong,
// not if the connection failed.
func explainReceived(err error) error {
	var d *damage
	if errors.As(err, &d) && d.err == nil {
		return fmt.Errorf("%w: error in the received stream %w; nothing was kept", ErrDamaged, err)
	}
	return fmt.Errorf("snapshot: error in the received stream %w; nothing was kept", err)
}
