//go:build linux

package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"raftlab/internal/disk"
	"raftlab/internal/disk/diskfault"
)

const (
	traceInterval  = 2 * time.Millisecond // time between two searches for new threads
	failureTimeout = 5 * time.Second      // longest wait for the first call that fails
)

// runTrace applies disk faults to the processes of a container until stdin ends. Each line of stdin is a diskfault.Request.
func runTrace(container string, stdin io.Reader, stdout io.Writer) error {
	t := tracer{holder: holder{container: container}, disk: disk.New(os.TempDir()), traced: map[int]bool{}}
	if err := t.traceAll(); err != nil {
		return err
	}
	done := make(chan struct{})
	defer close(done)
	go func() {
		every := time.NewTicker(traceInterval)
		defer every.Stop()
		for {
			select {
			case <-every.C:
				_ = t.traceAll() // fails if the processes have ended
			case <-done:
				return
			}
		}
	}()
	err := disk.Answer(stdin, stdout, t.do)
	err = errors.Join(err, t.disk.Set(diskfault.Faults{}))
	time.Sleep(traceInterval) // the calls that already fail return in this time
	return err
}

type tracer struct {
	holder
	disk   *disk.Disk
	traced map[int]bool // by thread
}

// traceAll traces all threads that are not traced yet.
func (t *tracer) traceAll() error {
	if _, err := t.first(); err != nil {
		return err
	}
	for _, thread := range t.threads() {
		if t.traced[thread] {
			continue
		}
		err := t.disk.Trace(thread)
		if err != nil && !errors.Is(err, unix.ESRCH) && !ended(thread) {
			return fmt.Errorf("trace thread %d: %w", thread, explainPtrace(err))
		}
		t.traced[thread] = err == nil
	}
	return nil
}

// do returns after the first call has failed, if calls must fail. The node may then end, and the kernel ends the agent with it.
func (t *tracer) do(q diskfault.Request) (diskfault.Counters, error) {
	if q.Set == nil {
		return t.counters(), nil
	}
	before := t.disk.Counters().Failed
	if err := t.disk.Set(*q.Set); err != nil || q.Set.SyncError+q.Set.WriteError == "" {
		return t.counters(), err
	}
	until := time.Now().Add(failureTimeout)
	for ; t.disk.Counters().Failed == before && time.Now().Before(until); time.Sleep(time.Millisecond) {
	}
	return t.counters(), nil
}

func (t *tracer) counters() diskfault.Counters {
	c := t.disk.Counters()
	for _, pid := range t.processes() {
		maps, _ := os.ReadFile(fmt.Sprintf("/proc/%d/maps", pid)) // ignore the error: the process has ended
		memory, _ := os.Open(fmt.Sprintf("/proc/%d/mem", pid))    // ignore the error: each read then fails
		writes, unreadable := writesWithRing(string(maps), memory)
		c.Unseen, c.Unreadable = c.Unseen || writes, c.Unreadable || unreadable
		memory.Close()
	}
	return c
}

// writesWithRing reports whether a process has written files with io_uring. The process makes no system call for each of these writes: it
// stores an entry in memory that it shares with the kernel. Old entries stay there until the process overwrites them. The parameter `maps`
// is the content of /proc/PID/maps. Before Linux 6.10, other processes cannot read the shared memory, and `unreadable` is true.
func writesWithRing(maps string, memory io.ReaderAt) (writes, unreadable bool) {
	const (
		entriesOffset = 0x10000000 // IORING_OFF_SQES
		entrySize     = 64         // size of struct io_uring_sqe; its first byte is the opcode
	)
	for line := range strings.Lines(maps) {
		var from, to, offset int64
		var mode string
		_, _ = fmt.Sscanf(line, "%x-%x %s %x", &from, &to, &mode, &offset)
		if offset != entriesOffset || !strings.HasSuffix(line, "anon_inode:[io_uring]\n") {
			continue
		}
		entries := make([]byte, to-from)
		if _, err := memory.ReadAt(entries, from); err != nil {
			unreadable = true
			continue
		}
		for entry := range slices.Chunk(entries, entrySize) {
			// WRITEV, FSYNC, WRITE_FIXED, SYNC_FILE_RANGE, WRITE, WRITEV_FIXED
			writes = writes || slices.Contains([]byte{2, 3, 5, 8, 23, 61}, entry[0])
		}
	}
	return writes, unreadable
}
