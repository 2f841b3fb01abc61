package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"

	"raftlab/node/internal/kv"
	"raftlab/node/internal/snapshot"
	"raftlab/raft"
)

// A backup is an open backup file.
type backup struct {
	io.ReadCloser
	at   kv.Position
	size int64
}

// openBackup takes a backup from the disk, and from the memory only if that cannot work.
func (a *adminHandler) openBackup(ctx context.Context, x *exchange, p parameters) (backup, *failure) {
	confirm, stop := a.deadline(x, p)
	defer stop()

	if p.stale {
		return a.staleBackup(confirm, x, p)
	}

	if !hasLostFiles(a.node.Status()) {
		s, file, size, err := a.node.Backup(ctx, confirm)
		if err != nil {
			return backup{}, backupFailed(err)
		}
		return backup{file, kv.Position{Index: s.Index, Term: s.Term}, size}, nil
	}

	newer, err := a.findNewerMember(confirm)
	switch {
	case err != nil:
		return backup{}, cannotRescue(err)
	case newer != "":
		return a.backupOfMember(ctx, newer)
	}
	return a.backupOfMemory(x, p)
}

// staleBackup prefers an ordinary backup, which a slow client can read without cost to the memory. It waits for one only until ctx ends,
// because the disk may hang.
func (a *adminHandler) staleBackup(ctx context.Context, x *exchange, p parameters) (backup, *failure) {
	if a.isReady(a.node.Status()) {
		s, file, size, err := a.node.Node.Backup(ctx, ctx) // not held: the caller needs no leader
		if err == nil {
			return backup{file, kv.Position{Index: s.Index, Term: s.Term}, size}, nil
		}
	}
	return a.backupOfMemory(x, p)
}

func cannotRescue(err error) *failure {
	return unavailable("backup_failed", "this node has lost its files, and another member may have newer data: %v; "+
		"try another node, or back up this node's data with GET %s?consistency=stale", err, backupPath)
}

// lostFilesText marks wal.ErrLost in the status of another node.
const lostFilesText = "has lost files"

// findNewerMember returns the address of the member that has applied the most entries, or an empty string if that is this node. A leader
// applies a write before it acknowledges it, so this member has every acknowledged write. A member that does not answer may have been that leader.
func (a *adminHandler) findNewerMember(ctx context.Context) (address string, err error) {
	status := a.node.Status()
	newest := status.Applied

	for _, m := range status.Configuration.Members {
		if m.ID == status.ID {
			continue
		}

		other, err := a.statusOf(ctx, m.Address)
		if err != nil {
			return "", err
		}
		if other.ID != hexID(m.ID) {
			return "", fmt.Errorf("a different node is now running at %s", m.Address)
		}

		has := other.Applied
		hasItsLog := !strings.Contains(other.DiskError, lostFilesText)
		if hasItsLog {
			has = other.Last // it may have restarted, and applied more before that
		}
		if has > newest {
			address, newest = m.Address, has
		}
	}
	return address, nil
}

func (a *adminHandler) statusOf(ctx context.Context, address string) (status statusReply, err error) {
	response, err := a.fetch(ctx, address, "/__pyraft/status")
	if err != nil {
		return status, err
	}
	defer response.Body.Close()

	err = json.NewDecoder(io.LimitReader(response.Body, 1<<20)).Decode(&status)
	return status, err
}

// fetch returns a reply of another node with the status 200.
func (a *adminHandler) fetch(ctx context.Context, address, path string) (*http.Response, error) {
	response, err := a.nodes.get(ctx, address, path)
	if err != nil {
		return nil, fmt.Errorf("%s is not responding: %w", address, err)
	}
	if response.StatusCode != http.StatusOK {
		response.Body.Close()
		return nil, fmt.Errorf("%s returned %d for GET %s", address, response.StatusCode, path)
	}
	return response, nil
}

func (a *adminHandler) backupOfMember(ctx context.Context, address string) (backup, *failure) {
	response, err := a.fetch(ctx, address, backupPath)
	if err != nil {
		return backup{}, cannotRescue(err)
	}

	index, _ := strconv.ParseUint(response.Header.Get("Raft-Index"), 10, 64) // the file has both numbers too
	term, _ := strconv.ParseUint(response.Header.Get("Raft-Term"), 10, 64)
	return backup{response.Body, kv.Position{Index: raft.Index(index), Term: raft.Term(term)}, response.ContentLength}, nil
}

// backupOfMemory encodes the state twice, first only to learn its size. So it needs neither a disk nor memory for a second copy.
func (a *adminHandler) backupOfMemory(x *exchange, p parameters) (backup, *failure) {
	f := a.admitStale(x, p)
	if f != nil {
		return backup{}, f
	}

	reader, writer := io.Pipe()
	stopObserving := a.store.Observe(&changeLimit{bytesLeft: a.changesMax, reached: func() { writer.CloseWithError(errDataChanged) }})
	at, writeState := a.store.FreezeAt()
	if a.store.Unloaded(at) {
		stopObserving()
		return backup{}, isLoading
	}

	status := a.node.Status()
	s := raft.Snapshot{Index: at.Index, Term: at.Term, Configuration: status.Configuration, ConfigurationIndex: min(status.ConfigurationIndex, at.Index)}
	origin := snapshot.Origin{Cluster: status.Cluster, Level: status.FormatLevel, Guarded: a.tokens.required()}
	size, err := snapshot.WriteBackup(io.Discard, s, origin, writeState)
	if err != nil {
		stopObserving()
		return backup{}, unavailable("backup_failed", "%v", err)
	}

	go func() { // ends when either end of the pipe is closed
		defer stopObserving()
		_, err := snapshot.WriteBackup(writer, s, origin, writeState)
		writer.CloseWithError(err)
	}()
	return backup{reader, at, size}, nil
}

var errDataChanged = errors.New("too much data changed during the backup to keep the old state in memory; request a new backup")

// changeLimit is a kv.Observer that ends a backup from memory. Such a backup keeps the replaced values, so each write needs new memory, which
// no budget covers.
type changeLimit struct {
	bytesLeft int
	reached   func()
	began     bool // Store.Observe reports the present state as a jump
}

func (c *changeLimit) Applied(_ raft.Index, changes []kv.Change) {
	const itemBytes = 256 // about the memory of a key beside its name and value

	for _, change := range changes {
		if change.Item != nil {
			c.bytesLeft -= itemBytes + len(change.Key) + len(change.Item.Value)
		}
	}
	if c.bytesLeft < 0 {
		c.reached()
	}
}

// ChangesMax tells the store that the deletion of a prefix need not list its keys.
func (c *changeLimit) ChangesMax() int { return 0 }

func (c *changeLimit) Jumped(raft.Index) {
	if c.began {
		c.reached()
	}
	c.began = true
}
