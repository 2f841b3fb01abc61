package fault

import (
	"cmp"
	"context"
	"fmt"
	"syscall"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/runbook"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// Restore replaces the cluster by a new one at the same addresses, as the operator's guide says. No acknowledged write may be lost, because
// clients stay away after the backup, and the survivor has the latest log of a majority.
const Restore Kind = "restore"

func init() {
	Register(Type{
		Kind: Restore, Does: "kills all nodes of raftd, and builds a new cluster from a backup or from one survivor; virtual time only",
		Impact: Impact{Nodes: Ended}, Uses: usesGuide, Timeout: procedureTimeout, Target: All, Check: onlyAll,
		Params: []Param{
			{Name: "source", Unit: Word, Default: "backup", Words: []string{"backup", "memory", "survivor"},
				Means: "memory: the backup comes from running nodes that have lost their log files; survivor: raftd recover"},
			{Name: "old", Unit: Word, Default: "none", Words: []string{"none", "late", "hangs"},
				Means: "a node of the old cluster starts after the new one, or hangs while that starts"},
		},
		New: func() Action { return &restoring{} },
	})
}

type restoring struct {
	procedure
	first     string // of the new cluster
	old       string // the node that keeps its old data; may be empty
	backup    []byte // nil with a survivor
	oldCommit uint64
	endIdle   func() int // nil unless the clients stay away
}

func (r *restoring) Apply(ctx context.Context, i *Injection) error {
	order := i.Random.Perm(len(i.Nodes))
	r.first = i.Nodes[order[0]]
	if i.Fault.Word("old") != "none" {
		r.old = i.Nodes[order[len(order)-1]]
	}
	if i.Load == nil || r.old != "" && len(i.Nodes) < 3 {
		r.err = fmt.Errorf("it needs the lab's clients, and an old node needs three nodes: %w", harness.ErrUnsupported)
		return r.err
	}

	if i.Fault.Word("source") == "survivor" {
		r.requireRefusal(ctx, r.first, r.guide.Recover(r.node(r.first)), "its node is running")
	} else {
		r.backUp(ctx)
	}
	_, r.oldCommit = r.commits(ctx, i.Nodes...)

	killed := i.Nodes
	if i.Fault.Word("old") == "hangs" {
		killed = sets.Without(killed, r.old)
		r.step(func() error { return i.Cluster.(control.Pauser).Pause(ctx, r.old) })
	}
	r.stop(ctx, syscall.SIGKILL, killed...)
	r.keepClientsAway()
	return r.err
}

func (r *restoring) keepClientsAway() {
	if r.endIdle == nil {
		r.endIdle = r.i.Load.Idle(false)
	}
}

func (r *restoring) admitClients() {
	if r.endIdle != nil {
		r.endIdle()
		r.endIdle = nil
	}
}

func (r *restoring) backUp(ctx context.Context) {
	r.keepClientsAway()
	sleep.For(ctx, r.guide.Pace().Election) // for the operations in flight

	fromMemory := r.i.Fault.Word("source") == "memory"
	if fromMemory {
		for _, node := range r.i.Nodes {
			r.changeFiles(node, r.guide.Setup().LogFiles, runbook.MoveAway)
		}
		r.awaitUnready(ctx, r.i.Nodes...)
	}

	source := r.node(r.i.Nodes[r.i.Random.IntN(len(r.i.Nodes))])
	r.backup = r.execute(ctx, source.Name, r.guide.Backup(source))
	r.say("%s gave a backup of %d bytes", source.Name, len(r.backup))

	if fromMemory && r.old != "" {
		r.changeFiles(r.old, r.guide.Setup().LogFiles, runbook.MoveBack)
	}
	if fromMemory {
		return
	}

	// The old cluster goes on without changing a key, so that the new one could reuse its versions.
	const laterEntries = 5
	for range laterEntries {
		r.step(func() error { return r.guide.RemoveKeys(ctx, source.Address, "no-such-prefix/") })
	}
	r.requireRefusal(ctx, r.first, r.guide.Restore(r.node(r.first), r.backup), "its node is running")
}

func (r *restoring) Heal(ctx context.Context, i *Injection) error {
	defer r.admitClients()
	return r.heal(ctx, func(ctx context.Context) {
		r.createCluster(ctx)
		r.guide.ReplaceCluster()
		if i.Random.IntN(3) > 0 { // with Compose, the node keeps its flags
			r.guide.SetJoin(r.first, runbook.JoinItself)
		}
		if i.Fault.Word("old") == "hangs" {
			r.startBesideOld(ctx)
		}

		r.startFirst(ctx, r.first)
		r.awaitReady(ctx, r.first)
		commit, _ := r.commits(ctx, r.first)
		r.require(commit > r.oldCommit, "the new cluster begins at index %d, so it reuses versions up to %d", commit, r.oldCommit)
		if i.Fault.Word("old") == "late" {
			r.startOld(ctx)
		}

		r.admitClients()
		r.join(ctx, sets.Without(i.Nodes, r.first)...)
	})
}

// createCluster runs the command that gives the first node its new cluster, and interrupts it two times out of three.
func (r *restoring) createCluster(ctx context.Context) {
	var command runbook.Command
	if r.backup == nil {
		r.first = r.bestSurvivor(ctx)
		command = r.guide.Recover(r.node(r.first))
	} else {
		r.wipe(ctx, r.first)
		command = r.guide.Restore(r.node(r.first), r.backup)
	}

	if r.i.Random.IntN(3) == 0 {
		r.execute(ctx, r.first, command)
		r.say("%s ran on %s", command.Args[0], r.first)
		return
	}

	interrupted := command
	interrupted.Stop = new(runbook.DrawStop(r.i.Random))
	switch exit := r.try(ctx, r.first, interrupted).Exit; {
	case exit == 0:
		r.say("%s ran on %s", command.Args[0], r.first)
		return
	case exit != killedExit:
		r.require(false, "the command %s exited with code %d on %s", command.Args[0], exit, r.first)
	case r.backup == nil:
		r.execute(ctx, r.first, command)
	default: // it refuses a directory that was complete except for the exit, and otherwise the node will refuse it
		r.try(ctx, r.first, command)
	}
	r.say("%s was %s on %s, and ran again", command.Args[0], interrupted.Stop.Interruption(), r.first)
}

// bestSurvivor returns the stopped node whose last entry has the highest term, and then the highest index.
func (r *restoring) bestSurvivor(ctx context.Context) string {
	best := r.first
	var bestTerm, bestIndex uint64
	for _, node := range sets.Without(r.i.Nodes, r.old) {
		term, index, err := r.guide.LastEntry(r.execute(ctx, node, r.guide.VerifyLog()))
		r.require(err == nil, "%v", err)

		if cmp.Or(cmp.Compare(term, bestTerm), cmp.Compare(index, bestIndex)) > 0 {
			best = node
			bestTerm = term
			bestIndex = index
		}
	}
	return best
}

// startBesideOld starts the first node while an old one is paused. It must exit, whether or not the old one resumes.
func (r *restoring) startBesideOld(ctx context.Context) {
	defer r.mislead(r.first)()
	r.start(ctx, r.first)
	sleep.For(ctx, r.guide.Pace().Recovery+time.Second)
	r.require(!r.isReady(ctx, r.first), "%s is ready in a new cluster, although %s of the old one hangs", r.first, r.old)

	if r.i.Random.IntN(4) > 0 {
		r.step(func() error { return r.i.Cluster.(control.Pauser).Resume(ctx, r.old) })
	}
	hasExited := func(ctx context.Context) bool { return r.starter.HasExited(ctx, r.first) }
	r.await(ctx, hasExited, "%s keeps running beside %s of the old cluster", r.first, r.old)
	r.say("%s refused to run beside %s", r.first, r.old)
	r.stop(ctx, syscall.SIGKILL, r.old)
}

// startOld starts a node with its old data, which the new cluster must take out of service.
func (r *restoring) startOld(ctx context.Context) {
	defer r.mislead(r.old)()
	r.start(ctx, r.old)

	isRejected := func(ctx context.Context) bool { return r.isRejected(ctx, r.old) }
	r.await(ctx, isRejected, "%s of the old cluster stays in service beside the new cluster", r.old)
	r.say("%s was rejected with its old data", r.old)
	r.stop(ctx, syscall.SIGTERM, r.old)
}
