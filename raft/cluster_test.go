package raft_test

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"raftlab/raft"
	"raftlab/raft/rafttest"
)

// cluster runs Raft nodes without goroutines. The test decides when time passes, when a message arrives, and when a save
// becomes durable.
type cluster struct {
	rafttest.Network
	members map[raft.ID]*member
	ids     []raft.ID
	output  []string // lines that the current script command has printed
	checker *rafttest.Checker
	detail  bool        // raft.Config.TraceDetail
	batch   func() bool // if batch returns true, the node gets another input before the next call of Ready

	appendBytes int // raft.Config.MaxAppendBytes
	// explored is true for a script that raft/internal/modelcheck generated. As in the model checker, all voters grant every pre-vote,
	// and an election timeout expires only at the script commands `campaign` and `unheard`.
	explored bool

	// asked maps each read to the highest index that any node had committed when the read began. A lower read index
	// would miss a committed write.
	asked map[read]raft.Index
}

type read struct {
	id      raft.ID
	start   uint64 // see member.starts
	context uint64
}

type member struct {
	raft    *raft.Raft // nil while the node is down
	saves   []raft.Save
	hold    bool                    // saves stay unfinished until the test calls release
	stored  rafttest.Storage        // on disk
	states  map[raft.Index][]string // the applied commands in each durable snapshot, by the index of the snapshot
	staged  map[raft.Index][]string // like states, for received snapshots that are not published yet
	applied []string
	last    raft.Index // the last applied entry
	lazy    bool       // the node does not report applied entries to Raft
	starts  uint64     // number of starts so far

	copy        rafttest.Storage // an older copy of `stored`, on which the script command `restore` starts the node
	unconfirmed bool             // the node starts with Config.Unconfirmed, because it was restored from the copy
}

const testCluster = rafttest.Cluster

// newCluster returns a new cluster in term 1.
func newCluster(voters int) *cluster {
	cl := &cluster{asked: map[read]raft.Index{}, members: map[raft.ID]*member{}, checker: rafttest.New(), detail: true}
	cl.addVoters(voters)
	return cl
}

func (cl *cluster) addVoters(n int) {
	for i := range n {
		cl.add(raft.ID(i+1), raft.HardState{Term: 1}, initialLog(n))
	}
}

// add starts a node with the given hard state and log on its disk.
func (cl *cluster) add(id raft.ID, hard raft.HardState, log []raft.Entry) {
	if len(log) > 0 {
		hard.Cluster = testCluster
	}
	cl.members[id] = &member{stored: rafttest.Storage{PersistentState: raft.PersistentState{HardState: hard, Entries: log}}, states: map[raft.Index][]string{}, staged: map[raft.Index][]string{}}
	cl.ids = append(cl.ids, id)
	slices.Sort(cl.ids)
	cl.start(id)
}

func (cl *cluster) start(id raft.ID) {
	m := cl.members[id]
	m.starts++
	m.last, m.lazy = 0, false
	m.applied = slices.Clone(m.states[m.stored.Snapshot.Index])
	disk := m.stored.PersistentState
	disk.Entries = slices.Clone(disk.Entries)
	var err error
	defer cl.normalize(id)
	m.raft, err = raft.New(raft.Config{
		ID: id, Seed: uint64(id)*1000 + m.starts, Unconfirmed: m.unconfirmed,
		TailEntries: 2, MaxAppendBytes: cl.appendBytes, MaxUncommittedBytes: 1000, Trace: func(s string) { cl.output = append(cl.output, s) }, TraceDetail: cl.detail,
	}, disk)
	if err != nil {
		panic(err)
	}
}

// crash stops a node, which loses its unfinished saves.
func (cl *cluster) crash(id raft.ID) {
	m := cl.members[id]
	m.raft, m.saves = nil, nil
}

func (cl *cluster) printf(format string, args ...any) {
	cl.output = append(cl.output, fmt.Sprintf(format, args...))
}

func (cl *cluster) step(id raft.ID, in raft.Input) error {
	m := cl.members[id]
	if r, ok := in.(raft.Read); ok {
		if cl.explored {
			m.raft.Normalize(r.Context + 1)
		}
		key := read{id, m.starts, r.Context}
		cl.asked[key] = 0
		for _, other := range cl.members {
			if other.raft != nil {
				cl.asked[key] = max(cl.asked[key], other.raft.Committed())
			}
		}
	}
	err := m.raft.Step(in)
	if cl.batch != nil && cl.batch() {
		cl.check()
	} else {
		cl.pump(id)
	}
	return err
}

func (cl *cluster) pump(id raft.ID) {
	m := cl.members[id]
	defer cl.normalize(id)
	for m.raft.HasReady() {
		ready := m.raft.Ready()
		if ready.Save != nil {
			m.saves = append(m.saves, *ready.Save)
		}
		cl.Send(ready.Messages)
		if s := ready.Install; s != nil {
			m.applied, m.last = slices.Clone(m.states[s.Index]), s.Index
			if got := m.raft.Configuration(); m.raft.ConfigurationIndex() <= s.Index && (got.String() != s.Configuration.String() || m.raft.ConfigurationIndex() != s.ConfigurationIndex) {
				panic(fmt.Sprintf("%v installed a snapshot with the members %v, but uses the members %v", id, s.Configuration, got))
			}
			m.report()
		}
		for _, e := range ready.Committed {
			if e.Type == raft.EntryCommand {
				m.applied = append(m.applied, string(e.Data))
			}
			m.last = e.Index
		}
		m.report()
		for _, r := range ready.Reads {
			if r.Err != nil {
				cl.printf("%v gives up read %d: %v", id, r.Context, r.Err)
			} else {
				if least := cl.asked[read{id, m.starts, r.Context}]; r.Index < least {
					panic(fmt.Sprintf("linearizability: %v may answer a read after entry %d, but entry %d was committed when the read began", id, r.Index, least))
				}
				cl.printf("%v may answer read %d once it has applied entry %d", id, r.Context, r.Index)
			}
		}
		if !m.hold {
			cl.release(id, len(m.saves))
		}
	}
	cl.check()
}

func (m *member) report() {
	if m.lazy || m.last <= m.raft.Applied() {
		return
	}
	if err := m.raft.Step(raft.Applied{Index: m.last}); err != nil {
		panic(err)
	}
}

func (cl *cluster) release(id raft.ID, n int) {
	m := cl.members[id]
	for range min(n, len(m.saves)) {
		save := m.saves[0]
		m.saves = m.saves[1:]
		m.save(save, math.MaxInt)
		cl.Send(save.Responses)
		if err := m.raft.Step(save.Done); err != nil {
			panic(err)
		}
	}
}

// save writes the first parts of a Save to the disk, at most `parts`. It also publishes the state of a received snapshot. A
// part is, for example, the HardState or one log entry. save returns the number of parts in the whole Save.
func (m *member) save(s raft.Save, parts int) int {
	n, at := m.stored.SavePart(s, parts), m.stored.Snapshot.Index
	if state, ok := m.staged[at]; ok {
		m.states[at] = state
	}
	return n
}

// snapshot takes a snapshot of the applied state, and drops the log entries that the snapshot covers.
func (cl *cluster) snapshot(id raft.ID) bool {
	m := cl.members[id]
	s, ok := m.raft.SnapshotAt(m.raft.Applied())
	if !ok || s.Index <= m.stored.Snapshot.Index || m.lazy {
		return false
	}
	m.states[s.Index] = slices.Clone(m.applied)
	m.stored.Snapshot = s
	_ = cl.step(id, raft.SnapshotTaken{Snapshot: s})
	if len(m.saves) == 0 { // otherwise a pending save may need the entries
		m.stored.DropPrefix(m.raft.FirstIndex() - 1)
	}
	return true
}

func (cl *cluster) check() {
	for _, id := range cl.ids {
		if r := cl.members[id].raft; r != nil {
			if err := cl.checker.Observe(r); err != nil {
				panic(err)
			}
		}
	}
}

func (cl *cluster) deliver(i int, keep bool) {
	if keep {
		cl.Messages = slices.Insert(cl.Messages, i, cl.Messages[i])
	}
	m, arrives := cl.Take(i)
	to, ok := cl.members[m.To]
	if !arrives || !ok || to.raft == nil {
		return
	}
	if m.Type == raft.MsgSnapshot {
		// A MsgSnapshot does not contain the state of the snapshot. The receiver of a snapshot stages this state before
		// Raft gets the MsgSnapshot.
		state, ok := cl.members[m.From].states[m.Index]
		if !ok {
			return
		}
		to.staged[m.Index] = state
	}
	_ = cl.step(m.To, m) // the trace contains the error if the node refuses the message
}

func (cl *cluster) settle() {
	for n := 0; len(cl.Messages) > 0; n++ {
		if n > 10000 {
			panic("nodes still send messages after 10,000 deliveries")
		}
		cl.deliver(0, false)
	}
}

// passTimeout ticks a node until it starts an election or a pre-vote.
func (cl *cluster) passTimeout(id raft.ID) {
	for range 40 {
		r := cl.members[id].raft
		term, role := r.Term(), r.Role()
		_ = cl.step(id, raft.Tick{})
		if r.Term() != term || r.Role() != role && r.Role() != raft.Follower || role == raft.PreCandidate && len(cl.Messages) > 0 {
			return
		}
	}
}

func initialLog(voters int) []raft.Entry { return rafttest.InitialState(voters).Entries }

// picture shows a log as the terms of its entries, for example "n1@3 leader: 1 1 | 3 (3)". The bar is after the last
// committed entry. Entries in brackets are not durable.
func (cl *cluster) picture(id raft.ID) string {
	m := cl.members[id]
	if m.raft == nil {
		return fmt.Sprintf("%v is down", id)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%v@%d %v:", id, m.raft.Term(), m.raft.Role())
	if first := m.raft.FirstIndex(); first > 1 {
		fmt.Fprintf(&b, " [..%d]", first-1)
		if m.raft.Committed() == first-1 {
			b.WriteString(" |")
		}
	}
	for _, e := range m.raft.Entries() {
		format := " %d"
		if e.Index > m.raft.DurableIndex() {
			format = " (%d)"
		}
		fmt.Fprintf(&b, format, e.Term)
		if e.Index == m.raft.Committed() {
			b.WriteString(" |")
		}
	}
	return b.String()
}

func (cl *cluster) normalize(id raft.ID) {
	if m := cl.members[id]; cl.explored && m.raft != nil {
		m.raft.Normalize(0)
	}
}

func (cl *cluster) campaign(id raft.ID) {
	rafttest.Campaign(cl.members[id].raft)
	cl.pump(id)
	cl.Messages = slices.DeleteFunc(cl.Messages, func(m raft.Message) bool { return m.Type == raft.MsgPreVote })
}

func (cl *cluster) unheard(id raft.ID) {
	r := cl.members[id].raft
	for range 100 {
		_ = r.Step(raft.Tick{})
		if r.Role() != raft.Leader {
			break
		}
	}
	sent := len(cl.Messages)
	cl.pump(id)
	kept := slices.DeleteFunc(slices.Clone(cl.Messages[sent:]), func(m raft.Message) bool { return m.Type == raft.MsgAppend })
	cl.Messages = append(cl.Messages[:sent:sent], kept...)
}

// tear simulates a power failure while the disk writes the unfinished saves. Only the first `parts` parts of the saves become
// durable.
func (m *member) tear(parts int) {
	for _, s := range m.saves {
		parts -= m.save(s, parts)
	}
}

func (m *member) backup() {
	m.copy = m.stored
	m.copy.Entries = slices.Clone(m.stored.Entries)
}

func (cl *cluster) restore(node raft.ID, noticed bool) {
	m := cl.members[node]
	cl.crash(node)
	m.stored, m.unconfirmed = m.copy, noticed
	m.backup()
	cl.Messages = slices.DeleteFunc(cl.Messages, func(m raft.Message) bool { return m.From == node })
	cl.start(node)
}
