package transport

import (
	"fmt"
	"maps"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"

	"raftlab/node/internal/format"
	"raftlab/raft"
)

// levels has the format level of each peer, and the level that the log of this node needs. A format level is the version of the
// data formats of a release (see package format). If the level of a peer is lower than the log needs, the peer cannot apply all
// entries. The transport then exchanges no messages with it.
type levels struct {
	required atomic.Uint32
	heard    atomic.Uint32 // the highest headerUsedLevel of a peer; written with mu
	mu       sync.Mutex
	peers    map[raft.ID]format.Level // from the last handshake with each peer
}

// PeerLevel returns the format level that a peer reported in its last handshake, or zero if no handshake is known. For this node, it
// returns the level that it announces.
func (t *Transport) PeerLevel(id raft.ID) format.Level {
	if id == t.cfg.Self {
		return t.ownLevel()
	}
	t.levels.mu.Lock()
	defer t.levels.mu.Unlock()
	return t.levels.peers[id]
}

// ownLevel returns the format level that this node announces. Below the level in use, its peers would refuse it.
func (t *Transport) ownLevel() format.Level {
	if t.cfg.HeldLevel == 0 {
		return format.Latest
	}
	return min(max(t.cfg.HeldLevel, t.RequiredLevel()), format.Latest)
}

// RecallPeerLevels sets the levels that the peers had before this node started. Call it before Start.
func (t *Transport) RecallPeerLevels(levels map[raft.ID]format.Level) {
	t.levels.mu.Lock()
	defer t.levels.mu.Unlock()
	maps.Copy(t.levels.peers, levels)
}

// RequireLevel sets the format level that the log needs. After RequireLevel, the transport sends no message to a peer with a
// lower level.
func (t *Transport) RequireLevel(level format.Level) { t.levels.required.Store(uint32(level)) }

// RequiredLevel returns the highest format level that the cluster has used, as far as RequireLevel or a peer has told.
func (t *Transport) RequiredLevel() format.Level {
	return format.Level(max(t.levels.required.Load(), t.levels.heard.Load()))
}

// headerUsedLevel is a header of the handshake, with the RequiredLevel of the sender. A node that gets a snapshot instead of the entries
// learns the level in this way.
const headerUsedLevel = "Raftlab-Format-Used"

// noteUsedLevel reads headerUsedLevel of an admitted peer. A peer that uses a level above that of this build sends no messages.
func (t *Transport) noteUsedLevel(h http.Header) {
	if level, err := strconv.ParseUint(h.Get(headerUsedLevel), 10, 8); err == nil && format.Level(level) <= format.Latest {
		t.levels.mu.Lock()
		defer t.levels.mu.Unlock()
		t.levels.heard.Store(max(t.levels.heard.Load(), uint32(level)))
	}
}

// tooOldError means that the release of a peer is older than the previous one, or does not understand all entries of the log.
type tooOldError struct {
	id         raft.ID
	has, needs format.Level
}

func (e *tooOldError) Error() string {
	if e.has < format.Previous {
		return fmt.Sprintf("node %v has format level %d, but this raftd works only with the previous release (level %d) and later ones: "+
			"upgrade one release at a time", e.id, e.has, format.Previous)
	}
	return fmt.Sprintf("node %v supports format level %d, but this cluster's log needs level %d: upgrade raftd there", e.id, e.has, e.needs)
}

func (t *Transport) checkLevel(id raft.ID, has format.Level) error {
	needs := max(format.Level(t.levels.required.Load()), format.Previous)
	if has < needs {
		return &tooOldError{id, has, needs}
	}
	return nil
}

// notePeerLevel stores and checks the format level in the peer's answer to a handshake.
func (t *Transport) notePeerLevel(id raft.ID, answer http.Header) (format.Level, error) {
	level := format.Announced(answer)
	t.levels.mu.Lock()
	t.levels.peers[id] = level
	t.levels.mu.Unlock()
	return level, t.checkLevel(id, level)
}
