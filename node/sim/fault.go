package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/node/internal/driver"
	"raftlab/node/internal/kv"
	"raftlab/raft"
)

// FaultKind is the type of a fault. In the comments below, "the node" is the target Fault.Who, and N is Fault.N.
type FaultKind uint8

const (
	Isolate      FaultKind = iota // no messages between the node and all others
	Mute                          // messages from the node are lost
	Deaf                          // messages to the node are lost
	Split                         // no messages between two groups of nodes: node i+1 is in the first group if bit i of N is set
	OneWay                        // messages from the first group of nodes to the second are lost; N as for Split
	Bridge                        // like Split, but the node exchanges messages with both groups
	Clog                          // messages from the node to node N+1 are delayed until the fault ends; N = slotsMax means the leader
	ClientsCut                    // clients cannot reach the node
	Lossy                         // N percent of all messages are lost
	Crash                         // power failure: any part of the data that was not fsynced may be lost; N has the same meaning as for Kill
	Kill                          // the process ends, but the disk keeps all written data; fault_process.go describes N
	CrashAll                      // power failure of all nodes
	CrashInstall                  // power failure after the next snapshot has arrived, and before the node empties its log
	CrashCall                     // power failure after N more calls that change the file system
	CrashSend                     // power failure right after the next message of type N is sent, before any other message
	Stop                          // SIGTERM: the node transfers its leadership and closes its log
	Pause                         // the process is suspended
	Drift                         // a tick of the node's clock takes N percent of the normal time
	Jump                          // the node's clock jumps forward by N ticks
	SlowSync                      // each fsync takes N ms longer
	StuckSync                     // no fsync returns until the fault ends
	Full                          // the disk is full; fault_disk.go describes N
	SyncFails                     // the next fsync fails
	Flip                          // the process ends, and one bit on its disk changes; fault_disk.go describes N
	Restore                       // the disk is copied, and the node later starts on the copy; fault_disk.go describes N
	LoseLog                       // the log is deleted, and the snapshots stay
	Wipe                          // the disk is lost; the node comes back with an empty disk and a new id
	Add                           // a new node joins
	Remove                        // the node is removed from the cluster
	Churn                         // each new leader gets requests to remove N+1 members; duringTransfers describes another use of N
	Topple                        // each new leader soon crashes or is cut off; fault_leader.go describes N
	Transfer                      // leadership is transferred to node N+1
	Snapshot                      // the node takes a snapshot
	Stray                         // N messages arrive from another cluster
	Delay                         // messages of type N take longer than an election timeout
	Rest                          // clients start no new operations
	Sleep                         // all machines are suspended for N minutes
	Move                          // the node restarts at a new address, or exchanges its address with the node N slots later
	Release                       // the node restarts with an older or newer release that supports format level N
	SmallDisk                     // the disk has room only for the node's present data, its reserved space, and N kB more
	Rot                           // the next snapshot file that the node sends cannot be read; fault_disk.go describes N

	faultKinds
)

var faultNames = [faultKinds]string{
	Isolate: "isolate", Mute: "mute", Deaf: "deaf", Split: "split", OneWay: "one-way", Bridge: "bridge", Clog: "clog",
	ClientsCut: "clients-cut", Lossy: "lossy", Crash: "crash", Kill: "kill", CrashAll: "crash-all", CrashInstall: "crash-at-install", CrashCall: "crash-at-call", CrashSend: "crash-at-send",
	Stop: "stop", Pause: "pause", Drift: "drift", Jump: "jump", SlowSync: "slow-sync", StuckSync: "stuck-sync", Full: "full",
	SyncFails: "sync-fails", Flip: "flip", Restore: "restore", LoseLog: "lose-log", Wipe: "wipe", Add: "add", Remove: "remove", Churn: "churn", Topple: "topple", Transfer: "transfer", Snapshot: "snapshot", Stray: "stray",
	Delay: "delay", Rest: "rest", Sleep: "sleep", Move: "move", Release: "release", SmallDisk: "small-disk", Rot: "rot",
}

func (k FaultKind) String() string { return faultNames[k] }

func parseKind(s string) (FaultKind, error) {
	i := slices.Index(faultNames[:], s)
	if i < 0 {
		return 0, fmt.Errorf("unknown fault %q; the fault types are %s", s, strings.Join(faultNames[:], ", "))
	}
	return FaultKind(i), nil
}

// FaultCounts contains the number of injected faults of each type. Its length is part of the released API, so Rot counts as Flip.
type FaultCounts [Rot]int

func (c *FaultCounts) count(k FaultKind) {
	if k == Rot {
		k = Flip
	}
	c[k]++
}

func (c *FaultCounts) Add(o FaultCounts) {
	for k := range c {
		c[k] += o[k]
	}
}

// String lists the fault types that occurred, the most frequent first.
func (c FaultCounts) String() string { return c.Most(len(c)) }

// Most lists the n most frequent fault types, and the number of other types.
func (c FaultCounts) Most(n int) string {
	var kinds []FaultKind
	for k := range c {
		if c[k] > 0 {
			kinds = append(kinds, FaultKind(k))
		}
	}
	slices.SortStableFunc(kinds, func(a, b FaultKind) int { return c[b] - c[a] })
	var words []string
	for _, k := range kinds[:min(n, len(kinds))] {
		words = append(words, fmt.Sprintf("%s %d", k, c[k]))
	}
	if more := len(kinds) - len(words); more > 0 {
		words = append(words, fmt.Sprintf("%d other types", more))
	}
	return strings.Join(words, ", ")
}

// inject injects a planned fault, unless the fault is impossible now or would destroy committed entries.
func (w *world) inject(f Fault) {
	if w.healing {
		return
	}
	m := w.leader()
	if f.Who > 0 {
		m = w.members[(f.Who-1)%len(w.members)]
	}
	if m == nil {
		m = w.members[0]
	}
	if !w.injectAt(f, m) {
		return
	}
	w.faults.count(f.Kind)
	w.tell("fault: %v (%v)", f, m.id)
	w.options.Picture.fault(m.slot, w.now, f)
	w.narrateFault(f, m)
	w.sum(uint64(f.Kind), uint64(m.slot))
}

// injectAt injects a fault at a node, and reports whether this was possible.
func (w *world) injectAt(f Fault, m *simNode) bool {
	switch f.Kind {
	case Isolate, Mute, Deaf, Split, OneWay, Bridge:
		w.networkFault(f, m)
		if m.role == raft.Leader && w.chance.faults.IntN(4) == 0 {
			w.requestRemovals(m, 0)
		}
		return true
	case Clog:
		return w.clog(f, m)
	case ClientsCut, Lossy:
		w.networkFault(f, m)
		return true
	case Add:
		return w.addMember()
	case CrashAll:
		for _, m := range w.members {
			w.crashFor(m, true, f.For)
		}
		return true
	case Delay, Rest, Sleep, Move, Release, SmallDisk:
		return w.operatorFault(f, m)
	}
	if !m.up && f.Kind != CrashCall { // CrashCall can interrupt the next start of a node that is down
		return false
	}
	switch f.Kind {
	case Crash, Kill, CrashInstall, CrashCall, CrashSend, Stop:
		w.endFault(f, m)
		return true
	case Pause, Drift, Jump:
		return w.timeFault(f, m)
	case SlowSync, StuckSync, Full, SyncFails, Flip, Restore, LoseLog, Rot:
		return w.diskFault(f, m)
	}
	return w.memberFault(f, m)
}

func (w *world) networkFault(f Fault, m *simNode) {
	n := &w.network
	in := func(slot int) bool { return f.N>>slot&1 == 1 }
	var is func(from, to int) bool
	switch f.Kind {
	case Isolate:
		is = func(from, to int) bool { return from == m.slot || to == m.slot }
	case Mute:
		is = func(from, _ int) bool { return from == m.slot }
	case Deaf:
		is = func(_, to int) bool { return to == m.slot }
	case Split:
		is = func(from, to int) bool { return in(from) != in(to) }
	case OneWay:
		is = func(from, to int) bool { return in(from) && !in(to) }
	case Bridge:
		is = func(from, to int) bool { return from != m.slot && to != m.slot && in(from) != in(to) }
	case ClientsCut:
		n.clientCut[m.slot]++
		w.later(f.For, func() {
			if !w.healing {
				n.clientCut[m.slot]--
			}
		})
		return
	case Lossy:
		n.lossy++
		n.lossyRate = float64(min(f.N, 100)) / 100
		w.later(f.For, func() { n.lossy = max(n.lossy-1, 0) })
		return
	}
	w.cutFor(is, f.For)
}

// clog delays the messages from the node m to another node, and returns false if the other node is m itself.
func (w *world) clog(f Fault, m *simNode) bool {
	to := int(f.N % slotsMax)
	if leader := w.leader(); f.N == slotsMax && leader != nil {
		to = leader.slot
	}
	if to == m.slot {
		return false
	}
	w.network.clogged[m.slot][to] = w.now + f.For
	return true
}

func (w *world) cutFor(selected func(from, to int) bool, during time.Duration) {
	w.network.cutAll(selected, 1)
	w.later(during, func() {
		if !w.healing { // while w.healing is set, all links are already restored
			w.network.cutAll(selected, -1)
		}
	})
}

// requestRemovals asks a leader to remove 1+more random members. A leader that was just cut off cannot commit the removal, so
// every node with the new configuration must later revert to the previous configuration.
func (w *world) requestRemovals(m *simNode, more uint64) {
	for range 1 + more {
		other := w.members[w.chance.faults.IntN(len(w.members))]
		if other == m || !m.up || !w.mayRemove(other.id) {
			continue
		}
		w.ask(m, raft.Change{Type: raft.Remove, Member: raft.Member{ID: other.id}}, func(error) {})
	}
}

// If Fault.N has the bit duringTransfers, the fault Churn changes members whenever a snapshot transfer begins.
const duringTransfers = 1 << 2

func (w *world) memberFault(f Fault, m *simNode) bool {
	switch f.Kind {
	case Wipe:
		if m.lost || !w.mayLoseDisk(m) {
			return false
		}
		w.crash(m, false)
		m.lost, m.stopped = true, true // `stopped` prevents a restart with the lost disk
		w.laterIfDown(m, f.For, func() { w.replace(m) })
	case Remove:
		if !w.mayRemove(m.id) {
			return false
		}
		w.addJob(raft.Remove, raft.Member{ID: m.id}, false)
	case Churn:
		if f.N&duringTransfers != 0 {
			w.changesTill = w.now + f.For
			return true
		}
		w.churnTill, w.churnMore = w.now+f.For, f.N
	case Topple:
		w.toppleTill, w.toppleHow = w.now+f.For, f.N
		if leader := w.leader(); leader != nil {
			w.topple(leader)
		}
	case Transfer:
		to := w.members[int(f.N)%len(w.members)].id
		w.callDriver(m, func(d *driver.Driver) {
			d.Transfer(to, once(w, m, func(leader raft.ID, err error) {
				if err == nil && leader == to {
					w.mark("transfer-done")
				}
			}))
		})
	case Snapshot:
		w.callDriver(m, func(d *driver.Driver) { d.TakeSnapshot(once(w, m, func(raft.Index, error) {})) })
	case Stray:
		return w.sendForeignMessages(f, m)
	}
	return true
}

func (w *world) addMember() bool {
	if len(w.members) >= slotsMax {
		return false
	}
	m := w.newMember()
	w.act(m, func() { w.start(m) })
	w.addJob(raft.AddLearner, raft.Member{ID: m.id, Address: m.address}, false)
	return true
}

// sendForeignMessages sends messages of another cluster to a node. This happens if the configuration of the other cluster
// contains the address of this node by mistake. A node without a cluster gets no such messages, because it would join the other
// cluster.
func (w *world) sendForeignMessages(f Fault, m *simNode) bool {
	if m.raft().Cluster() == 0 {
		return false
	}
	for range f.N {
		w.laterFor(m, time.Duration(w.chance.faults.Int64N(int64(f.For)+1)), func() {
			w.mark("message-of-another-cluster")
			m.inbox.Messages = append(m.inbox.Messages, w.foreignMessage(m))
			w.scheduleWake(m)
		})
	}
	return true
}

// foreignMessage returns a message of another cluster. If the node accepted this message, the node would vote or append an
// entry.
func (w *world) foreignMessage(m *simNode) raft.Message {
	rng, r := w.chance.faults, m.raft()
	s := raft.Message{
		Type:    pick(draw{rng}, raft.MsgVote, raft.MsgPreVote, raft.MsgAppend, raft.MsgAppend, raft.MsgAppendReply, raft.MsgVoteReply),
		Cluster: cluster + 1, From: w.members[rng.IntN(len(w.members))].id, To: m.id, Term: r.Term() + raft.Term(rng.IntN(3)), Index: r.LastIndex(),
	}
	s.LogTerm, _ = r.TermAt(s.Index)
	if s.Type == raft.MsgAppend {
		w.load.values++
		data := encoded(kv.Command{Op: kv.Put, Key: "stray", Value: fmt.Appendf(nil, "stray %d", w.load.values)})
		s.Entries, s.Commit = []raft.Entry{{Term: s.Term, Index: s.Index + 1, Data: data}}, s.Index+1
	}
	return s
}
