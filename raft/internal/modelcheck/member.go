package modelcheck

import (
	"errors"
	"fmt"
	"slices"

	"raftlab/raft"
	"raftlab/raft/rafttest"
)

// member is the state of a node and its disk between two actions. A member is immutable: each action creates a new
// member.
type member struct {
	raft  *raft.Raft
	disk  rafttest.Storage
	saves []raft.Save // unfinished saves, oldest first
	copied
}

// copied describes the restarts on older copies.
type copied struct {
	life        uint8 // number of such restarts of this node
	unconfirmed bool  // the node has not caught up since the latest one
	// met has the newest life of each member that has sent a message to this node. Messages of an earlier life arrive only before that.
	met []uint8
}

// letter is a message with the life of its sender.
type letter struct {
	raft.Message
	life uint8
}

func (c copied) hasMet(id raft.ID) uint8 {
	if len(c.met) == 0 {
		return 0
	}
	return c.met[id-1]
}

type outcome struct {
	after  *member // nil if the action is impossible or causes a violation
	sent   []raft.Message
	reads  []raft.ReadResult
	broken error
}

func (b *Bounds) start(id raft.ID, disk rafttest.Storage, c copied) (*member, error) {
	if b.faultyDisk != nil {
		disk.PersistentState = b.faultyDisk(disk.PersistentState)
	}
	config := raft.Config{ID: id, ElectionTicks: 4, MaxAppendBytes: b.AppendBytes, Unconfirmed: c.unconfirmed && !b.trustCopy}
	if config.FirstTerm = 1; !b.keepTerm {
		config.FirstTerm += raft.Term(c.life) * raft.ForgottenTermsMax
	}
	stored := disk.PersistentState
	stored.Entries = slices.Clone(disk.Entries)
	r, err := raft.New(config, stored)
	if err != nil {
		return nil, fmt.Errorf("%v cannot start from its disk: %w", id, err)
	}
	r.Normalize(0)
	return &member{raft: r, disk: disk, copied: c}, nil
}

type run struct {
	bounds *Bounds
	id     raft.ID
	action action
	member
	outcome
}

// execute carries out an action on a copy of the node. Package raft panics if an invariant is violated, and execute
// returns this panic as a violation.
func (b *Bounds) execute(m *member, a action, message letter) (o outcome) {
	if a.kind == restore {
		disk := rafttest.Storage{PersistentState: rafttest.InitialState(b.Members)}
		after, err := b.start(m.raft.ID(), disk, copied{life: m.life + 1, unconfirmed: true})
		return outcome{after: after, broken: err}
	}
	x := &run{bounds: b, id: m.raft.ID(), action: a, member: member{m.raft.Clone(), m.disk, slices.Clip(m.saves), m.copied}}
	defer func() {
		if p := recover(); p != nil {
			o = outcome{broken: fmt.Errorf("panic: %v", p)}
		}
	}()
	if !x.act(a, message) {
		return outcome{}
	}
	if err := x.pump(); err != nil {
		return outcome{broken: err}
	}
	if a.torn != whole {
		return x.crash()
	}
	x.raft.Normalize(0)
	after := x.member
	x.after = &after
	return x.outcome
}

// act passes the action to Raft as an input, and reports whether the action is possible.
func (x *run) act(a action, message letter) bool {
	leads := x.raft.Role() == raft.Leader
	switch a.kind {
	case deliver:
		return x.meet(message) && x.step(message.Message)
	case timeout:
		if leads || x.bounds.PreVote {
			return !leads && x.step(raft.Tick{})
		}
		rafttest.Campaign(x.raft)
	case heartbeat:
		return leads && x.step(raft.Tick{})
	case stepDown: // ticks pass until the leader steps down; all its heartbeats are lost
		for i := 0; i < 100 && x.raft.Role() == raft.Leader; i++ {
			x.step(raft.Tick{})
		}
		return leads && x.raft.Role() != raft.Leader // in a cluster of one node, the leader does not step down
	case propose:
		return x.step(raft.Propose{Commands: [][]byte{{'x'}}})
	case read:
		x.raft.Normalize(uint64(a.arg) + 1) // a forwarded read gets a key that depends only on arg
		return x.step(raft.Read{Context: uint64(a.arg)})
	case change:
		return x.step(raft.ChangeMembership{Change: changeOf(a.arg)})
	case transfer:
		return x.step(raft.Transfer{To: raft.ID(a.arg)})
	case save:
		if len(x.saves) == 0 {
			return false
		}
		x.finish()
	}
	return true // for the kind crash, act does nothing, and execute restarts the node afterwards
}

// meet reports whether a message may still arrive. The first message of a restored node ends the streams of its earlier life.
func (x *run) meet(m letter) bool {
	known := x.hasMet(m.From)
	if m.life > known {
		x.met = append(make([]uint8, 0, membersMax), x.met...)[:membersMax]
		x.met[m.From-1] = m.life
		x.step(raft.MemberRestarted{ID: m.From})
	}
	return m.life >= known
}

func (x *run) step(in raft.Input) bool { return x.raft.Step(in) == nil }

func (x *run) pump() error {
	for x.raft.HasReady() {
		ready := x.raft.Ready()
		if ready.Save != nil {
			x.saves = append(x.saves, *ready.Save)
		}
		x.send(ready.Messages)
		x.reads = append(x.reads, ready.Reads...)
		if err := rafttest.Apply(x.raft, ready.Committed); err != nil {
			return err
		}
		x.confirm(ready.Reads)
		for x.bounds.SlowDisk == 0 && x.action.torn == whole && len(x.saves) > 0 {
			x.finish()
		}
	}
	return nil
}

// confirm makes a restored node a normal voter after its first read.
func (x *run) confirm(reads []raft.ReadResult) {
	caughtUp := func(r raft.ReadResult) bool { return r.Err == nil && r.Index <= x.raft.Applied() }
	if x.unconfirmed && slices.ContainsFunc(reads, caughtUp) && x.step(raft.Confirm{}) {
		x.unconfirmed = false
	}
}

func (x *run) send(messages []raft.Message) {
	for _, m := range messages {
		m.Ordered, m.CanWait = false, false // messages that differ only in these transport hints become equal
		assumed := m.Type == raft.MsgPreVote && !x.bounds.PreVote
		if lost := x.action.kind == stepDown && m.Type == raft.MsgAppend; !assumed && !lost {
			x.sent = append(x.sent, m)
		}
	}
}

func (x *run) finish() {
	s := x.saves[0]
	x.saves = x.saves[1:]
	x.disk.Save(s)
	x.send(s.Responses)
	x.step(s.Done)
}

var errRestart = errors.New("modelcheck: a node received a snapshot, but the search cannot explore snapshots")

// crash restarts the node. Only the first action.torn parts of its unfinished saves are durable. A crash that
// interrupts another action must lose at least one part, because a crash after the complete write is an action of its
// own.
func (x *run) crash() outcome {
	a, parts := x.action, 0
	for _, s := range x.saves {
		if s.Snapshot != nil {
			return outcome{broken: errRestart}
		}
		parts += x.disk.SavePart(s, int(a.torn)-parts)
	}
	if a.kind == crash && int(a.torn) > parts || a.kind != crash && int(a.torn) >= parts {
		return outcome{}
	}
	after, err := x.bounds.start(x.id, x.disk, x.copied)
	return outcome{after: after, sent: x.sent, broken: err}
}
