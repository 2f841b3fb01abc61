package driver

import "raftlab/raft"

// Inbox collects the inputs of a Driver while the goroutine that owns the Driver is busy. An Inbox is not safe for concurrent
// use.
type Inbox struct {
	Applied   Progress // how far the state machine has applied the log
	Saved     []raft.Save
	Messages  []raft.Message
	Other     []func(*Driver)
	Reads     []func(raft.Index, error)
	Proposals []Proposal
}

// GiveTo passes all inputs to the Driver. GiveTo passes the proposals last, because saves and messages can commit entries. The
// messages that carry the proposals then also carry the new commit index.
func (in *Inbox) GiveTo(d *Driver) {
	if in.Applied.Index > d.progress.Index {
		d.Applied(in.Applied)
	}
	d.saved(in.Saved)
	d.deliver(in.Messages)
	for _, do := range in.Other {
		do(d)
	}
	if len(in.Reads) > 0 {
		d.read(in.Reads)
	}
	d.Propose(in.Proposals)
}
