//go:build linux

package endurance

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"raftlab/internal/harness/control"
	"raftlab/internal/harness/polling"
	"raftlab/internal/testenv"
)

// Another program fills the disk of a follower, then the disk of the leader. Each disk is a small tmpfs. While a disk is
// full, the other nodes must serve clients, and no acknowledged write may be lost. The node with the full disk must recover
// when its disk has room again.
func TestAFullDiskDoesNotStopTheCluster(t *testing.T) {
	testenv.Long(t)
	if kind := os.Getenv("RAFTLAB_BACKEND"); kind != "" && kind != "process" {
		t.Skip("this test works only with nodes that run as processes: unset RAFTLAB_BACKEND")
	}
	dir := t.TempDir()
	disks := map[string]string{}
	for _, node := range []string{"n1", "n2", "n3"} {
		disks[node] = filepath.Join(dir, node, "data")
		mount(t, disks[node])
	}
	w := start(t, config{nodes: 3, clients: 8, rate: 400, dir: dir})
	w.awaitServed(50)
	leader, _, err := polling.AwaitLeader(patient(t), w, w.system)
	w.must(err)
	var follower string
	for _, node := range control.Names(w) {
		if node != leader {
			follower = node
		}
	}
	w.fill(follower, disks[follower])
	w.fill(leader, disks[leader])
	w.settle()
}

// fill fills the disk of a node, waits until the cluster serves clients, and frees the disk. Then fill waits until the node has
// caught up.
func (w *cluster) fill(node, disk string) {
	w.t.Helper()
	began := time.Now()
	written := exhaust(w.t, filepath.Join(disk, "ballast"))
	before := w.status(node).Applied
	// The log allocates disk space in advance. The node notices the full disk only when the log has used up this space.
	w.eventually(patience, func() (bool, string) {
		w.put("big", make([]byte, 512<<10))
		failed := w.metric(node, "raft_disk_failed")
		return failed == 1, fmt.Sprintf("%s does not report that its disk is full", node)
	})
	w.awaitServed(100)
	leader, _, err := polling.AwaitLeader(patient(w.t), w, w.system)
	w.must(err)
	w.t.Logf("filled the disk of %s with %d KiB at applied index %d; the leader is now %s; clients were served within %v", node, written>>10, before, leader, time.Since(began).Round(time.Millisecond))
	w.must(os.Remove(filepath.Join(disk, "ballast")))
	began = time.Now()
	w.eventually(patience, func() (bool, string) {
		return w.metric(node, "raft_disk_failed") == 0, node + " still reports a full disk"
	})
	target := w.status(leader).Applied
	w.eventually(patience, func() (bool, string) {
		now := w.status(node).Applied
		return now >= target, fmt.Sprintf("%s has applied %d of %d entries", node, now, target)
	})
	w.t.Logf("%s caught up %v after its disk had free space again", node, time.Since(began).Round(time.Millisecond))
	w.awaitServed(50)
}

const diskBytes = 64 << 20

func mount(t *testing.T, dir string) {
	t.Helper()
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprintf("size=%d,mode=0755", diskBytes)); err != nil {
		testenv.Require(t, fmt.Errorf("cannot mount a small tmpfs: %w; run the test as root, with CAP_SYS_ADMIN", err))
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, syscall.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
}

// exhaust writes a file until the disk is full.
func exhaust(t *testing.T, path string) (written int64) {
	t.Helper()
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for size := 1 << 20; size >= 512; {
		n, err := f.Write(make([]byte, size))
		written += int64(n)
		switch {
		case errors.Is(err, syscall.ENOSPC):
			size /= 2
		case err != nil:
			t.Fatal(err)
		}
	}
	return written
}
