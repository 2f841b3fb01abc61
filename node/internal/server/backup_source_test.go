package server

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"raftlab/node"
	"raftlab/node/internal/kv"
	"raftlab/node/internal/wal"
	"raftlab/raft"
)

// The member has restarted on a full disk, so it has applied none of the acknowledged writes in its log.
func TestABackupFromMemoryDoesNotOverlookAMemberWithAFullDisk(t *testing.T) {
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == backupPath {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		_ = json.NewEncoder(w).Encode(statusReply{ID: hexID(2), Last: 1000, DiskError: "the disk is full"})
	}))
	defer other.Close()

	m, fake := startFake(t, nil)
	fake.changeStatus(func(s node.Status) node.Status {
		s.DiskErr = wal.ErrLost
		s.Configuration.Members = []raft.Member{{ID: s.ID, Address: s.Address}, {ID: 2, Address: other.Listener.Addr().String()}}
		return s
	})
	do(t, m, "GET", backupPath, "").wantError(t, 503, "backup_failed")
}

func TestOnlyABackupWithoutAMajorityPointsToAStaleOne(t *testing.T) {
	for err, want := range map[error]bool{node.ErrNoLeader: true, context.DeadlineExceeded: true, node.ErrStopped: false} {
		message := backupFailed(err).message
		if strings.Contains(message, backupPath+"?consistency=stale") != want {
			t.Errorf("%v: got %q", err, message)
		}
	}
}

// readStaleBackupAfter opens a stale backup, and returns the error of reading it after some writes of half a MiB.
func readStaleBackupAfter(t *testing.T, m *member, writes int) error {
	value := strings.Repeat("v", kv.ValueBytesMax/2)
	do(t, m, "PUT", "/k", value).want(t, 200)

	x := &exchange{r: httptest.NewRequest("GET", backupPath, nil)}
	file, f := m.server.admin.openBackup(t.Context(), x, parameters{stale: true, timeout: requestTimeout})
	if f != nil {
		t.Fatal(f.message)
	}
	defer file.Close()

	for range writes {
		do(t, m, "PUT", "/k", value).want(t, 200)
	}
	_, err := io.CopyN(io.Discard, file, file.size)
	return err
}

func withLittleMemory(c *Config) { c.LargeValuesMax = kv.ValueBytesMax }

func TestASlowStaleBackupOfAHealthyNodeOutlastsWrites(t *testing.T) {
	err := readStaleBackupAfter(t, startOne(t, withLittleMemory), 3)
	if err != nil {
		t.Error(err)
	}
}

func TestABackupFromMemoryEndsBeforeItKeepsTooManyOldValues(t *testing.T) {
	m, fake := startFake(t, withLittleMemory)
	fake.backup = func(_, _ context.Context) (raft.Snapshot, io.ReadCloser, int64, error) {
		return raft.Snapshot{}, nil, 0, node.ErrDiskFull
	}

	for writes, want := range map[int]error{1: nil, 3: errDataChanged} {
		err := readStaleBackupAfter(t, m, writes)
		if !errors.Is(err, want) {
			t.Errorf("after %d writes, the backup ended with %v, want %v", writes, err, want)
		}
	}
}
