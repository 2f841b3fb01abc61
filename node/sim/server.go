package sim

import (
	"errors"

	"raftlab/linearizability"
	"raftlab/node/internal/driver"
	"raftlab/node/internal/kv"
	"raftlab/raft"
)

// server stands for the HTTP server of each node: it passes requests to the driver, and checks how the driver ends them. It changes
// the inbox and the errorLog of the node, and records proposals in the ledger.
type server struct {
	env
	cluster *cluster
	ledger  *ledger
	monitor *monitor

	// handler lets a test plant a bug. It returns false to leave a request to the correct code.
	handler func(*node, *call, func(answer)) bool
}

// answer is the reply of a node to a client. In the reply to a read, Index and Term are those of the last applied entry. Existed
// means that the key exists, and Current is the version of the key.
type answer struct {
	kv.Result
	value  string
	err    error   // the reason why the node returned no result
	toward raft.ID // if err is errNotHere: the leader that this node knows
}

func (a answer) refused(why error) bool { return errors.Is(a.Err, why) }

var (
	errNotHere = errors.New("sim: this node is not the leader")
	errRefused = errors.New("sim: connection refused")
)

// request passes the request of a client to a node, and later passes the answer to `back`.
func (s *server) request(m *node, x *call, back func(answer)) {
	switch {
	case !m.up:
		back(answer{err: errRefused})
	case s.handler != nil && s.handler(m, x, back):
	case x.kind == linearizability.Get:
		s.read(m, x, back)
	case m.raft.Role() != raft.Leader:
		back(answer{err: errNotHere, toward: m.raft.Leader()})
	default:
		s.write(m, x, back)
	}
}

// read answers from the node's store, once the driver has granted a read index.
func (s *server) read(m *node, x *call, back func(answer)) {
	life, floor := m.life, s.cluster.committed()
	m.read(func(granted raft.Index, err error) {
		if !m.runs(life) || m.store.Unloaded(kv.Position{Index: m.store.Applied()}) {
			return
		}
		if err != nil {
			m.noteError(servingClients, err)
			back(answer{err: err})
			return
		}

		s.checkReadIndex(m, x, granted, floor)
		if x.txn != nil {
			result, _ := m.store.Read(x.txn)
			back(answer{Result: result})
			return
		}

		item, ok, at := m.store.Get(x.key)
		if x.list {
			s.ledger.checkList(m.id, listAll(m.store), at.Index)
		}
		if m.role != raft.Leader {
			s.mark("read-at-a-follower")
		}
		back(answer{Result: kv.Result{Index: at.Index, Term: at.Term, Existed: ok, Current: item.ModIndex}, value: string(item.Value)})
	})
}

// write proposes the command of a call, unless it adds data to a full disk.
func (s *server) write(m *node, x *call, back func(answer)) {
	if m.store.AddsData(x.data) {
		s.checkAddsData(m, x)
		if m.full {
			back(answer{err: driver.ErrDiskFull})
			return
		}
	}

	s.propose(m, x.data, func(a driver.Applied, err error) {
		m.noteError(servingClients, err)
		s.checkMemoryRefusal(m, x, err)
		result, _ := a.Result.(kv.Result) // there is none after an error
		back(answer{Result: result, err: err})
	})
}

// propose passes a command to the driver of a node. If the driver reports that the command certainly failed, no node may
// commit it later. The simulator checks this even if the client no longer waits for the answer.
func (s *server) propose(m *node, command []byte, answer func(driver.Applied, error)) {
	s.ledger.proposed[string(command)]++
	m.inbox.Proposals = append(m.inbox.Proposals, driver.Proposal{Command: command, Answer: once(m, func(a driver.Applied, err error) {
		if err != nil && !errors.Is(err, driver.ErrUnknown) {
			s.ledger.endProposal(command)
			m.later(0, func() { s.monitor.checkRefused(m, command) }) // after this event, the simulator knows the new commit index
		}
		answer(a, err)
	})})
	m.scheduleWake()
}

// checkReadIndex checks the read index that Raft returns for a read. This index must not be below the commit index at the
// beginning of the read. A check of the returned value alone would rarely find a bug, because most nodes have applied newer
// entries than the read needs.
func (s *server) checkReadIndex(m *node, c *call, index, floor raft.Index) {
	s.mark("read-index-checked")
	if index < floor {
		s.fail(staleRead, "%v got the read index %d for read %d, but entry %d was committed before the read began", m.id, index, c.id, floor)
	}
}

// checkAddsData checks that a node with a full disk accepts deletes.
func (s *server) checkAddsData(m *node, x *call) {
	if x.kind == linearizability.Delete {
		s.fail(deleteOnFullDisk, "%v would refuse the delete #%d on a full disk", m.id, x.id)
	}
}

// checkMemoryRefusal checks that deletes work although the memory is full.
func (s *server) checkMemoryRefusal(m *node, x *call, err error) {
	if !errors.Is(err, driver.ErrMemoryFull) {
		return
	}
	s.mark("memory-full")
	if x.kind == linearizability.Delete {
		s.fail(deleteOnFullMemory, "%v refused the delete #%d, because its memory is full", m.id, x.id)
	}
}
