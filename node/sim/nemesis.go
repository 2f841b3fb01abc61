package sim

import (
	"cmp"
	"fmt"
	"time"

	"raftlab/node/internal/driver"
	"raftlab/node/internal/format"
	"raftlab/raft"
)

// nemesis injects the faults of the plan, and ends them all for the second phase. It has no state: it finds the target of a fault, and
// passes the fault to the part that it hits. The few faults that it carries out itself change a node's address, release or inbox.
type nemesis struct {
	env
	rng       dice
	cluster   *cluster
	network   *network
	operator  *operator
	workload  *workload
	processes *processFaults
	disks     *diskFaults
	toppler   *toppler
}

// inject injects a planned fault, unless the fault is impossible now or would destroy committed entries.
func (n *nemesis) inject(f Fault) {
	if n.clock.healing {
		return
	}

	m := cmp.Or(n.cluster.leader(), n.cluster.nodes[0])
	if f.Who > 0 {
		m = n.cluster.at(f.Who - 1)
	}
	if !n.injectAt(f, m) {
		return
	}

	n.tell("fault: %v (%v)", f, m.id)
	n.fault(f, m, n.cluster.nodes)
	n.sum(uint64(f.Kind), uint64(m.slot))
}

// injectAt injects a fault at a node, and reports whether this was possible. The faults in this function need no running node.
func (n *nemesis) injectAt(f Fault, m *node) bool {
	switch f.Kind {
	case Isolate, Mute, Deaf, Split, OneWay, Bridge:
		n.network.partition(f, m.slot)
		if m.role == raft.Leader && n.rng.oneIn(4) {
			n.operator.requestRemovals(m, 0)
		}
	case Clog:
		return n.clog(f, m)
	case ClientsCut:
		n.network.cutClients(m.slot, f.For)
	case Lossy:
		n.network.loseMessages(f)
	case Delay:
		n.network.delayed[f.N%uint64(len(n.network.delayed))] = n.clock.now + f.For
	case Add:
		return n.operator.addMember()
	case CrashAll:
		for _, m := range n.cluster.nodes {
			m.crashFor(true, f.For)
		}
	case CrashCall: // it can interrupt the next start of a node that is down
		n.processes.end(f, m)
	case Rest:
		n.workload.restTill = n.clock.now + f.For
	case Sleep:
		during := time.Duration(f.N) * time.Minute
		n.mark("machines-suspended")
		n.tell("all machines are suspended for %v", during)
		n.clock.suspend(during)
		n.network.suspend(during)
	default:
		return m.up && n.injectAtRunning(f, m)
	}
	return true
}

// injectAtRunning is injectAt for the faults that need a running node.
func (n *nemesis) injectAtRunning(f Fault, m *node) bool {
	switch f.Kind {
	case Crash, Kill, CrashInstall, CrashSend, Stop:
		n.processes.end(f, m)
	case Pause, Drift, Jump:
		return n.processes.distortTime(f, m)
	case Move, Release:
		if m.lost {
			return false
		}
		n.reconfigure(f, m)
	case Remove:
		if !n.operator.membership.mayRemove(m.id) {
			return false
		}
		n.operator.addJob(raft.Remove, m.id, "", false)
	case Churn, Topple:
		n.toppler.begin(f)
	case Transfer:
		to := n.cluster.at(int(f.N)).id
		m.callDriver(func(d *driver.Driver) {
			d.Transfer(to, once(m, func(leader raft.ID, err error) {
				if err == nil && leader == to {
					n.mark("transfer-done")
				}
			}))
		})
	case Snapshot:
		m.callDriver(func(d *driver.Driver) { d.TakeSnapshot(once(m, func(raft.Index, error) {})) })
	case Stray:
		return n.sendForeignMessages(f, m)
	default:
		return n.disks.inject(f, m)
	}
	return true
}

// clog delays the messages from the node m to another node, and returns false if the other node is m itself.
func (n *nemesis) clog(f Fault, m *node) bool {
	to := int(f.N % slotsMax)
	if leader := n.cluster.leader(); f.N == slotsMax && leader != nil {
		to = leader.slot
	}
	if to == m.slot {
		return false
	}
	n.network.clogged[m.slot][to] = n.clock.now + f.For
	return true
}

// reconfigure restarts a node with another release, or at another address.
func (n *nemesis) reconfigure(f Fault, m *node) {
	m.crash(false)
	if f.Kind == Release {
		m.install(format.Level(min(max(f.N, uint64(format.First)), uint64(format.Latest))))
		m.restartAfter(f.For)
		return
	}

	m.moves++
	other := n.cluster.at(m.slot + int(f.N))
	if other == m {
		m.address = fmt.Sprintf("a%d.%d", m.slot+1, m.moves)
		m.restartAfter(f.For)
		return
	}

	other.crash(false)
	other.moves++
	m.address, other.address = other.address, m.address
	m.restartAfter(f.For / 4)
	other.restartAfter(f.For)
}

// sendForeignMessages sends messages of another cluster to a node. This happens if the configuration of the other cluster
// contains the address of this node by mistake. A node without a cluster gets no such messages, because it would join the other
// cluster.
func (n *nemesis) sendForeignMessages(f Fault, m *node) bool {
	if m.raft.Cluster() == 0 {
		return false
	}
	for range f.N {
		m.later(n.rng.upTo(f.For), func() {
			n.mark("message-of-another-cluster")
			m.deliver(n.foreignMessage(m))
		})
	}
	return true
}

// foreignMessage returns a message of another cluster. If the node accepted this message, the node would vote or append an
// entry.
func (n *nemesis) foreignMessage(m *node) raft.Message {
	rng, r := n.rng, m.raft
	s := raft.Message{
		Type:    pick(rng, raft.MsgVote, raft.MsgPreVote, raft.MsgAppend, raft.MsgAppend, raft.MsgAppendReply, raft.MsgVoteReply),
		Cluster: clusterID + 1, From: n.cluster.random(rng).id, To: m.id, Term: r.Term() + raft.Term(rng.IntN(3)), Index: r.LastIndex(),
	}
	s.LogTerm, _ = r.TermAt(s.Index)
	if s.Type == raft.MsgAppend {
		s.Entries, s.Commit = []raft.Entry{{Term: s.Term, Index: s.Index + 1, Data: n.workload.generator.filler("stray")}}, s.Index+1
	}
	return s
}

// heal begins the second phase: it ends all faults and starts every node that still has its data.
func (n *nemesis) heal() {
	n.clock.healing = true
	n.tell("the faults end")
	n.narrate("the faults end")
	n.toppler.till = deadlines{}
	n.network.linkFaults = linkFaults{}

	for _, m := range n.cluster.nodes {
		m.fs.full, m.fs.failing, m.fs.cutAt = false, false, 0
		m.fs.Resize(0)
		if m.level != format.Latest {
			m.crash(false)
			m.install(format.Latest)
		}
		if m.up && m.writing && m.stuckTill > n.clock.now {
			m.syncAfter(0)
		}
		m.handicaps = handicaps{drift: 100, smallTill: m.smallTill} // the node itself ends SmallDisk, in reserveSpace

		if m.up {
			n.processes.resume(m)
		} else if !m.lost { // the operator starts the nodes that have lost their data, with an empty disk
			m.start()
		}
	}
}
