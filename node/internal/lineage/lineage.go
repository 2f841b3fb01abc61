// Package lineage recognises a node that runs on an older copy of its data directory, for example on a restored backup. Such a
// node has forgotten votes and entries that it had acknowledged, so the cluster could lose data.
//
// At each start, a node draws a random number, the start id, and adds it to a list in its data directory, the lineage. When the
// node connects to another member, it first announces its newest start ids. Each member stores the newest start id of every other
// member. If the lineage of a node lacks the stored start id, the member refuses the node with ErrOutdated. The leader also
// refuses a node that acknowledged entries to this leader and has lost them since.
//
// A node can also detect by itself that its directory was copied. At each start, the node writes a new lineage file, which contains
// the creation time of this file. A copy of the file is created later, so its creation time differs from the time in its content.
// A node on a copied directory still takes part in the cluster, but raft.Config.Unconfirmed limits its vote until it has caught up.
//
// One case stays undetected: a volume is rolled back, with the creation times of its files, to a moment after the last start of the node.
// Only a member that has led the cluster since that moment, and has not restarted, knows that the node acknowledged later entries.
package lineage

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"raftlab/node/internal/format"
	"raftlab/raft"
)

// Start is a start id: the random number that a node draws at each start.
type Start uint64

// recentMax is the number of start ids that a node announces. If a node has started more than recentMax times without contact to a member,
// but with contact to others, this member cannot check the lineage, and admits the node.
const recentMax = 32

// Announcement describes the data directory of a node. The node sends it when it connects to another member.
type Announcement struct {
	Count    uint64  `json:"count"`            // how often the node was started
	Recent   []Start `json:"recent"`           // the newest start ids, newest first
	Copied   bool    `json:"copied,omitempty"` // see Lineage.Copied
	LogEnd           // the end of the log when the node started
	CaughtUp LogEnd  `json:"caught_up"` // see Lineage.CaughtUp
	// Outdated is true if another member has refused the directory. The node has then left the cluster, and only wants to know
	// whether an operator has removed it.
	Outdated bool `json:"outdated,omitempty"`
	// Level is the format level of the node's release. It is not part of the text, because each handshake has it in a header.
	Level format.Level `json:"-"`
	// StateBytesMax is the memory that the node has for its state. It is zero if there is no limit, or if an earlier release does not tell.
	StateBytesMax int64 `json:"state_bytes_max,omitempty"`
}

// LogEnd is the current term of a node and the index of its last entry.
type LogEnd struct {
	Term raft.Term  `json:"term"`
	Last raft.Index `json:"last"`
}

func (h LogEnd) before(other LogEnd) bool {
	return h.Term < other.Term || h.Term == other.Term && h.Last < other.Last
}

// String returns the text that ParseAnnouncement reads.
func (a Announcement) String() string {
	text, err := json.Marshal(a)
	if err != nil {
		panic(err) // a struct of numbers can always be encoded
	}
	return string(text)
}

// ParseAnnouncement reads the text of an Announcement. It ignores unknown fields, which a newer release may send.
func ParseAnnouncement(text string) (Announcement, error) {
	var a Announcement
	if err := json.Unmarshal([]byte(text), &a); err != nil {
		return a, fmt.Errorf("lineage: %w", err)
	}
	if len(a.Recent) == 0 || len(a.Recent) > recentMax || a.Count < uint64(len(a.Recent)) {
		return a, fmt.Errorf("lineage: a node that was started %d times cannot announce %d start ids", a.Count, len(a.Recent))
	}
	return a, nil
}

// Lineage has the start ids of a node, and the newest start id of each member that has connected to the node.
type Lineage struct {
	Count  uint64  `json:"count"`
	Recent []Start `json:"recent"` // the newest start ids, newest first
	// Copied is true if the directory was copied and the node has not caught up since.
	Copied bool `json:"copied,omitempty"`
	// FirstTerm is the term in which the node first started on the copy; see SetFirstTerm.
	FirstTerm raft.Term `json:"first_term,omitempty"`
	// CaughtUp is the end of the log at the moment when the node caught up after its directory was copied. At this moment, the
	// node had every entry that it had ever acknowledged.
	CaughtUp LogEnd `json:"caught_up"`
	// Members also keeps the members that have left the cluster, about 100 bytes each. Without its record, a member that only
	// connects again would look like a member that has restarted and lost entries.
	Members map[raft.ID]Known `json:"members,omitempty"`
}

func (l Lineage) Clone() Lineage {
	l.Members = maps.Clone(l.Members)
	return l
}

// Begin records a start of the node with the start id s.
func (l *Lineage) Begin(s Start) {
	l.Count++
	l.Recent = append([]Start{s}, l.Recent[:min(len(l.Recent), recentMax-1)]...)
}

// Announce returns the Announcement for other members. `atStart` is the end of the log when the node started.
func (l *Lineage) Announce(atStart LogEnd) Announcement {
	return Announcement{Count: l.Count, Recent: l.Recent, Copied: l.Copied, LogEnd: atStart, CaughtUp: l.CaughtUp}
}

// SetFirstTerm chooses a term that is above all terms in which a node on a copied directory can have voted; see raft.Config.FirstTerm.
// `term` is the term in the directory. The node may have started on the same copy before, and voted since. The choice therefore depends
// on the time too: an election takes about a second at least, so the clock is ahead of the terms.
func (l *Lineage) SetFirstTerm(term raft.Term, now time.Time) {
	l.FirstTerm = max(term, raft.Term(max(now.Unix(), 0))) + raft.ForgottenTermsMax
}

// Confirm records that a node on a copied directory has caught up. `now` is zero if the node is the only voter: then no other member
// has confirmed that the node has every entry.
func (l *Lineage) Confirm(now LogEnd) {
	l.Copied, l.FirstTerm = false, 0
	if now != (LogEnd{}) {
		l.CaughtUp = now
	}
}

// Admit decides whether a member may send messages, and stores the member's newest start id. If the member has restarted, Admit
// also calls `check`, which must return ErrOutdated if the member has lost acknowledged entries. `changed` reports whether
// l.Members has changed.
func (l *Lineage) Admit(id raft.ID, a Announcement, check func() error) (changed bool, err error) {
	known := l.Members[id]
	if err := known.Check(a); err != nil {
		return false, err
	}
	if known.Count == a.Count && known.Start == a.Recent[0] { // the member has not restarted
		return l.noteAbilities(id, a), nil
	}
	err = check()
	switch {
	case errors.Is(err, ErrOutdated):
		known.Lossy = append(slices.Clip(known.Lossy[max(0, len(known.Lossy)+1-recentMax):]), a.Recent[0])
	case err != nil:
		return false, err
	default:
		known.Count, known.Start, known.LogEnd = a.Count, a.Recent[0], a.LogEnd
		known.Level = a.Level
		known.StateBytesMax = a.StateBytesMax
	}
	if l.Members == nil {
		l.Members = map[raft.ID]Known{}
	}
	l.Members[id] = known
	return true, err
}

// noteAbilities completes the record of a known member, which lacks its level or its memory if an earlier release has written it.
func (l *Lineage) noteAbilities(id raft.ID, a Announcement) (changed bool) {
	known := l.Members[id]
	if known.Level == a.Level && known.StateBytesMax == a.StateBytesMax {
		return false
	}

	known.Level = a.Level
	known.StateBytesMax = a.StateBytesMax
	l.Members[id] = known
	return true
}

var (
	ErrOutdated = errors.New("the data directory is an older copy")
	ErrInUse    = errors.New("the data directory is a copy, and a node still runs on the original")
)

// Known is what a node stores about another member.
type Known struct {
	Count  uint64 `json:"count"`
	Start  Start  `json:"start"` // the newest start id that was admitted
	LogEnd        // the end of the member's log at this start
	// Lossy has the start ids that were refused because the member had lost acknowledged entries.
	Lossy []Start `json:"forgetful,omitempty"`
	// Level is the format level of the member's release at this start, or zero if it is unknown.
	Level format.Level `json:"level,omitempty"`
	// StateBytesMax is that of the member's Announcement at this start.
	StateBytesMax int64 `json:"state_bytes_max,omitempty"`
}

// Check returns ErrOutdated if the member runs on an older copy of its directory. Check also returns ErrOutdated if the member has
// lost entries and was already refused for this reason at an earlier start.
func (k Known) Check(a Announcement) error {
	for _, s := range k.Lossy {
		if slices.Contains(a.Recent, s) {
			return fmt.Errorf("%w: it lacks entries that the node had acknowledged", ErrOutdated)
		}
	}
	switch back := a.Count - k.Count; {
	case k.Count == 0:
		return nil // the member is new
	case k.LogEnd.before(a.CaughtUp):
		return nil // the member has caught up since the stored start, so it has all entries that it acknowledged
	case a.Count < k.Count:
		return fmt.Errorf("%w: it records %d starts, but the node was started %d times", ErrOutdated, a.Count, k.Count)
	case back < uint64(len(a.Recent)) && a.Recent[back] != k.Start:
		return fmt.Errorf("%w: it does not record start %d of the node", ErrOutdated, k.Count)
	}
	return nil
}

// CheckAcknowledged returns ErrOutdated if the node has lost an entry that it had acknowledged to another member. `end` is the last such
// entry, with the term in which that member led, or zero.
func (a Announcement) CheckAcknowledged(end LogEnd) error {
	if end.before(a.CaughtUp) {
		return nil // the node has caught up since, so it has all entries that it acknowledged
	}
	return a.CheckProgress(end.Term, end.Last)
}

// CheckProgress returns ErrOutdated if the node has lost an entry that it had acknowledged to the leader of the given term.
// `match` is the index of the last acknowledged entry. If the node is already in a later term, it may lack this entry, because a
// leader of the later term may have replaced the entry.
func (a Announcement) CheckProgress(term raft.Term, match raft.Index) error {
	if match > 0 && (a.Term < term || a.Term == term && a.Last < match) {
		return fmt.Errorf("%w: it has entries up to %d, but the node has acknowledged entry %d", ErrOutdated, a.Last, match)
	}
	return nil
}
