package sim

import (
	"errors"
	"slices"
	"time"

	"raftlab/node/internal/driver"
	"raftlab/raft"
)

// operator simulates a person or a script that adds and removes members. The operator repeats each request until the
// change succeeds. The operator also knows all configurations, because it must not remove a member if the remaining voters
// would lose committed entries.
type operator struct {
	jobs    []job
	waiting bool          // the operator waits for the answer to a request
	until   time.Duration // deadline for this answer
	removed map[raft.ID]bool

	committed   raft.Configuration // the last committed configuration
	committedAt raft.Index         // index of the entry with this configuration

	agreed map[raft.Index]raft.Configuration // committed configurations, by the index of their entry
	logged []configured                      // every configuration that was ever in the log of a node
}

type configured struct {
	index raft.Index
	term  raft.Term
	of    raft.Configuration
}

// hasChange reports whether the change is already in effect in the configuration.
func hasChange(c raft.Configuration, change raft.Change) bool {
	m, found := c.Find(change.Member.ID)
	switch change.Type {
	case raft.Remove:
		return !found
	case raft.Promote:
		return found && !m.Learner
	}
	return found
}

// job is a membership change that the operator still has to make.
type job struct {
	change raft.Change
	tries  int
	rejoin bool // the node has lost its disk and joins again with an empty one
}

const (
	operatorEvery   = 40 * time.Millisecond
	operatorTimeout = time.Second
	jobTriesMax     = 400
)

func (w *world) operate() {
	if w.healing {
		return
	}
	w.later(operatorEvery, w.operate)
	o := &w.operator
	if o.waiting && w.now < o.until || len(o.jobs) == 0 {
		return
	}
	j := &o.jobs[0]
	if j.tries++; j.tries > jobTriesMax {
		o.jobs = o.jobs[1:]
		return
	}
	leader := w.leader()
	if leader == nil || leader.paused {
		return
	}
	if j.change.Type == raft.Remove && !w.mayRemove(j.change.Member.ID) {
		o.jobs = append(o.jobs[1:], *j) // try again later
		return
	}
	o.waiting, o.until = true, w.now+operatorTimeout
	asked := *j
	w.ask(leader, asked.change, func(err error) { w.changed(asked, err) })
}

// ask requests a membership change from a leader, and checks the change when the leader reports it as done.
func (w *world) ask(leader *simNode, change raft.Change, done func(error)) {
	w.callDriver(leader, func(d *driver.Driver) {
		d.Change(change, once(w, leader, func(applied driver.Applied, err error) {
			if err == nil {
				life := leader.life
				var check func()
				check = func() {
					// If the leader crashed during the simulator event that committed the change, the simulator has not recorded the
					// new commit index yet. The next leader commits the entry again.
					if (!leader.up || leader.life != life) && applied.Index > w.watch.Committed() {
						w.later(100*time.Millisecond, check)
						return
					}
					w.checkAnsweredChange(leader, change, applied.Index)
				}
				w.later(0, check) // `check` must run after the current event, because recordConfiguration runs at the end of this event
			}
			done(err)
		}))
	})
}

// changed handles the answer of the leader to a requested change.
func (w *world) changed(j job, err error) {
	o := &w.operator
	o.waiting = false
	done := err == nil
	switch {
	case errors.Is(err, raft.ErrLearnerNotCaught):
		w.mark("promotion-refused-not-caught-up")
	case errors.Is(err, raft.ErrChangePending):
		w.mark("change-refused-another-is-pending")
	case errors.Is(err, driver.ErrNoMajority):
		w.mark("removal-refused-no-majority")
	case errors.Is(err, raft.ErrRemoved):
		w.mark("removed-id-refused")
		done = true
	case errors.Is(err, raft.ErrUnknownMember) && j.change.Type != raft.AddLearner, errors.Is(err, raft.ErrLastVoter):
		done = true
	case errors.Is(err, raft.ErrMemberExists):
		// The leader also returns this error if an old member, which is not removed yet, has the address of the new member. The
		// change is done only if the configuration contains the new member.
		if leader := w.leader(); leader != nil {
			_, done = leader.members.Find(j.change.Member.ID)
		}
	}
	w.tell("operator: %v %v: %v", j.change.Type, j.change.Member.ID, err)
	if !done {
		if j.change.Type == raft.Promote { // move the job to the end, so that other jobs need not wait until the learner has caught up
			o.jobs = append(slices.DeleteFunc(o.jobs, func(other job) bool { return other.change == j.change }), j)
		}
		return
	}
	if err == nil && j.change.Type == raft.Remove {
		w.mark("voter-removed")
		if o.removed == nil {
			o.removed = map[raft.ID]bool{}
		}
		o.removed[j.change.Member.ID] = true
		if w.chance.faults.IntN(4) == 0 { // a careless operator adds the removed id again
			w.addJob(raft.AddLearner, raft.Member{ID: j.change.Member.ID, Address: "again"}, false)
		}
	}
	if err == nil && j.change.Type == raft.AddLearner && j.rejoin {
		w.mark("wiped-node-rejoined")
	}
	o.jobs = slices.DeleteFunc(o.jobs, func(other job) bool { return other.change == j.change })
}

func (w *world) addJob(t raft.ChangeType, m raft.Member, rejoin bool) {
	for _, j := range w.operator.jobs {
		if j.change.Type == t && j.change.Member.ID == m.ID {
			return
		}
	}
	w.operator.jobs = append(w.operator.jobs, job{change: raft.Change{Type: t, Member: m}, rejoin: rejoin})
	if t == raft.AddLearner && w.chance.faults.IntN(2) == 0 { // the operator also requests the promotion, which the leader refuses until the learner has caught up
		w.addJob(raft.Promote, raft.Member{ID: m.ID}, false)
	}
}

func (w *world) leader() *simNode { return leaderOf(w.members) }

// leaderOf returns the leader of the highest term among some nodes, or nil.
func leaderOf(members []*simNode) (leader *simNode) {
	for _, m := range members {
		if m.up && m.role == raft.Leader && (leader == nil || m.term > leader.term) {
			leader = m
		}
	}
	return leader
}

// configurations returns the configurations that may decide the next election: the last committed configuration, and all later
// configurations in a log or in a message. A candidate with an older configuration cannot win, because each majority of its
// voters contains a node that has the committed configuration. This node does not vote for the candidate.
func (w *world) configurations() []raft.Configuration {
	var all []raft.Configuration
	add := func(c raft.Configuration) {
		if !slices.ContainsFunc(all, func(other raft.Configuration) bool { return slices.Equal(other.Members, c.Members) }) {
			all = append(all, c)
		}
	}
	o := &w.operator
	if o.committedAt > 0 {
		add(o.committed)
	}
	for _, m := range w.members {
		if m.since > o.committedAt && !m.lost && len(m.members.Members) > 0 {
			add(m.members)
		}
	}
	for _, t := range o.logged { // a configuration that is in no log any more may still be in a message
		if t.index > o.committedAt && t.index > w.watch.Committed() {
			add(t.of)
		}
	}
	return all
}

// hasItsData reports whether a node still has its own disk, which is undamaged and was not replaced by an older copy.
func (w *world) hasItsData(id raft.ID) bool {
	m := w.byID[id]
	return m.id == id && !m.lost && !m.forgot
}

// quorumOf reports whether the available voters are a majority in every configuration that may decide the next election. An
// unavailable learner counts as an unavailable voter, because it may be promoted before the election.
func (w *world) quorumOf(available, unavailable func(raft.ID) bool) bool {
	for _, c := range w.configurations() {
		voters, n := 0, 0
		for _, m := range c.Members {
			if !m.Learner && available(m.ID) {
				n++
			}
			if !m.Learner || unavailable(m.ID) {
				voters++
			}
		}
		if n < voters/2+1 {
			return false
		}
	}
	return true
}

// mayLoseDisk reports whether a fault may destroy the disk of a node. Without this node, a majority of every configuration must
// still have all committed entries.
func (w *world) mayLoseDisk(m *simNode) bool {
	committed := w.watch.Committed()
	is := func(id raft.ID) bool {
		other := w.byID[id]
		return id != m.id && w.hasItsData(id) && other.up && other.raft().DurableIndex() >= committed
	}
	without := func(id raft.ID) bool { return id == m.id || !w.hasItsData(id) }
	return w.quorumOf(is, without)
}

// mayRemove reports whether the operator may remove a member. A majority of the remaining voters must have disks that lost no
// data.
func (w *world) mayRemove(id raft.ID) bool {
	for _, c := range w.configurations() {
		voters := slices.DeleteFunc(slices.Clone(c.Members), func(m raft.Member) bool { return m.Learner || m.ID == id })
		n := len(voters)
		whole := slices.DeleteFunc(voters, func(m raft.Member) bool { return !w.hasItsData(m.ID) })
		if n > 0 && len(whole) < n/2+1 {
			return false
		}
	}
	return true
}

// replace gives a node an empty disk and a new id. The operator adds the new id to the cluster and removes the old id.
func (w *world) replace(m *simNode) {
	old := m.id
	_, member := m.members.Find(old)
	known := member || w.isMember(old)
	w.newDisk(m)
	w.tell("%v lost its disk and returns as %v", old, m.id)
	w.act(m, func() { w.start(m) })
	if known && old != m.id {
		w.addJob(raft.Remove, raft.Member{ID: old}, false)
	}
	w.addJob(raft.AddLearner, raft.Member{ID: m.id, Address: m.address}, true)
}

func (w *world) isMember(id raft.ID) bool {
	return slices.ContainsFunc(w.configurations(), func(c raft.Configuration) bool { _, ok := c.Find(id); return ok })
}
