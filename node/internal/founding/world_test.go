package founding

import (
	"errors"
	"math/bits"
	"time"

	"raftlab/internal/node/faultfs"
	"raftlab/node/internal/lineage"
	"raftlab/raft"
)

// This file has the states and steps of the search over returns: three addresses, at which nodes with data start, stop and connect.
// Every decision comes from lineage.Store, Receiver.Greet, Excludes, Replace or Search. The steps only stand for time, the network and Raft.
// Fields marked "truth" record what has really happened. Only invariants and assumptions read them.

// set is a set of addresses, of writes or of start ids.
type set uint8

func (s set) has(i int) bool { return s>>i&1 == 1 }
func (s set) len() int       { return bits.OnesCount8(uint8(s)) }

// log stands for Raft's log.
type log struct {
	lastTerm uint32
	voters   [3]uint8 // the id of the voter at each address, or zero
	last     uint8
	writes   set
	cluster  uint8
}

func (l log) behind(other log) bool {
	return l.lastTerm < other.lastTerm || l.lastTerm == other.lastTerm && l.last < other.last
}

func (l log) members() (s set) {
	for i, id := range l.voters {
		if id != 0 {
			s |= 1 << i
		}
	}
	return s
}

func (l log) configuration() (c raft.Configuration) {
	for i, id := range l.voters {
		if id != 0 {
			c.Members = append(c.Members, raft.Member{ID: raft.ID(id), Address: letters[i]})
		}
	}
	return c
}

func (l log) key() uint64 {
	return uint64(l.voters[0])<<16 | uint64(l.voters[1])<<8 | uint64(l.voters[2])
}

// directory is a data directory. It is empty if id is zero.
type directory struct {
	log
	store storeID
	term  uint32
	id    uint8

	starts    set      // truth: the start ids that the node has announced on this directory
	admitted  [3]uint8 // truth: the newest start id of the node at each address that this node has admitted
	stale     bool     // truth: on another directory, the node has announced a start or stored an entry
	unnoticed bool     // truth: the node waits for a witness; see rollbackHasWitness
	refused   bool     // truth: a refusal has excluded a node on this directory
}

func (d directory) end() lineage.LogEnd {
	return lineage.LogEnd{Term: raft.Term(d.term), Last: raft.Index(d.last)}
}

type state uint8

const (
	down      state = iota
	returning       // the only voter in a copied directory: it runs a Search
	replacing       // the first node of a new cluster: it runs Replace
	running
	excluded
	failed // Replace has ended the process
)

// program is the memory of a process.
type program struct {
	acknowledged [3]struct{ term, last uint32 } // by each address, while this process led
	startedWith  uint8                          // truth: the last entry at the start
	state        state
	suspended    bool
	leads        bool
	accepts      set // addresses from which a stream is open
	answered     set // addresses whose present process has answered a Hello
	asked        set // replacing: addresses that have a Sighting
	hanging      set
	stranger     uint8 // replacing: the latest other cluster that has connected
}

// machine is everything at one address.
type machine struct {
	directory
	aside directory // a copy, or a directory that the operator has moved away
	program
}

func (m *machine) up() bool     { return m.state != down && m.state != failed }
func (m *machine) awake() bool  { return m.up() && !m.suspended }
func (m *machine) inRaft() bool { return m.state == running && !m.suspended && !m.unnoticed }

// budget has the number of events of each kind that can still happen. Nodes start, resume, connect, vote and replicate without a limit.
type budget struct {
	stops, suspensions, writes uint8
	copies                     uint8 // the directory of a node is copied, also while the node runs
	returns                    uint8 // the directory of a stopped node changes places with the one that is aside
	restores, recovers         uint8
	joins                      uint8 // an empty node joins a leader, in place of a stopped node
	replacements               uint8 // a running node is removed, and an empty one joins at its address
	outages                    uint8 // all nodes stop; a plan with an outage replaces nodes only before it, and restores only after it
}

// site is one state of the search over returns.
type site struct {
	at [3]machine
	common
}

// common is the part of a site that belongs to no address.
type common struct {
	left   budget
	clock  uint32   // seconds; ahead of all terms, as lineage.Lineage.SetFirstTerm assumes
	starts [3]uint8 // the last start id at each address
	ids    uint8    // the last id of a node

	clusters uint8  // the last id of a cluster
	newest   uint8  // truth: the cluster that Replace has allowed last
	replaced set    // truth: the clusters that were the newest one before
	first    uint8  // truth: the address of its first node
	written  [4]set // truth: the acknowledged writes of each cluster
	listed   [4]set // truth: the addresses of the old members in this data, and in that of a cluster before it that has never led
	wronged  bool   // truth: a refusal has excluded a healthy node
}

// linked reports whether Raft's messages pass between two nodes in both directions.
func (w *site) linked(i, j int) bool {
	a, b := &w.at[i], &w.at[j]
	return a.inRaft() && b.inRaft() && (i == j || a.accepts.has(j) && b.accepts.has(i))
}

// followers returns the voters that would now acknowledge an entry of a leader, or nothing if they are no majority. A node with followers
// serves clients.
func (w *site) followers(leader int) (s set) {
	l := &w.at[leader]
	if !l.leads {
		return 0
	}
	for j := range w.at {
		if m := &w.at[j]; w.linked(leader, j) && l.voters[j] == m.id && m.term == l.term {
			s |= 1 << j
		}
	}
	if 2*s.len() <= l.members().len() {
		return 0
	}
	return s
}

// dials returns the id for which node i asks at address j, or zero. A node also connects back to a node that it has accepted.
func (w *site) dials(i, j int) uint8 {
	switch m := &w.at[i]; {
	case i == j || !m.up() || m.state == returning:
		return 0
	case m.accepts.has(j):
		return w.at[j].id
	default:
		return m.voters[j]
	}
}

// outdate marks the directory that is aside as stale, because the node has done something that this directory does not record.
func (m *machine) outdate() {
	if m.aside.id == m.id && m.aside.cluster == m.cluster {
		m.aside.stale = true
	}
}

// disconnect ends the streams of a node.
func (w *site) disconnect(i int) {
	w.at[i].accepts, w.at[i].leads = 0, false
	for j := range w.at {
		w.at[j].accepts &^= 1 << i
		w.at[j].answered &^= 1 << i
	}
}

func (s *survey) stop(w *site, i int, as state) {
	m := &w.at[i]
	m.store, m.program = s.close(m.store), program{state: as}
	w.disconnect(i)
}

// start does what raftd and node.Start do with a directory that has a log.
func (s *survey) start(w *site, i int) {
	m := &w.at[i]
	if w.starts[i]++; w.starts[i] > 7 {
		panic("the search cannot store more start ids")
	}
	m.store = s.open(m.store, lineage.Start(w.starts[i]), raft.ClusterID(m.cluster), m.end())
	m.program = program{state: returning, startedWith: m.last}
	if m.members() != 1<<i || !s.all[m.store].Copied() || s.planted == returnsUnasked {
		s.run(w, i)
	}
}

func (s *survey) run(w *site, i int) {
	m := &w.at[i]
	if s.all[m.store].Copied() {
		now := time.Unix(int64(w.clock), 0)
		next, term := s.do(call{m.store, "FirstTerm", [2]uint64{uint64(w.clock)}, ""}, func(_ *faultfs.Mem, l *lineage.Store) any { return l.FirstTerm(now) })
		m.store, m.term = next, max(m.term, uint32(term.(raft.Term)))
		w.clock = max(w.clock, m.term)
	}
	switch l := s.all[m.store]; {
	case l.Outdated() != "":
		m.state = excluded
	case l.Predecessor() != nil && !l.Predecessor().Ended:
		m.state = replacing
	default:
		m.state = running
	}
}

// search lets the only voter in a copied directory ask the two other addresses. search_test.go tries all orders of these answers.
func (s *survey) search(w *site, i int) {
	search := New(Options{Address: letters[i], Names: []string{letters[(i+1)%3], letters[(i+2)%3]}, Listed: true, Cluster: letters[w.at[i].cluster]})
	for j, m := range w.at {
		if !m.awake() {
			search.Hear(letters[j], Report{}, errors.New("no answer"))
		} else if j != i {
			search.Hear(letters[j], Report{Address: letters[j], ID: string('0' + m.id), Cluster: letters[m.cluster]}, nil)
		}
	}
	if verdict, _ := search.Decide(); verdict == Found {
		s.run(w, i)
	}
}

// announce returns what node i says about its directory in a Hello.
func (s *survey) announce(w *site, i int) string {
	m := &w.at[i]
	next, text := s.do(call{at: m.store, method: "Announce"}, func(_ *faultfs.Mem, l *lineage.Store) any { return l.Announce() })
	m.store, m.starts = next, m.starts|1<<w.starts[i]
	m.outdate()
	return text.(string)
}

// hello lets node i connect to address j, and ask for the node `to`. It returns the status of a refusal, or zero.
func (s *survey) hello(w *site, i, j int, to uint8) int {
	from, m := &w.at[i], &w.at[j]
	text := s.announce(w, i)
	self := Receiver{ID: raft.ID(m.id), Address: letters[j], Cluster: raft.ClusterID(m.cluster), Predecessor: s.all[m.store].Predecessor(), Excluded: m.state == excluded}
	self.HasRemoved = m.voters[i] > from.id // a later node has taken its place
	if m.state == replacing && from.cluster != m.cluster && s.planted != ignoresStrangers {
		m.stranger = from.cluster
	}
	if p := self.Predecessor; s.planted == excludesAtOnce && p != nil {
		self.Predecessor = &lineage.Predecessor{Members: p.Members, Ended: true}
	} else if s.planted == excludesNoOldNode {
		self.Predecessor = nil
	}
	if status := s.greet(self, Hello{From: raft.ID(from.id), To: raft.ID(to), Cluster: raft.ClusterID(from.cluster),
		Last: firstIndex(from.cluster), Dialled: letters[j]}); status != 0 {
		return status
	}
	if from.state == excluded { // it opens no stream, and only asks whether it was removed
		return StatusOutdated
	}
	id, acknowledged := raft.ID(from.id), lineage.LogEnd{Term: raft.Term(m.acknowledged[i].term), Last: raft.Index(m.acknowledged[i].last)}
	if s.planted == ignoresAcknowledged {
		acknowledged = lineage.LogEnd{}
	} else if s.planted == ignoresStartIDs {
		id += raft.ID(w.starts[i]) << 8 // after each start, the node looks like a new member
	}
	next, refused := s.do(call{m.store, "Admit", [2]uint64{uint64(id), pack(acknowledged)}, text}, func(_ *faultfs.Mem, l *lineage.Store) any {
		a, err := lineage.ParseAnnouncement(text)
		must(err)
		return errors.Is(l.Admit(id, a, func() error { return a.CheckAcknowledged(acknowledged) }), lineage.ErrOutdated)
	})
	if m.store = next; refused.(bool) {
		return StatusOutdated
	}
	m.accepts |= 1 << i
	m.admitted[i] = w.starts[i]
	return 0
}

// greet calls Receiver.Greet once for each input, because its reasons are slow to format.
func (s *survey) greet(r Receiver, h Hello) int {
	status, known := s.greetings[greeting{r, h}]
	if !known {
		status, _ = r.Greet(h)
		s.greetings[greeting{r, h}] = status
	}
	return status
}

type greeting struct {
	Receiver
	Hello
}

// connect lets node i open a stream to address j. If `heard` is false, the answer gets lost.
func (s *survey) connect(w *site, i, j int, heard bool) {
	m, other := &w.at[i], &w.at[j]
	witness := other.cluster == m.cluster && other.state == running &&
		(other.admitted[i] != 0 && !m.starts.has(int(other.admitted[i])) && other.admitted[i] != w.starts[i] || other.acknowledged[i].last > uint32(m.startedWith))
	status := s.hello(w, i, j, w.dials(i, j))
	if !heard {
		return
	}
	m.answered |= 1 << j
	m.unnoticed = m.unnoticed && !witness
	if m.state != excluded && Excludes(status, raft.ClusterID(other.cluster), raft.ClusterID(m.cluster)) {
		w.wronged = w.wronged || !m.stale && !w.replaced.has(int(m.cluster))
		m.store, _ = s.do(call{at: m.store, method: "Refuse"}, func(_ *faultfs.Mem, l *lineage.Store) any { return l.Refuse("refused") })
		m.program, m.refused = program{state: excluded}, true
		w.disconnect(i)
	}
}

// ask lets the first node of a new cluster ask at the address of an old member.
func (s *survey) ask(w *site, i, j int, id raft.ID, reaches bool) {
	m, other := &w.at[i], &w.at[j]
	m.asked |= 1 << j
	m.hanging &^= 1 << j
	switch {
	case !reaches || !other.up() || other.state == returning: // the refusals of raftd name no cluster while it runs a Search
	case other.suspended:
		if s.planted != ignoresHanging {
			m.hanging |= 1 << j
		}
	default:
		s.hello(w, i, j, uint8(id))
		s.decide(w, i, 0, Sighting{Address: letters[j], Cluster: raft.ClusterID(other.cluster)})
	}
}

// decide calls Replace after the given time. Replace has seen every earlier Sighting of a cluster already.
func (s *survey) decide(w *site, i int, waited time.Duration, seen ...Sighting) {
	m := &w.at[i]
	for j := range w.at {
		if m.hanging.has(j) {
			seen = append(seen, Sighting{Address: letters[j], Hangs: true})
		}
	}
	if m.stranger != 0 {
		seen = append(seen, Sighting{Cluster: raft.ClusterID(m.stranger)})
	}
	if s.planted == hasNoPatience && waited == 0 && m.asked == s.oldMembers(w, i) {
		waited = Patience
	}
	switch verdict, _ := Replace(raft.ClusterID(m.cluster), seen, waited); verdict {
	case Stop:
		s.stop(w, i, failed)
	case Found:
		m.store, _ = s.do(call{at: m.store, method: "EndPredecessor"}, func(_ *faultfs.Mem, l *lineage.Store) any { return l.EndPredecessor() })
		w.replaced = (w.replaced | 1<<w.newest) &^ (1 << m.cluster)
		m.program, w.newest, w.first = program{state: running}, m.cluster, uint8(i)
		w.disconnect(i)
	}
}

// oldMembers returns the addresses that the first node of a new cluster asks.
func (s *survey) oldMembers(w *site, i int) (addresses set) {
	for _, m := range s.all[w.at[i].store].Predecessor().Others(letters[i]) {
		addresses |= 1 << (m.Address[0] - 'a')
	}
	return addresses
}

// wins reports whether a candidate is elected by these voters. The rule is that of raft/unconfirmed.go, which raft/internal/modelcheck checks.
func (s *survey) wins(w *site, i int, voters set) bool {
	m, confirmed := &w.at[i], 0
	for j := range w.at {
		if !voters.has(j) {
			continue
		}
		if v := &w.at[j]; !w.linked(i, j) || m.voters[j] != v.id || m.behind(v.log) {
			return false
		}
		for leader := range w.at {
			if w.linked(leader, j) && w.followers(leader) != 0 { // a node that hears a leader grants no vote
				return false
			}
		}
		if !s.all[w.at[j].store].Copied() || s.planted == trustsCopies {
			confirmed++
		}
	}
	return voters.has(i) && (voters == m.members() || 2*confirmed > m.members().len())
}

func (w *site) elect(i int, voters set) {
	m := &w.at[i]
	for j := range w.at {
		if voters.has(j) {
			m.term = max(m.term, w.at[j].term)
		}
	}
	m.term++
	m.leads, w.clock = true, max(w.clock, m.term)
	w.commit(i, voters)
}

// commit appends an entry to the log of a leader and of these followers.
func (w *site) commit(leader int, followers set) {
	l := &w.at[leader]
	l.last, l.lastTerm = l.last+1, l.term
	l.outdate()
	for j := range w.at {
		if followers.has(j) && j != leader {
			w.replicate(leader, j)
		}
	}
}

func (w *site) replicate(leader, j int) {
	l, m := &w.at[leader], &w.at[j]
	if m.log != l.log {
		m.outdate()
	}
	m.log, m.term, m.leads = l.log, l.term, false
	l.acknowledged[j].term, l.acknowledged[j].last = l.term, uint32(l.last)
}

// confirm records that a node on a copy has caught up, as driver.Driver does after a linearizable read.
func (s *survey) confirm(w *site, i int) {
	m := &w.at[i]
	now := m.end()
	if m.members().len() == 1 {
		now = lineage.LogEnd{}
	}
	m.store, _ = s.do(call{m.store, "Confirm", [2]uint64{pack(now)}, ""}, func(_ *faultfs.Mem, l *lineage.Store) any { return l.Confirm(now) })
}

// empty gives a stopped node a new id and an empty directory. The old directory is moved aside, unless a copy is there.
func (w *site) empty(i int) {
	m := &w.at[i]
	if m.aside.id == 0 {
		m.aside = m.directory
	}
	w.ids++
	m.directory = directory{id: w.ids}
	for j := range w.at {
		w.at[j].admitted[i], w.at[j].acknowledged[i].term, w.at[j].acknowledged[i].last = 0, 0, 0
	}
}

func (s *survey) join(w *site, i, leader int, followers set) {
	w.empty(i)
	w.at[i].cluster = w.at[leader].cluster
	s.start(w, i)
	w.at[leader].voters[i] = w.at[i].id
	s.connect(w, leader, i, true)
	s.connect(w, i, leader, true)
	w.commit(leader, followers|1<<i)
}

// replace does what the operator's guide says for a running node. A leader first hands over to the next node.
func (s *survey) replace(w *site, i, leader int) {
	others := set(7) &^ (1 << i)
	s.stop(w, i, down)
	if leader == i {
		leader = (i + 1) % 3
		w.elect(leader, others)
	}
	s.join(w, i, leader, others)
	w.at[i].aside = directory{}
	third := 3 - i - leader
	s.connect(w, i, third, true)
	s.connect(w, third, i, true)
}

// firstIndex stands for the index at which a cluster begins. Each cluster begins above all entries of the earlier ones.
func firstIndex(cluster uint8) raft.Index { return raft.Index(cluster) << 8 }

// succession describes the new cluster at address i. The small cluster ids of the search all belong to one family.
func succession(old log, cluster uint8, i int) lineage.Succession {
	return lineage.Succession{Old: raft.ClusterID(old.cluster), New: raft.ClusterID(cluster), Members: old.configuration(), Address: letters[i], First: firstIndex(cluster)}
}

// create makes node i the only voter of a new cluster with the entries of `from`.
func (w *site) create(i int, from log) {
	m := &w.at[i]
	w.clusters++
	m.log, m.term, m.program = from, max(m.term, from.lastTerm), program{}
	m.cluster, m.voters = w.clusters, [3]uint8{}
	m.voters[i] = m.id
	m.stale, m.unnoticed = false, false
	if w.listed[m.cluster] = from.members(); from.cluster != w.newest && !w.replaced.has(int(from.cluster)) {
		w.listed[m.cluster] |= w.listed[from.cluster]
	}
	w.written[m.cluster] = from.writes
}

// restore does what raftd restore does.
func (s *survey) restore(w *site, i int, backup log) {
	w.empty(i)
	w.create(i, backup)
	m := &w.at[i]
	next := succession(backup, m.cluster, i)
	switch s.planted {
	case backupLacksCluster:
		next.Old = 0
	case knowsOnlyItsOrigin:
		next.First = 0
	}
	m.store, _ = s.do(call{0, "Restore", [2]uint64{backup.key(), uint64(m.cluster)}, letters[i]}, func(disk *faultfs.Mem, _ *lineage.Store) any {
		return next.Write(disk, snapshots)
	})
}

// recover does what raftd recover does without --accept-older-copy.
func (s *survey) recover(w *site, i int) {
	m := &w.at[i]
	old, cluster := m.log, raft.ClusterID(w.clusters+1)
	next, refused := s.do(call{m.store, "Recover", [2]uint64{old.key(), uint64(old.cluster)<<8 | uint64(cluster)}, letters[i]}, func(disk *faultfs.Mem, _ *lineage.Store) any {
		refusal, err := lineage.Refusal(disk, snapshots, raft.ClusterID(old.cluster))
		switch must(err); {
		case refusal != "" && s.planted != recoversExcluded:
			return true
		case s.planted == recoverForgets:
			must(lineage.Succession{New: cluster, Members: old.configuration(), Address: letters[i]}.Write(disk, snapshots))
		default:
			must(succession(old, uint8(cluster), i).Write(disk, snapshots))
		}
		return false
	})
	if !refused.(bool) {
		m.store = next
		w.create(i, old)
	}
}
