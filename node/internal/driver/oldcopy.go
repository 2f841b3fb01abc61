package driver

import (
	"raftlab/node/internal/lineage"
	"raftlab/raft"
)

// confirmation tracks whether an unconfirmed node has caught up with the leader.
type confirmation struct {
	asked bool // a ReadIndex request is pending
	done  bool // a ReadIndex request has succeeded, so this node has applied all entries committed before the request
}

// MemberStarted tells Raft that a member has restarted. MemberStarted returns lineage.ErrOutdated if the member's data directory lacks
// entries that the member has acknowledged to this node. This node may have lost leadership since.
func (d *Driver) MemberStarted(id raft.ID, directory lineage.Announcement) error {
	d.noteAcknowledged()
	err := directory.CheckAcknowledged(d.acknowledged[id])
	d.MemberRestarted(id)
	return err
}

// MemberRestarted tells Raft that a member may have restarted and lost entries.
func (d *Driver) MemberRestarted(id raft.ID) {
	d.step(raft.MemberRestarted{ID: id})
	d.processReady()
}

// noteAcknowledged records on the leader which entries the other members have stored. A new leader does not know this.
func (d *Driver) noteAcknowledged() {
	term := d.raft.Term()
	for _, m := range d.members.Members {
		if p, leads := d.raft.Progress(m.ID); leads && p.Match > 0 {
			if known := d.acknowledged[m.ID]; known.Term < term || known.Last < p.Match {
				d.acknowledged[m.ID] = lineage.LogEnd{Term: term, Last: p.Match}
			}
		}
	}
}

// confirm makes an unconfirmed node a normal voter again, once the node has caught up with a leader.
func (d *Driver) confirm() {
	switch c := &d.confirmation; {
	case !d.raft.Unconfirmed():
	case c.done:
		if d.raft.Step(raft.Confirm{}) == nil && d.config.OnConfirmed != nil {
			now := lineage.LogEnd{Term: d.raft.Term(), Last: d.raft.LastIndex()}
			if d.raft.Configuration().Voters() == 1 {
				now = lineage.LogEnd{} // no other member has confirmed the read, so it proves nothing to them
			}
			d.config.OnConfirmed(now)
		}
	case !c.asked && d.raft.Leader() != 0:
		c.asked = true
		d.read([]func(raft.Index, error){func(_ raft.Index, err error) { c.asked, c.done = false, err == nil }})
	}
}

// Exclude makes this node leave the cluster until it restarts, because its data directory is outdated. The node then never leads,
// and serves neither reads nor writes.
func (d *Driver) Exclude() {
	d.config.Transport = noTransport{}
	d.step(raft.Exclude{})
	d.processReady()
}

// noTransport is a transport that drops every message.
type noTransport struct{}

func (noTransport) Send([]raft.Message)      {}
func (noTransport) SetMembers([]raft.Member) {}
