package server

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"raftlab/node"
	"raftlab/node/storage/wal"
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
	fake.status = func(s node.Status) node.Status {
		s.DiskErr = wal.ErrLost
		s.Configuration.Members = []raft.Member{{ID: s.ID, Address: s.Address}, {ID: 2, Address: other.Listener.Addr().String()}}
		return s
	}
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
