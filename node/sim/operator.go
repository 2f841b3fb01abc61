package sim

import (
	"errors"
	"slices"
	"time"

	"raftlab/node/internal/driver"
	"raftlab/raft"
)

// operator simulates a person or a script that adds and removes members, and replaces lost disks. It repeats each request until the
// change succeeds, but removes no member if the remaining voters would lose committed entries. It owns its list of jobs, adds nodes
// and disks to the cluster, and tells membership which ids it has removed.
type operator struct {
	env
	rng        dice
	cluster    *cluster
	membership *membership

	jobs    []job
	waiting bool          // the operator waits for the answer to a request
	until   time.Duration // deadline for this answer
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

// operate runs regularly during the first phase, and works on the first job.
func (o *operator) operate() {
	if o.clock.healing {
		return
	}

	o.clock.later(operatorEvery, o.operate)
	if o.waiting && o.clock.now < o.until || len(o.jobs) == 0 {
		return
	}

	j := &o.jobs[0]
	if j.tries++; j.tries > jobTriesMax {
		o.jobs = o.jobs[1:]
		return
	}

	leader := o.cluster.leader()
	if leader == nil || leader.paused {
		return
	}
	if j.change.Type == raft.Remove && !o.membership.mayRemove(j.change.Member.ID) {
		o.jobs = append(o.jobs[1:], *j) // try again later
		return
	}

	o.waiting, o.until = true, o.clock.now+operatorTimeout
	asked := *j
	o.ask(leader, asked.change, func(err error) { o.changed(asked, err) })
}

// ask requests a membership change from a leader, and checks the change when the leader reports it as done.
func (o *operator) ask(leader *node, change raft.Change, done func(error)) {
	leader.callDriver(func(d *driver.Driver) {
		d.Change(change, once(leader, func(applied driver.Applied, err error) {
			if err == nil {
				life := leader.life
				var check func()
				check = func() {
					// If the leader crashed during the simulator event that committed the change, the simulator has not recorded the
					// new commit index yet. The next leader commits the entry again.
					if !leader.runs(life) && applied.Index > o.cluster.committed() {
						o.clock.later(100*time.Millisecond, check)
						return
					}
					o.membership.checkAnsweredChange(leader, change, applied.Index)
				}
				o.clock.later(0, check) // `check` must run after the current event, because membership.record runs at the end of this event
			}
			done(err)
		}))
	})
}

// changed handles the answer of the leader to a requested change.
func (o *operator) changed(j job, err error) {
	o.waiting = false
	id := j.change.Member.ID
	done := err == nil
	switch {
	case errors.Is(err, raft.ErrLearnerNotCaught):
		o.mark("promotion-refused-not-caught-up")
	case errors.Is(err, raft.ErrChangePending):
		o.mark("change-refused-another-is-pending")
	case errors.Is(err, driver.ErrNoMajority):
		o.mark("removal-refused-no-majority")
	case errors.Is(err, raft.ErrRemoved):
		o.mark("removed-id-refused")
		done = true
	case errors.Is(err, raft.ErrUnknownMember) && j.change.Type != raft.AddLearner, errors.Is(err, raft.ErrLastVoter):
		done = true
	case errors.Is(err, raft.ErrMemberExists):
		// The leader also returns this error if an old member, which is not removed yet, has the address of the new member. The
		// change is done only if the configuration contains the new member.
		if leader := o.cluster.leader(); leader != nil {
			_, done = leader.config.Find(id)
		}
	}

	o.tell("operator: %v %v: %v", j.change.Type, id, err)
	isSame := func(other job) bool { return other.change == j.change }
	if !done {
		if j.change.Type == raft.Promote { // move the job to the end, so that other jobs need not wait until the learner has caught up
			o.jobs = append(slices.DeleteFunc(o.jobs, isSame), j)
		}
		return
	}

	if err == nil && j.change.Type == raft.Remove {
		o.mark("voter-removed")
		o.membership.removed[id] = true
		if o.rng.oneIn(4) { // a careless operator adds the removed id again
			o.addJob(raft.AddLearner, id, "again", false)
		}
	}

	if err == nil && j.change.Type == raft.AddLearner && j.rejoin {
		o.mark("wiped-node-rejoined")
	}
	o.jobs = slices.DeleteFunc(o.jobs, isSame)
}

// addJob appends a change to the jobs, unless they have it.
func (o *operator) addJob(t raft.ChangeType, id raft.ID, address string, rejoin bool) {
	for _, j := range o.jobs {
		if j.change.Type == t && j.change.Member.ID == id {
			return
		}
	}
	o.jobs = append(o.jobs, job{change: raft.Change{Type: t, Member: raft.Member{ID: id, Address: address}}, rejoin: rejoin})
	if t == raft.AddLearner && o.rng.oneIn(2) { // the operator also requests the promotion, which the leader refuses until the learner has caught up
		o.addJob(raft.Promote, id, "", false)
	}
}

// addMember starts a new node and has it join. It returns false if no slot is free.
func (o *operator) addMember() bool {
	if len(o.cluster.nodes) >= slotsMax {
		return false
	}
	m := o.cluster.add()
	m.start()
	o.addJob(raft.AddLearner, m.id, m.address, false)
	return true
}

// replace gives a node an empty disk and a new id. The operator adds the new id to the cluster and removes the old id.
func (o *operator) replace(m *node) {
	old := m.id
	hasOld := func(c raft.Configuration) bool { _, ok := c.Find(old); return ok }
	known := hasOld(m.config.Configuration) || slices.ContainsFunc(o.membership.configurations(), hasOld)

	o.cluster.newDisk(m)
	o.tell("%v lost its disk and returns as %v", old, m.id)
	m.start()
	if known {
		o.addJob(raft.Remove, old, "", false)
	}
	o.addJob(raft.AddLearner, m.id, m.address, true)
}

// requestRemovals asks a leader to remove 1+more random members. A leader that was just cut off cannot commit the removal, so
// every node with the new configuration must later revert to the previous configuration.
func (o *operator) requestRemovals(m *node, more uint64) {
	for range 1 + more {
		other := o.cluster.random(o.rng)
		if other == m || !m.up || !o.membership.mayRemove(other.id) {
			continue
		}
		o.ask(m, raft.Change{Type: raft.Remove, Member: raft.Member{ID: other.id}}, func(error) {})
	}
}
