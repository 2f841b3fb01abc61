package driver

import (
	"errors"
	"fmt"
	"strings"

	"raftlab/node/internal/format"
	"raftlab/raft"
)

// ErrMemberTooOld means that the leader did not propose a command, because some member does not understand it.
var ErrMemberTooOld = errors.New("node: a member runs an older release")

func memberTooOld(m raft.Member, has, needs format.Level) error {
	return fmt.Errorf("%w: the request needs format level %d on every member, but %s has level %d: upgrade raftd there, start it without --hold-format-level, or remove it from the cluster",
		ErrMemberTooOld, needs, m.Address, has)
}

// The type formats decides which commands a leader may propose while the nodes run different releases.
type formats struct {
	machine   LeveledMachine   // nil if the command format has never changed
	transport LeveledTransport // nil if all nodes run the same release
	used      format.Level     // the highest format level that the cluster has used
}

func (f *formats) init(config *Config) error {
	f.machine, _ = config.Machine.(LeveledMachine)
	f.transport, _ = config.Transport.(LeveledTransport)
	f.noteLevels(config.PersistentState.Entries)
	if f.machine == nil || f.used <= f.machine.FormatLevel() {
		return nil
	}
	for _, e := range config.PersistentState.Entries {
		if needs := f.level(e); needs > f.machine.FormatLevel() {
			return &format.NewerError{What: fmt.Sprintf("log entry %d", e.Index), Needs: needs, Has: f.machine.FormatLevel()}
		}
	}
	return nil
}

func (f *formats) level(e raft.Entry) format.Level {
	if f.machine == nil || e.Type != raft.EntryCommand {
		return 0
	}
	return f.machine.CommandLevel(e.Data)
}

// noteLevels records the format level of new log entries and of the state, and disconnects nodes that do not support this level. The
// Driver calls noteLevels before it sends the entries.
func (f *formats) noteLevels(entries []raft.Entry) {
	used := f.used
	if f.machine != nil {
		used = max(used, f.machine.StateLevel()) // after a restart, the log can lack the commands that the snapshot covers
	}
	if t, ok := f.transport.(LevelKeeper); ok {
		used = max(used, t.RequiredLevel()) // the state can lack them too
	}
	for i := range entries {
		used = max(used, f.level(entries[i]))
	}
	if used > f.used && f.transport != nil {
		f.transport.RequireLevel(used)
	}
	f.used = used
}

// refusal returns an error if this node or another member does not understand the command. A follower with a newer release can forward
// a command that this node does not understand. If the log already contains a command of this format level, refusal does not check the
// other members, because the transport already rejects older nodes.
func (f *formats) refusal(command []byte, members []raft.Member, self raft.Member) error {
	needs := f.machine.CommandLevel(command)
	if has := f.machine.FormatLevel(); has < needs {
		return memberTooOld(self, has, needs)
	}
	if f.transport == nil || needs <= f.used || needs <= format.First {
		return nil
	}
	var unreached []string
	for _, m := range members {
		has := f.transport.PeerLevel(m.ID)
		switch {
		case has >= needs, m.ID == self.ID && has == 0: // a transport tells the level of this node only to hold it down
		case has == 0 && needs <= format.Previous:
			// This node does not know the level of the member, which probably has at least format.Previous. If it runs an even
			// older release, the transport will refuse its connection.
		case has == 0:
			unreached = append(unreached, m.Address)
		default:
			return memberTooOld(m, has, needs)
		}
	}
	if len(unreached) > 0 {
		return fmt.Errorf("%w: the request needs format level %d on every member, and the leader has not reached these members since it started: %s; start them, or remove them from the cluster",
			ErrMemberTooOld, needs, strings.Join(unreached, ", "))
	}
	return nil
}

// refuseTooNew refuses the proposals that some member does not understand, and returns the remaining proposals.
func (d *Driver) refuseTooNew(proposals []Proposal) []Proposal {
	if d.raft.Role() != raft.Leader || d.formats.machine == nil {
		return proposals
	}
	self := raft.Member{ID: d.raft.ID(), Address: d.config.Address}
	kept := proposals[:0]
	for _, p := range proposals {
		if err := d.formats.refusal(p.Command, d.members.Members, self); err != nil {
			p.Answer(Applied{}, err)
			continue
		}
		kept = append(kept, p)
	}
	return kept
}
