package driver

import (
	"maps"
	"slices"
	"time"

	"raftlab/node/internal/audit"
	"raftlab/node/internal/lineage"
	"raftlab/raft"
)

// Disk writes the Saves of a Driver in order. A Save contains new state that must become durable, such as log entries. The methods
// of Disk do not block. When a Save is durable, the owner of the Driver adds it to Inbox.Saved.
type Disk interface {
	Save(raft.Save)
	// DropPrefix allows the log to delete the entries up to an index, because a durable snapshot covers them.
	DropPrefix(raft.Index)
}

// Config describes a Driver.
type Config struct {
	Raft            raft.Config
	PersistentState raft.PersistentState // state that was read from the data directory
	Applied         Progress             // progress of the state machine after it has loaded PersistentState.Snapshot

	Address   string // advertised to other nodes
	TickEvery time.Duration
	Disk      Disk
	Transport Messenger
	// Machine is the state machine or nil. The Driver uses it only through the optional interfaces LeveledMachine,
	// StateComparer and SizedMachine.
	Machine any
	// Apply queues work for an Applier and does not block. When the Applier has done the work, the owner of the Driver calls
	// Driver.Applied.
	Apply func(Work)

	Snapshots          Snapshots
	SnapshotEntries    int // the Driver takes a snapshot after this number of entries; 0: no limit
	SnapshotBytes      int // the Driver takes a snapshot after this number of bytes of commands; 0: no limit
	SnapshotBytesMin   int // see node.Config.SnapshotBytesMin; 0: no snapshot before the limits above
	SnapshotEntriesMin int // likewise

	Memory MemoryBudget
	// MemberMemory has the MemoryBudget.State of the other members, as far as it is known. The Driver owns the map.
	MemberMemory map[raft.ID]int64

	// If Raft.Unconfirmed is set, the data directory may be an older copy. The Driver calls OnConfirmed, if not nil, when the
	// node has caught up; see oldcopy.go.
	OnConfirmed func(now lineage.LogEnd)
	// OnConfiguration, if not nil, is called when the configuration has changed, before the state machine gets more entries.
	OnConfiguration func()
}

// Driver carries out the decisions of a raft.Raft. A Driver has no locks, because one goroutine owns it: in production
// Node.run, in the simulator the event loop. processReady carries out each raft.Ready. Driver.saved sends the replies that had to
// wait for the disk.
type Driver struct {
	config Config
	raft   *raft.Raft
	sized  SizedMachine // nil if the state has no limit

	proposed map[raft.Index][]waitingProposal // callbacks of unanswered proposals, by log index; see Driver.wait
	waiting  int                              // number of callbacks in `proposed`
	held     []Proposal                       // proposals that are not in the log yet, because this leader's disk is busy; see Propose
	orphaned int                              // ticks since this node lost leadership with unanswered proposals; see abandonOrphans
	reads    map[uint64][]func(raft.Index, error)
	readNext uint64

	progress       Progress   // progress of the state machine in the last report of the Applier
	submitted      raft.Index // index of the last entry that was passed to the state machine
	submittedBytes uint64     // size of all entries that were passed to the state machine since this node started

	configuration raft.Index // log index of the configuration in `members`
	members       raft.Configuration
	seen          struct { // term, leader and role at the last call of updateCounters
		term   raft.Term
		leader raft.ID
		role   raft.Role
	}
	contactTicks  int // ticks since the last append from the leader; -1: no append yet
	catchUp       catchUpTracker
	leaderChanges uint64
	elections     uint64
	installs      uint64

	delayed   []raft.Message // messages that wait for the next tick; see Driver.delay
	transfers []func(raft.ID, error)
	removals  []waitingRemoval
	snapshots snapshotProgress
	diskFull  bool
	unsaved   int // bytes of commands that this leader's disk has received since it was last idle

	formats      formats
	comparison   comparison
	confirmation confirmation // see oldcopy.go
	acknowledged map[raft.ID]lineage.LogEnd
	auditor      Auditor // nil except in raftd-lab
}

// New returns a Driver that continues from the persistent state in config.PersistentState.
func New(config Config) (*Driver, error) {
	var formats formats
	if err := formats.init(&config); err != nil {
		return nil, err
	}
	r, err := raft.New(config.Raft, config.PersistentState)
	if err != nil {
		return nil, err
	}
	d := &Driver{
		config: config, raft: r,
		proposed: map[raft.Index][]waitingProposal{}, reads: map[uint64][]func(raft.Index, error){}, acknowledged: map[raft.ID]lineage.LogEnd{},
		contactTicks: -1, progress: config.Applied, submitted: config.Applied.Index, snapshots: snapshotProgress{stateBytes: config.Applied.State},
		formats: formats,
	}
	d.catchUp.appliedTerm = config.Applied.Term
	d.sized = config.Memory.sizedMachine(config.Machine)
	d.comparison.machine, _ = config.Machine.(StateComparer)
	d.auditor, _ = config.Machine.(Auditor)
	d.followMembers()
	d.processReady()
	config.Disk.DropPrefix(r.FirstIndex() - 1) // the previous process may have stopped before this step
	return d, nil
}

// Raft returns the raft.Raft of the Driver for inspection. Callers must not call its method Step.
func (d *Driver) Raft() *raft.Raft { return d.raft }

// Tick tells the Driver that TickEvery has passed.
func (d *Driver) Tick() {
	if audit.Enabled && d.auditor != nil {
		d.auditor.BeforeTick(d)
	}
	if d.contactTicks >= 0 {
		d.contactTicks++
	}
	d.noteAcknowledged()
	d.step(raft.Tick{})
	d.confirm()
	d.comparison.tick(d)
	d.tickRemovals()
	d.promoteLearners()
	d.updateAddresses()
	d.abandonOrphans()
	d.snapshots.retryTicks = max(0, d.snapshots.retryTicks-1)
	d.proposeHeld()
	d.processReady()
	if len(d.delayed) > 0 {
		d.comparison.addHashes(d.delayed)
		d.config.Transport.Send(d.delayed)
		d.delayed = nil
	}
}

// Deliver passes messages from other members to Raft.
func (d *Driver) Deliver(messages []raft.Message) {
	d.deliver(messages)
	d.processReady()
}

func (d *Driver) deliver(messages []raft.Message) {
	for i := range messages {
		m := &messages[i]
		if d.raft.Step(m) != nil { // a pointer, because storing a copy in an interface would allocate
			continue // Raft has dropped the message, for example because it comes from another cluster
		}
		if m.Type == raft.MsgAppend && m.From == d.raft.Leader() {
			d.contactTicks = 0
			d.catchUp.leaderNamed(m.Commit)
		}
		d.comparison.readHashes(d, m)
	}
}

// read gets a read index from the leader, and calls each function in answers when the local state machine has applied this
// index (thesis §6.4). All reads in one call share one request to the leader.
func (d *Driver) read(answers []func(raft.Index, error)) {
	d.readNext++
	if err := d.raft.Step(raft.Read{Context: d.readNext}); err != nil {
		for _, answer := range answers {
			answer(0, err)
		}
	} else {
		d.reads[d.readNext] = answers
	}
}

// WaitApplied calls the function answer when the entry at the given index is applied. The function gone, if not nil, reports
// whether the caller has given up.
func (d *Driver) WaitApplied(index raft.Index, gone func() bool, answer func(raft.Index, error)) {
	if index <= d.progress.Index {
		answer(index, nil)
		return
	}
	d.config.Apply(Work{waiters: []appliedWaiter{{index, gone, answer}}})
}

// Applied tells the Driver the progress of the state machine.
func (d *Driver) Applied(p Progress) {
	if p.State != d.progress.State {
		d.snapshots.stateBytes = p.State
	}
	d.progress = p
	d.catchUp.appliedTerm = p.Term
	d.step(raft.Applied{Index: p.Index})
	d.startSnapshotIfDue()
	d.catchUp.update(d.raft, p.Index)
}

// saved handles Saves that have become durable, in the order in which the Disk received them.
func (d *Driver) saved(saves []raft.Save) {
	for i := range saves {
		d.sendOut(saves[i].Responses)
		d.step(saves[i].Done)
	}
}

// DiskProgressed tells the Driver that the log has completed an fsync that belongs to no Save.
func (d *Driver) DiskProgressed() { d.step(raft.DiskProgress{}) }

// Stop answers all waiting callers. Proposed commands may still be committed, so their callers receive ErrUnknown.
func (d *Driver) Stop() {
	for _, p := range d.held {
		p.Answer(Applied{}, ErrStopped)
	}
	d.held = nil
	for _, w := range d.removals {
		w.answer(Applied{}, ErrStopped)
	}
	d.removals = nil
	for _, index := range slices.Sorted(maps.Keys(d.proposed)) {
		for _, w := range d.proposed[index] {
			w.answer(Applied{Index: index, Term: w.term}, ErrUnknown)
		}
	}
	for _, context := range slices.Sorted(maps.Keys(d.reads)) {
		for _, answer := range d.reads[context] {
			answer(0, ErrStopped)
		}
	}
	for _, answer := range d.snapshots.waiters {
		answer(0, ErrStopped)
	}
	for _, answer := range d.transfers {
		answer(0, ErrStopped)
	}
	clear(d.proposed)
	d.waiting = 0
	clear(d.reads)
	d.snapshots.waiters, d.transfers = nil, nil
}

// step passes an input to Raft. An error needs no action here, and the trace shows it.
func (d *Driver) step(in raft.Input) { _ = d.raft.Step(in) }

// processReady stores, sends and applies what Raft returns in each Ready, but does not send the messages in Save.Responses.
// These messages acknowledge the entries and votes in the Save, so Driver.saved sends them when the Save is durable.
func (d *Driver) processReady() {
	for d.raft.HasReady() {
		ready := d.raft.Ready()
		d.followMembers()
		if ready.Save != nil {
			if s := ready.Save.Snapshot; s != nil {
				d.snapshots.installing = s.Index
			}
			d.formats.noteLevels(ready.Save.Entries)
			d.config.Disk.Save(*ready.Save)
		}
		d.sendOut(ready.Messages)
		d.apply(ready.Install, ready.Committed)
		d.answerReads(ready.Reads)
	}
	d.startSnapshotIfDue()
	d.answerTransfers()
	d.updateCounters()
	d.catchUp.update(d.raft, d.progress.Index)
}

// sendOut passes snapshot messages to Snapshots, and all other messages to the transport.
func (d *Driver) sendOut(messages []raft.Message) {
	isSnapshot := func(m raft.Message) bool { return m.Type == raft.MsgSnapshot }
	if slices.ContainsFunc(messages, isSnapshot) {
		for _, m := range messages {
			if isSnapshot(m) {
				d.config.Snapshots.Send(m)
			}
		}
		messages = slices.DeleteFunc(messages, isSnapshot)
	}
	if messages = d.delay(messages); len(messages) > 0 {
		d.comparison.addHashes(messages)
		d.config.Transport.Send(messages)
	}
}

// delay holds back the messages that only tell a follower the commit index, and returns the others. The next tick sends the
// delayed messages. If a follower gets another append before that tick, delay drops the delayed message to this follower. This
// saves up to one message and one reply per commit and follower.
func (d *Driver) delay(messages []raft.Message) []raft.Message {
	now := messages[:0]
	for _, m := range messages {
		if m.Type == raft.MsgAppend {
			d.delayed = slices.DeleteFunc(d.delayed, func(older raft.Message) bool { return older.To == m.To })
		}
		if m.CanWait {
			d.delayed = append(d.delayed, m)
		} else {
			now = append(now, m)
		}
	}
	return now
}

// apply passes a received snapshot and committed entries to the state machine, together with the callbacks of the proposers. If
// the committed entry at the index of a proposal has a different term, the proposal can never be committed.
func (d *Driver) apply(install *raft.Snapshot, entries []raft.Entry) {
	if install == nil && len(entries) == 0 {
		return
	}
	work := Work{install: install, entries: entries}
	if install != nil {
		d.installs++
		d.submitted = install.Index
		d.forgetProposals(install.Index)
	}
	for _, e := range entries {
		d.submittedBytes += uint64(len(e.Data))
		for _, w := range d.resolve(e.Index) {
			if w.term == e.Term {
				work.answers = append(work.answers, proposer{e.Index, w.answer})
			} else {
				w.answer(Applied{}, ErrNotLeader)
			}
		}
		d.submitted = e.Index
	}
	d.config.Apply(work)
}

func (d *Driver) answerReads(results []raft.ReadResult) {
	for _, result := range results {
		answers := d.reads[result.Context]
		delete(d.reads, result.Context)
		for _, answer := range answers {
			if result.Err != nil {
				answer(0, result.Err)
			} else {
				d.WaitApplied(result.Index, nil, answer)
			}
		}
	}
}
