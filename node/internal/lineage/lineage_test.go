package lineage_test

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"

	"raftlab/internal/node/faultfs"
	"raftlab/node/internal/lineage"
	"raftlab/node/storage/vfs"
	"raftlab/raft"
)

var starts lineage.Start

// open starts a node on a directory. The node is in term 3 and has entries up to the given index.
func open(t *testing.T, dir string, last raft.Index) *lineage.Store {
	t.Helper()
	starts++
	s, err := lineage.Open(vfs.OS{}, dir, starts, 7, lineage.LogEnd{Term: 3, Last: last})
	if err == nil {
		err = s.Undurable()
	}
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func copied(t *testing.T, dir string) string {
	t.Helper()
	to := filepath.Join(t.TempDir(), "copy")
	if err := os.CopyFS(to, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	return to
}

// admit connects a node to a peer, and returns the answer of the peer. The peer is the leader of the given term. The node has
// sent this peer an acknowledgement of all entries up to `match`.
func admit(t *testing.T, peer, node *lineage.Store, term raft.Term, match raft.Index) error {
	t.Helper()
	a, err := lineage.ParseAnnouncement(node.Announce())
	if err != nil {
		t.Fatal(err)
	}
	return peer.Admit(1, a, func() error { return a.CheckProgress(term, match) })
}

func TestRestartedNodeIsAdmitted(t *testing.T) {
	dir, peer := t.TempDir(), open(t, t.TempDir(), 1)
	for range 50 {
		node := open(t, dir, 9)
		if err := admit(t, peer, node, 3, 9); err != nil || node.Copied() {
			t.Fatalf("after a normal restart, Copied returns %t, want false; the peer returns the error %v, want none", node.Copied(), err)
		}
	}
}

func TestOlderCopyIsRefused(t *testing.T) {
	dir, peerDir := t.TempDir(), t.TempDir()
	peer := open(t, peerDir, 1)
	if err := admit(t, peer, open(t, dir, 9), 3, 9); err != nil {
		t.Fatal(err)
	}
	backup := copied(t, dir)
	if err := admit(t, peer, open(t, dir, 9), 3, 9); err != nil {
		t.Fatal(err)
	}
	peer = open(t, peerDir, 1) // the peer must remember the start ids after its own restart
	for range 3 {
		if err := admit(t, peer, open(t, backup, 9), 3, 0); !errors.Is(err, lineage.ErrOutdated) {
			t.Fatalf("the peer returns %v for an older copy of a directory, want ErrOutdated", err)
		}
	}
	if err := admit(t, peer, open(t, dir, 9), 3, 9); err != nil {
		t.Fatalf("after the peer refused an older copy, it also refuses the original directory: %v", err)
	}
}

// The first node of a cluster leads alone on a copy from the time before the others joined.
func TestAnOlderCopyIsRefusedAfterManyStartsWithoutTheOthers(t *testing.T) {
	for _, later := range []int{1, 20} { // starts of the original after the copy
		dir, peer := t.TempDir(), open(t, t.TempDir(), 1)
		open(t, dir, 1)
		backup := copied(t, dir)
		for range later {
			if err := admit(t, peer, open(t, dir, 9), 3, 9); err != nil {
				t.Fatal(err)
			}
		}
		for range 100 {
			open(t, backup, 20)
		}
		if err := admit(t, peer, open(t, backup, 20), 4, 0); !errors.Is(err, lineage.ErrOutdated) {
			t.Errorf("the peer knows %d starts after the copy, and returns %v for the copy, want ErrOutdated", later, err)
		}
	}
}

func TestDirectoryThatLostAcknowledgedEntriesIsRefused(t *testing.T) {
	dir, peer := t.TempDir(), open(t, t.TempDir(), 1)
	if err := admit(t, peer, open(t, dir, 9), 3, 9); err != nil {
		t.Fatal(err)
	}
	if err := admit(t, peer, open(t, dir, 8), 3, 9); !errors.Is(err, lineage.ErrOutdated) {
		t.Fatalf("the node lost entry 9, which it had acknowledged, but the peer returns %v, want ErrOutdated", err)
	}
	if err := admit(t, peer, open(t, dir, 20), 4, 0); !errors.Is(err, lineage.ErrOutdated) {
		t.Fatalf("the node restarted on the directory that had lost an entry, and the peer returns %v, want ErrOutdated again", err)
	}
}

func TestMembersThatConnectAtTheSameTimeAreAllRemembered(t *testing.T) {
	peer := open(t, t.TempDir(), 1)
	refuse := func() error {
		for range 100 {
			runtime.Gosched() // lets other members connect during the check, if the peer allows this
		}
		return lineage.ErrOutdated
	}
	member := func(id raft.ID) lineage.Announcement {
		return lineage.Announcement{Count: 1, Recent: []lineage.Start{lineage.Start(id)}}
	}
	const members = 30
	var connecting sync.WaitGroup
	for id := range raft.ID(members) {
		connecting.Go(func() { _ = peer.Admit(id+10, member(id+10), refuse) })
	}
	connecting.Wait()
	for id := range raft.ID(members) {
		if err := peer.Admit(id+10, member(id+10), func() error { return nil }); !errors.Is(err, lineage.ErrOutdated) {
			t.Errorf("the peer had refused member %v, and then returned %v, want ErrOutdated again", id+10, err)
		}
	}
}

func TestNodeMayLackEntriesThatALaterLeaderReplaced(t *testing.T) {
	a := lineage.Announcement{LogEnd: lineage.LogEnd{Term: 5, Last: 2}}
	if err := a.CheckProgress(4, 9); err != nil {
		t.Errorf("CheckProgress refuses a node that lacks entries of term 4, although a leader of term 5 has replaced them: %v", err)
	}
	if err := a.CheckProgress(6, 1); !errors.Is(err, lineage.ErrOutdated) {
		t.Errorf("the node acknowledged an entry in term 6, but its directory is in term 5: CheckProgress returns %v, want ErrOutdated", err)
	}
	if err := a.CheckProgress(6, 0); err != nil {
		t.Errorf("CheckProgress refuses a node that has acknowledged no entry in term 6: %v", err)
	}
}

func TestCopiedDataDirectoryStaysMarkedUntilTheNodeCatchesUp(t *testing.T) {
	dir := t.TempDir()
	open(t, dir, 1)
	moved := filepath.Join(filepath.Dir(dir), "moved")
	if err := os.Rename(dir, moved); err != nil {
		t.Fatal(err)
	}
	if open(t, moved, 1).Copied() {
		t.Error("Copied is true for a directory that was only renamed")
	}
	dir = copied(t, moved)
	open(t, dir, 1)
	node := open(t, dir, 1)
	if !node.Copied() {
		t.Fatal("Copied is false after the second start on a copied directory")
	}
	if err := node.Confirm(lineage.LogEnd{Term: 4, Last: 9}); err != nil || open(t, dir, 1).Copied() {
		t.Errorf("after the node has caught up and restarted, Copied is still true, or Confirm returned an error: %v", err)
	}
}

// If a node announced a start id that is not in its lineage file, the other members would refuse the node after its next restart.
func TestAStartThatIsNotDurableIsNotAnnounced(t *testing.T) {
	dir := t.TempDir()
	open(t, dir, 1)
	for _, fails := range []faultfs.Op{faultfs.OpCreate, faultfs.OpWrite, faultfs.OpSync, faultfs.OpRename} {
		full := faultfs.Hook{FS: vfs.OS{}, Before: func(op faultfs.Op, _ string) error {
			if op == fails {
				return syscall.ENOSPC
			}
			return nil
		}}
		s, err := lineage.Open(full, dir, 77, 7, lineage.LogEnd{Term: 3, Last: 1})
		if err != nil || !errors.Is(s.Undurable(), syscall.ENOSPC) || s.Announce() != "" {
			t.Errorf("if %s fails, Open returns %v and the node announces %q; want no error and no announcement", fails, err, s.Announce())
		}
	}
	if open(t, dir, 1).Copied() {
		t.Error("after a failed write of the lineage file, Copied is true at the next start, although the directory was not copied")
	}
}

// A node on an older copy of its data directory must announce that it was refused. Otherwise, another member could admit it, and close the
// stream of the node that has the same id and a newer copy.
func TestNodeThatWasRefusedAnnouncesThisOnAFullDisk(t *testing.T) {
	dir := t.TempDir()
	if err := open(t, dir, 1).Refuse("it lacks entry 2"); err != nil {
		t.Fatal(err)
	}
	full := faultfs.Hook{FS: vfs.OS{}, Before: func(op faultfs.Op, _ string) error {
		if op == faultfs.OpCreate {
			return syscall.ENOSPC
		}
		return nil
	}}
	s, err := lineage.Open(full, dir, 77, 7, lineage.LogEnd{Term: 3, Last: 1})
	if err != nil || !errors.Is(s.Undurable(), syscall.ENOSPC) {
		t.Fatalf("on a full disk, Open returned the error %v, want no error and ENOSPC from Undurable", err)
	}
	if a, err := lineage.ParseAnnouncement(s.Announce()); err != nil || !a.Outdated {
		t.Errorf("the node announces %q (error %v), want Outdated", s.Announce(), err)
	}
}

// An operator may recover a lost cluster from an outdated directory. The recovered cluster has a new id, so the refusal in the old
// cluster must no longer count.
func TestNewClusterForgetsThatADirectoryWasOutdated(t *testing.T) {
	dir := t.TempDir()
	refused := open(t, dir, 1)
	if err := refused.Refuse("it lacks entry 2"); err != nil {
		t.Fatal(err)
	}
	if a, err := lineage.ParseAnnouncement(refused.Announce()); err != nil || !a.Outdated {
		t.Errorf("after a peer refused the directory, the node announces %+v (error %v), want Outdated", a, err)
	}
	if open(t, dir, 1).Outdated() == "" {
		t.Error("after a restart, Outdated no longer reports that a peer refused the directory")
	}
	s, err := lineage.Open(vfs.OS{}, dir, 99, 8, lineage.LogEnd{Term: 3, Last: 1})
	if err != nil || s.Outdated() != "" {
		t.Errorf("in a new cluster, Outdated still reports the refusal in the old cluster: %q, %v", s.Outdated(), err)
	}
}

// A node on an older copy of its directory has caught up while one peer was down. The peer must admit the node, although the lineage of
// the node lacks the start id that the peer has stored.
func TestCopyThatHasCaughtUpIsAdmitted(t *testing.T) {
	dir, peer := t.TempDir(), open(t, t.TempDir(), 1)
	open(t, dir, 5)
	backup := copied(t, dir)
	if err := admit(t, peer, open(t, dir, 9), 3, 0); err != nil {
		t.Fatal(err)
	}
	node := open(t, backup, 5)
	if err := node.Confirm(lineage.LogEnd{Term: 3, Last: 10}); err != nil {
		t.Fatal(err)
	}
	later := copied(t, backup)
	if err := admit(t, peer, open(t, backup, 10), 3, 0); err != nil {
		t.Errorf("the peer refuses a node that has caught up: %v", err)
	}
	if err := admit(t, peer, open(t, later, 10), 3, 0); !errors.Is(err, lineage.ErrOutdated) {
		t.Errorf("the peer returns %v for a copy that was made before the last start of the node, want ErrOutdated", err)
	}
}

func TestNodeWithManyUnknownStartsIsAdmitted(t *testing.T) {
	dir, peer := t.TempDir(), open(t, t.TempDir(), 1)
	if err := admit(t, peer, open(t, dir, 1), 3, 0); err != nil {
		t.Fatal(err)
	}
	var node *lineage.Store
	for range 100 {
		node = open(t, dir, 1)
	}
	if err := admit(t, peer, node, 3, 0); err != nil {
		t.Errorf("the peer refuses a node that restarted 100 times without contact to the peer: %v", err)
	}
}

// The log of a member has grown since its start, so only the stored start id shows that the member has lost nothing.
func TestMemberThatReconnectsAfterManyOthersIsAdmitted(t *testing.T) {
	var peer lineage.Lineage
	member := lineage.Announcement{Count: 1, Recent: []lineage.Start{1}, LogEnd: lineage.LogEnd{Term: 3, Last: 1}}
	for id := range raft.ID(1500) {
		if _, err := peer.Admit(id+1, member, func() error { return nil }); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := peer.Admit(1, member, func() error { return member.CheckProgress(3, 9) }); err != nil {
		t.Errorf("the peer refuses a member that has not restarted: %v", err)
	}
}

func TestDamagedLineageFileGivesOneClearError(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "lineage.json"), []byte(`{"count":`), 0o644); err != nil {
		t.Fatal(err)
	}
	_, err := lineage.Open(vfs.OS{}, dir, 1, 7, lineage.LogEnd{})
	if err == nil || !strings.Contains(err.Error(), "lineage.json is damaged") || !strings.Contains(err.Error(), "--join") {
		t.Errorf("with a damaged lineage file, Open returned %v, want an error that names the file and --join", err)
	}
}

// Nodes of other releases read and write this text during an upgrade.
func TestAnnouncementKeepsItsFormat(t *testing.T) {
	const text = `{"count":2,"recent":[5,4],"copied":true,"term":3,"last":9,"caught_up":{"term":2,"last":7}}`
	want := lineage.Announcement{Count: 2, Recent: []lineage.Start{5, 4}, Copied: true, LogEnd: lineage.LogEnd{Term: 3, Last: 9}, CaughtUp: lineage.LogEnd{Term: 2, Last: 7}}
	if got, err := lineage.ParseAnnouncement(text); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("ParseAnnouncement(%s) returned %+v and the error %v, want %+v", text, got, err, want)
	}
	if got := want.String(); got != text {
		t.Errorf("an announcement was written as %s, want %s", got, text)
	}
}

func TestMalformedAnnouncementIsRefused(t *testing.T) {
	for _, text := range []string{"", "{}", "x", `{"count":1,"recent":[]}`, `{"count":1,"recent":[1,2]}`, `{"count":-1,"recent":[1]}`} {
		if _, err := lineage.ParseAnnouncement(text); err == nil {
			t.Errorf("ParseAnnouncement accepts the malformed text %q", text)
		}
	}
	a, err := lineage.ParseAnnouncement(`{"count":1,"recent":[18446744073709551615],"newer":"field"}`)
	if err != nil || a.Recent[0] != 1<<64-1 {
		t.Errorf("ParseAnnouncement must accept the largest start id and ignore unknown fields, but it returned %+v and the error %v", a, err)
	}
}
