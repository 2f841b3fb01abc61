package modelcheck

import (
	"fmt"
	"slices"

	"raftlab/raft"
	"raftlab/raft/rafttest"
)

// state is one state of the cluster. Its fields `members`, `net` and `history` are indexes into the tables `members`,
// `nets` and `histories` of world.
type state struct {
	members    [membersMax]uint32
	net        uint32          // the set of sent messages
	spent      [kinds]uint8    // number of actions so far, by kind
	history    uint32          // the leader of each term and the committed entries so far, as a rafttest.Checker
	readFloors [readsMax]uint8 // for each read, the highest commit index of any node when the read began; a lower read index is a violation
}

// world holds the data that all states of a search share.
type world struct {
	bounds    Bounds
	renamings []renaming
	members   *table[*member]
	messages  *table[letter]
	nets      *table[[]uint32] // sets of messages, sorted
	histories *table[*rafttest.Checker]
	views     []view // the view of each value in members

	outcomes map[outcomeKey]*numbered
	judged   map[transition]judgement
	matching map[[2]uint64]error // results of log comparisons, by the hashes of both logs
	scratch  []uint32
	plain    bool // the search uses no reductions; set only by a test
	choices  []choice
}

// view is the part of a node's state that rafttest.Checker examines.
type view struct {
	id        raft.ID
	term      raft.Term
	committed raft.Index
	leads     bool
	log       uint64 // hash of the entries
}

// choice is a kind of action that a node can take at any time.
type choice struct {
	kind   kind
	most   int // maximum number of actions of this kind in one schedule; always 1 for timeouts, which are not counted
	leader bool
	args   []uint32
}

// transition is a change of one node that rafttest.Checker checks, given the earlier elections and commits in
// `history`. After a commit by another node, each leader is checked again. In this case, `before` and `after` are
// equal.
type transition struct {
	history       uint32
	before, after view
}

type outcomeKey struct {
	member uint32
	action action
}

// numbered is an outcome that refers to the node and the messages by their indexes in the tables of world.
type numbered struct {
	possible bool
	happened bool // the action is possible within the bounds and changes the state of the cluster
	after    uint32
	sent     []uint32
	reads    []raft.ReadResult
	broken   error
}

type judgement struct {
	history uint32
	broken  error
}

func newWorld(b Bounds) *world {
	r := renamings(b.Members)
	if b.Restores > 0 {
		r = renamings(0) // member.met is not renamed
	}
	w := &world{bounds: b, renamings: r, members: newTable[*member](r), messages: newTable[letter](r), histories: newTable[*rafttest.Checker](r), nets: newTable[[]uint32](r),
		outcomes: map[outcomeKey]*numbered{}, judged: map[transition]judgement{}, matching: map[[2]uint64]error{}}
	w.nets.hash = w.hashNet
	var changes, voters []uint32
	for id := raft.ID(1); int(id) <= b.size(); id++ {
		if int(id) > b.Members {
			changes = append(changes, changeArg(raft.AddLearner, id), changeArg(raft.Promote, id))
		} else {
			voters = append(voters, uint32(id))
		}
		changes = append(changes, changeArg(raft.Remove, id))
	}
	none := []uint32{0}
	w.choices = []choice{
		{timeout, 1, false, none}, {heartbeat, b.Heartbeats, true, none}, {stepDown, b.StepDowns, true, none}, {propose, b.Commands, true, none},
		{change, b.Changes, true, changes}, {transfer, b.Transfers, true, voters}, {read, b.Reads, false, none},
	}
	return w
}

func (b *Bounds) size() int { return b.Members + b.Spares }

// root returns a new cluster. In a new cluster, the log of each voter has only one entry, with the configuration.
func (w *world) root() (state, error) {
	var s state
	for i := range w.bounds.size() {
		var disk rafttest.Storage
		if i < w.bounds.Members {
			disk.PersistentState = rafttest.InitialState(w.bounds.Members)
		}
		m, err := w.bounds.start(raft.ID(i+1), disk, copied{})
		if err != nil {
			return state{}, err
		}
		s.members[i] = w.addMember(m)
	}
	s.history, s.net = w.histories.add(rafttest.New()), w.nets.add(nil)
	return s, nil
}

func (w *world) addMember(m *member) uint32 {
	n := w.members.add(m)
	if int(n) < len(w.views) {
		return n
	}
	r := m.raft
	w.views = append(w.views, view{
		id: r.ID(), term: r.Term(), committed: r.Committed(), leads: r.Role() == raft.Leader,
		log: rafttest.Hash(raft.PersistentState{Base: r.FirstIndex(), Entries: r.Entries()}, nil),
	})
	return n
}

// hash returns the lowest hash of the state under all renamings, so that equivalent states have the same hash.
func (w *world) hash(s *state) uint64 {
	least := ^uint64(0)
	for p := range w.renamings {
		if w.plain && p > 0 {
			break
		}
		sum := w.histories.sum(s.history, p) + w.nets.sum(s.net, p)
		for i := range w.bounds.size() {
			sum += w.members.sum(s.members[i], p)
		}
		least = min(least, sum)
	}
	for _, n := range s.spent {
		least = rafttest.Scramble(least + uint64(n))
	}
	for _, n := range s.readFloors {
		least = rafttest.Scramble(least + uint64(n))
	}
	return least
}

// effect returns the effect of an action on one node.
func (w *world) effect(n uint32, a action) *numbered {
	key := outcomeKey{n, a}
	if o, ok := w.outcomes[key]; ok {
		return o
	}
	var message letter
	if a.kind == deliver {
		message = w.messages.values[a.arg]
	}
	o := w.bounds.execute(w.members.values[n], a, message)
	result := &numbered{broken: o.broken, reads: o.reads}
	if o.after != nil && o.broken == nil {
		result.possible = true
		result.after = w.addMember(o.after)
		for _, m := range o.sent {
			result.sent = append(result.sent, w.messages.add(letter{m, o.after.life}))
		}
		within := w.bounds.allows(o.after.raft.Term()) && len(o.after.saves) <= w.bounds.SlowDisk
		result.happened = within && (result.after != n || len(o.reads) > 0 || (w.plain || a.kind != deliver) && len(o.sent) > 0)
	}
	w.outcomes[key] = result
	return result
}

// next returns the state of the cluster after an action. If the action is impossible, changes nothing or exceeds the
// bounds, ok is false.
func (w *world) next(s *state, a action) (next state, ok bool, broken error) {
	before := s.members[a.member]
	o := w.effect(before, a)
	if o.broken != nil || !o.happened {
		return next, false, o.broken
	}
	next = *s
	next.members[a.member] = o.after
	if bounded(a.kind) {
		next.spent[a.kind]++
	}
	if a.torn != whole && a.kind != crash {
		next.spent[crash]++
	}
	if a.kind == read {
		next.readFloors[a.arg] = uint8(w.histories.values[s.history].Committed())
	}
	if broken = w.check(s, &next, int(a.member)); broken != nil {
		return next, false, broken
	}
	for _, answer := range o.reads {
		if floor := next.readFloors[answer.Context]; answer.Err == nil && answer.Index < raft.Index(floor) {
			return next, false, fmt.Errorf("linearizability: %v may answer a read after entry %d, but entry %d was committed when the read began", w.views[before].id, answer.Index, floor)
		}
	}
	next.net = w.sent(&next, a, o.sent)
	return next, true, nil
}

// sent returns the new set of sent messages after one node has changed. A delivered message stays in the set, because the
// network may deliver it again. There are two exceptions:
//   - messages that can never change their receiver again (see isUseless);
//   - a delivered MsgReadIndex. Each delivery begins another round of heartbeats, so repeated deliveries
//     would make the search endless.
func (w *world) sent(s *state, a action, more []uint32) uint32 {
	w.scratch = w.scratch[:0]
	different, changed := false, int(a.member)
	for _, n := range w.nets.values[s.net] {
		m := &w.messages.values[n]
		taken := m.Type == raft.MsgReadIndex && a.kind == deliver && a.arg == n
		if taken || int(m.To) == changed+1 && w.isUseless(n, s.members[changed]) {
			different = true
			continue
		}
		w.scratch = append(w.scratch, n)
	}
	if w.add(s, more) || different {
		return w.intern(w.scratch)
	}
	return s.net
}

// add adds messages to the set in w.scratch, except those that can never change their receiver (see isUseless). add reports
// whether the set has grown.
func (w *world) add(s *state, more []uint32) bool {
	added := false
	for _, n := range more {
		to := int(w.messages.values[n].To)
		if to == 0 || to > w.bounds.size() || slices.Contains(w.scratch, n) || w.isUseless(n, s.members[to-1]) {
			continue
		}
		w.scratch, added = append(w.scratch, n), true
	}
	return added
}

func (w *world) intern(set []uint32) uint32 {
	slices.Sort(set)
	n := uint32(len(w.nets.values))
	if at := w.nets.add(set); at != n {
		return at
	}
	w.nets.values[n] = slices.Clone(set)
	return n
}

// settle carries out all deliveries that change no node and only cause new messages. This excludes no schedule, because the
// network may lose the new messages. If visit is not nil, settle calls it for every delivery.
func (w *world) settle(s *state, visit func(action)) {
	if w.plain {
		return
	}
	w.scratch = append(w.scratch[:0], w.nets.values[s.net]...)
	added := false
	quiet := func(a action) {
		member := s.members[a.member]
		o := w.effect(member, a)
		if o.possible && o.after == member && len(o.reads) == 0 && w.add(s, o.sent) {
			added = true
			if visit != nil {
				visit(a)
			}
		}
	}
	for i := 0; i < len(w.scratch); i++ {
		n := w.scratch[i]
		quiet(action{kind: deliver, member: uint8(w.messages.values[n].To - 1), torn: whole, arg: n})
	}
	if added {
		s.net = w.intern(w.scratch)
	}
}

func (w *world) hashNet(set []uint32, renaming int) uint64 {
	sum := uint64(0)
	for _, n := range set {
		sum += w.messages.sum(n, renaming)
	}
	return sum
}

// isUseless reports whether a message can never change its receiver again: for example a vote for an election that is over.
func (w *world) isUseless(n, to uint32) bool {
	if w.plain {
		return false
	}
	m := &w.messages.values[n]
	r, durable := w.members.values[to].raft, w.members.values[to].disk.HardState.Term
	if w.members.values[to].hasMet(m.From) > m.life {
		return true
	}
	switch m.Type {
	case raft.MsgVoteReply:
		o := w.effect(to, action{kind: deliver, member: uint8(m.To - 1), torn: whole, arg: n})
		return m.Term <= durable && !o.happened && o.broken == nil
	case raft.MsgAppendReply:
		return m.Term <= durable && !(r.Role() == raft.Leader && r.Term() == m.Term)
	case raft.MsgPreVoteReply:
		return m.Term < durable || !m.Reject && m.Term <= durable
	case raft.MsgReadIndex, raft.MsgReadIndexReply, raft.MsgTimeoutNow:
		return m.Term < durable
	}
	return false
}

func (w *world) check(before, after *state, changed int) error {
	old, now := before.members[changed], after.members[changed]
	if w.views[old] != w.views[now] {
		j := w.judge(before.history, old, now)
		if j.broken != nil {
			return j.broken
		}
		after.history = j.history
	}
	for i := range w.bounds.size() {
		n := after.members[i]
		if w.views[n].leads && (i == changed || after.history != before.history) {
			if j := w.judge(after.history, n, n); j.broken != nil {
				return j.broken
			}
		}
		logs := [2]uint64{w.views[n].log, w.views[now].log}
		if i == changed || w.views[old].log == logs[1] {
			continue
		}
		err, known := w.matching[logs]
		if !known {
			err = observe(rafttest.New(), w.members.values[n].raft, w.members.values[now].raft)
			w.matching[logs] = err
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// judge checks a change of one node with rafttest.Checker, and returns the history after the change.
func (w *world) judge(history, before, after uint32) judgement {
	key := transition{history, w.views[before], w.views[after]}
	j, known := w.judged[key]
	if known {
		return j
	}
	c := w.histories.values[history].Clone()
	if j.broken = observe(c, w.members.values[before].raft, w.members.values[after].raft); j.broken == nil {
		j.history = w.histories.add(c.Clone())
	}
	w.judged[key] = j
	return j
}

func observe(c *rafttest.Checker, states ...*raft.Raft) error {
	for _, r := range states {
		if err := c.Observe(r); err != nil {
			return err
		}
	}
	return nil
}
