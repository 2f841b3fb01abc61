package sim

import (
	"errors"
	"io"
	"slices"
	"time"

	"raftlab/node/internal/lineage"
	"raftlab/node/internal/wal"
	"raftlab/raft"
)

// removeFromOwnConfiguration makes a node believe that it was removed.
func removeFromOwnConfiguration(m *node) {
	members := m.raft.Configuration().Members
	members[slices.IndexFunc(members, func(other raft.Member) bool { return other.ID == m.id })].ID = 99
}

var membershipViolations = []violation{
	{"a node returns to an older configuration", "members", "uses the configuration of entry", duringRun(func(_ *world, m *node) {
		m.config.index, m.committed = 500, 1000
	})},
	{"a leader begins a membership change before the previous one is committed", "members", "before the change at entry", duringRun(func(w *world, m *node) {
		m.config.index = m.raft.Committed() + 1
		w.membership.checkChange(m)
	})},
	{"a leader changes the members before it has committed an entry of its term", "members", "before it had committed an entry", func(w *world) {
		w.clock.later(time.Millisecond, func() {
			w.cluster.nodes[0].config.index = 0
			w.membership.checkChange(w.cluster.nodes[0])
		})
	}},
	{"two members have the same address", "members", "have the address a1", duringRun(func(w *world, m *node) {
		for i := range m.raft.Configuration().Members {
			m.raft.Configuration().Members[i].Address = "a1"
		}
		w.membership.checkConfiguration(m)
	})},
	{"a configuration contains a removed id", "members", "the removed id", duringRun(func(w *world, m *node) {
		other := w.other(m)
		w.operator.ask(m, raft.Change{Type: raft.Remove, Member: raft.Member{ID: other.id}}, func(error) {
			w.clock.later(0, func() {
				m.raft.Configuration().Members[0].ID = other.id
				w.membership.checkConfiguration(m)
			})
		})
	})},
	{"a learner is promoted before it has all committed entries", "members", "promoted", duringRun(func(_ *world, m *node) {
		before := m.raft.Configuration()
		before.Members = slices.Clone(before.Members)
		for i := range before.Members {
			before.Members[i].Learner = true
		}
		m.config.Configuration, m.config.index, m.committed = before, 0, 1000
	})},
	{"a removed id is a member again, and the configuration no longer lists it as removed", "members", "its removal had succeeded", duringRun(func(w *world, m *node) {
		w.membership.removed = map[raft.ID]bool{m.id: true}
		w.membership.committed.index = 0 // makes membership.record check the configuration again
		w.clock.later(0, func() { w.membership.record(m) })
	})},
	{"two nodes have different members after the same committed configuration entry", "members", "another node had", duringRun(func(w *world, m *node) {
		other := w.other(m)
		other.config.Members = append(slices.Clone(other.config.Members), raft.Member{ID: 99})
		w.membership.checkSameMembers(other)
	})},
	{"a node reports a membership change as done before it is committed", "members", "reported success", duringRun(func(w *world, m *node) {
		w.membership.checkAnsweredChange(m, raft.Change{Type: raft.AddLearner, Member: raft.Member{ID: 99}}, m.raft.LastIndex())
	})},
	{"a node starts an election although it knows that it was removed", "members", "started an election", duringRun(func(w *world, m *node) {
		other := w.other(m)
		w.laterWhen(time.Millisecond, func() bool { return other.up && other.raft.LastIndex() == other.raft.Committed() }, func() {
			removeFromOwnConfiguration(other)
			w.membership.checkCampaign(other)
		})
	})},
	{"a leader does not step down although it knows that it was removed", "members", "is still the leader", duringRun(func(w *world, m *node) {
		removeFromOwnConfiguration(m)
		m.leadsUntil = 1
		w.membership.checkLeaderIsMember(m)
	})},
	{"the transport keeps the members of a replaced configuration", "members", "the transport of", duringRun(func(w *world, m *node) {
		m.others = m.others[1:]
		w.monitor.checkTransportMembers(m)
	})},
	{"the status keeps a replaced configuration", "members", "has the configuration", duringRun(func(w *world, m *node) {
		s := m.driver.Status()
		s.Configuration.Members = s.Configuration.Members[1:]
		w.monitor.checkStatus(m, s)
	})},
	{"the status keeps the address of an earlier leader", "members", "but Raft is leader", duringRun(func(w *world, m *node) {
		s := m.driver.Status()
		s.LeaderAddress = w.other(m).address
		w.monitor.checkStatus(m, s)
	})},
	{"all nodes lose their disks and return with their old ids", "members", "too many nodes lost their disks", duringRun(func(w *world, _ *node) {
		for _, m := range w.cluster.nodes {
			old := m.id
			m.crash(false)
			w.cluster.newDisk(m)
			delete(w.cluster.byID, m.id)
			m.id, w.cluster.byID[old] = old, m
		}
		w.membership.committed.index = 0
		w.liveness.chooseCore()
	})},
}

var messageViolations = []violation{
	{"the data outgrows the memory", "memory", "but memory for only", duringRun(func(w *world, _ *node) { w.plan.Memory = 1 })},
	{"leadership is transferred to a node that cannot win", "transfer", "transferred leadership", duringRun(func(w *world, m *node) {
		other := w.other(m)
		w.network.cutAll(func(_, to int) bool { return to == other.slot }, 1)
		w.laterWhen(time.Millisecond, func() bool { return m.up && other.up && other.raft.LastIndex() < m.raft.LastIndex() }, func() {
			w.transport.send(m, &raft.Message{Type: raft.MsgTimeoutNow, From: m.id, To: other.id, Term: m.term})
		})
	})},
	{"a follower confirms an entry that the leader does not have", "match", "confirmed entry", duringRun(func(w *world, m *node) {
		w.transport.send(w.other(m), &raft.Message{Type: raft.MsgAppendReply, From: w.other(m).id, To: m.id, Term: m.term, Index: m.raft.LastIndex() + 1})
	})},
	{"a leader sends the same entry again and again", "storm", "although the link lost no message", duringRun(func(w *world, m *node) {
		other := w.other(m)
		w.plan.Ordered, other.paused = true, true
		w.repeat(time.Millisecond, func() {
			p, _ := m.raft.Progress(other.id)
			w.transport.send(m, &raft.Message{Type: raft.MsgAppend, From: m.id, To: other.id, Term: m.term, Entries: []raft.Entry{{Index: p.Match + 1}}})
		})
	})},
	{"nodes answer each other without end, with few messages in flight", "storm", "in one second", func(w *world) {
		w.clock.later(100*time.Millisecond, func() {
			w.network.cut[0][1]++ // the link is cut, so that no message is in flight
			w.sendReplies(stormInSecond + 1)
		})
	}},
	{"nodes answer each other without end, with many messages in flight", "storm", "are in flight", func(w *world) {
		w.clock.later(100*time.Millisecond, func() { w.sendReplies(stormMessages + 2) })
	}},
	{"a candidate's own vote is not on its disk", "disk", "sent its vote", duringRun(func(w *world, m *node) {
		w.transport.send(m, &raft.Message{Type: raft.MsgVote, From: m.id, To: w.other(m).id, Term: m.term + 1})
	})},
	{"a node sends its vote before the vote is on its disk", "disk", "sent its vote", duringRun(func(w *world, m *node) {
		w.transport.send(w.other(m), &raft.Message{Type: raft.MsgVoteReply, From: w.other(m).id, To: m.id, Term: m.term + 1})
	})},
	{"two nodes lead in the same term", "figure-3", "both led", duringRun(func(w *world, m *node) {
		for seed := uint64(1); ; seed++ { // find a seed with which another node leads in the same term
			plan := *w.plan
			plan.Seed, plan.Faults = seed, nil
			twin := newWorld(plan, Options{})
			twin.begin()
			for twin.clock.now < 300*time.Millisecond {
				twin.step()
			}
			if leader := twin.cluster.leader(); leader != nil && leader.id != m.id && leader.term == m.term {
				w.cluster.nodes[leader.slot].driver, w.cluster.nodes[leader.slot].raft = leader.driver, leader.raft
				w.cluster.nodes[leader.slot].settle()
				return
			}
		}
	})},
}

func (w *world) sendReplies(count int) {
	w.cluster.nodes[0].act(func() {
		for range count {
			w.transport.send(w.cluster.nodes[0], &raft.Message{Type: raft.MsgAppendReply, From: 1, To: 2})
		}
	})
}

var diskViolations = []violation{
	{"a disk damages fsynced data", "start", "did not start", func(w *world) {
		m := w.cluster.nodes[0]
		w.clock.later(300*time.Millisecond, func() {
			m.crash(false)
			f, err := m.fs.Mem.OpenWrite(dataDir + "/0000000000000001.wal")
			if err == nil {
				_, err = f.WriteAt([]byte("?"), 230) // offset 230 is inside the first entry of the log
			}
			if err != nil {
				panic(err)
			}
			m.restartAfter(time.Millisecond)
		})
	}},
	{"a disk has a state that no crash can cause", "disk", "that no crash can leave", func(w *world) {
		m := w.cluster.nodes[0]
		w.clock.later(300*time.Millisecond, func() {
			m.audit.log.durable.hard.Term++
			m.crash(true)
			m.restartAfter(time.Millisecond)
		})
	}},
	{"an interrupted recovery damages the log", "disk", "that no crash can leave", func(w *world) {
		m := w.cluster.nodes[0]
		w.clock.later(300*time.Millisecond, func() {
			m.crash(true)
			m.fs.cutAt, m.fs.downFor = m.fs.calls+1, time.Millisecond
			m.restartAfter(time.Millisecond)
			w.laterWhen(0, func() bool { return m.fs.cutAt == 0 }, func() { m.audit.log.durable.hard.Term++ })
		})
	}},
	{"a node treats an entry as durable, although its disk lacks the entry", "disk", "durable, but on disk", func(w *world) {
		w.clock.later(300*time.Millisecond, func() {
			on := &w.cluster.nodes[0].audit.log.durable
			on.terms = on.terms[:len(on.terms)-1]
		})
	}},
	{"a node reports a snapshot that is not on its disk", "disk", "reported a snapshot", duringRun(func(w *world, m *node) {
		m.audit.checkSnapshotTaken(raft.Snapshot{Index: 1000}, m.snaps)
	})},
	{"an older snapshot replaces a newer one", "disk", "had a newer one", duringRun(func(w *world, m *node) {
		m.audit.newest = 1000
		m.audit.checkLatestSnapshot(m.snaps)
	})},
	{"a node whose log has only a term starts without its snapshot", "disk", "had a newer one", duringRun(func(w *world, m *node) {
		m.audit.newest = 1000
		m.audit.log.known = false
		m.audit.checkFoundLog(wal.Recovered{HardState: raft.HardState{Term: 1}})
		m.audit.checkLatestSnapshot(m.snaps)
	})},
	{"a node whose log was never written keeps a snapshot", "disk", "took or accepted only", duringRun(func(w *world, m *node) {
		s, _ := m.raft.SnapshotAt(m.raft.Applied())
		m.audit.accepted = s.Index
		if err := m.snaps.Take(s, func(io.Writer) error { return nil }); err != nil {
			panic(err)
		}
		m.audit.log.known = false
		m.audit.checkFoundLog(wal.Recovered{})
		m.audit.checkLatestSnapshot(m.snaps)
	})},
	{"a node has a snapshot that Raft has not accepted", "disk", "took or accepted only", duringRun(func(w *world, m *node) {
		s, _ := m.raft.SnapshotAt(m.raft.Applied())
		if err := m.snaps.Take(s, func(io.Writer) error { return nil }); err != nil {
			panic(err)
		}
		m.audit.checkLatestSnapshot(m.snaps)
	})},
	{"a node is first refused as an older copy after it has caught up", "lineage", "lost nothing", duringRun(func(w *world, m *node) {
		other := w.other(m)
		other.forgot = true
		other.confirmed(lineage.LogEnd{})
		w.transport.excludeOlderCopy(m, other, lineage.ErrOutdated)
	})},
	{"a log keeps a file that it does not need", "disk", "needs only its last file", duringRun(func(w *world, m *node) {
		t := copyLog(m)
		if _, err := t.Create(dataDir + "/0000000000000002.wal"); err != nil {
			panic(err)
		}
		t.checkFiles()
	})},
	{"a log lacks its last write after the end of the run", "disk", "cannot be used again", duringRun(func(w *world, m *node) {
		t := copyLog(m)
		t.model.durable.hard.Term++
		t.check()
	})},
	{"a node starts without its log", "start", "without its log", duringRun(func(w *world, m *node) {
		m.logLost = true
		m.crash(false)
		m.restartAfter(time.Millisecond)
	})},
	{"a node starts although its snapshot and its log contradict each other", "start", "started with a snapshot", duringRun(func(w *world, m *node) {
		log := imageOf(wal.Recovered{Base: wal.Position{Index: 5, Term: 3}, Entries: []raft.Entry{{Index: 6, Term: 4}}})
		m.audit.checkStart(raft.Snapshot{Index: 6, Term: 4}, log)
		if w.failure == nil {
			m.audit.checkStart(raft.Snapshot{Index: 6, Term: 5}, log)
		}
	})},
	{"a node stops without a disk error", "end", "although its disk had no error", duringRun(func(_ *world, m *node) { m.fs.dead = true })},
	{"a node stops because its disk was full", "end", "although its disk had no error", duringRun(func(_ *world, m *node) {
		m.fs.refused, m.applyErr = true, wal.ErrFull
	})},
	{"a node cannot close its log when it stops", "end", "could not close its log", duringRun(func(w *world, m *node) {
		other := w.other(m)
		other.fs.dead = true
		other.writing = false
		w.nemesis.processes.stop(other, time.Millisecond)
	})},
	{"a node answers a request twice", "answers", "answered a request twice", duringRun(func(w *world, m *node) {
		answer := once(m, func(raft.Index, error) {})
		answer(1, nil)
		answer(1, nil)
	})},
	{"a node stops and does not answer a request", "answers", "without an answer: 1", duringRun(func(w *world, m *node) {
		other := w.other(m)
		other.unanswered++
		w.nemesis.processes.stop(other, time.Millisecond)
	})},
	{"a node violates an invariant", "invariant", "raft: planted", duringRun(func(*world, *node) { panic("raft: planted") })},
	{"the code of a node panics", "panic", "planted", duringRun(func(*world, *node) { panic(errors.New("planted")) })},
}
