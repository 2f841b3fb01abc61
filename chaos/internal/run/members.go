package run

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/operator"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/observe/pending"
	"raftlab/chaos/internal/observe/roster"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// This file keeps the roster of a run up to date. It asks the store only after a sign of a change, so a run without long waits pays nothing.

// doubtEvery has odd nanoseconds, so that nothing else happens at the same moment, and a seed repeats the run.
const doubtEvery = 100*time.Millisecond + 877

// nodesWith returns the nodes that have one of these standings now.
func (p *run) nodesWith(standings ...roster.Standing) []string {
	return p.commands.Roster().Record().With(control.Names(p.Cluster), standings...)
}

// members returns the nodes to which a leader must send its log.
func (p *run) members() []string { return p.nodesWith(roster.Voter, roster.Learner) }

// checkedNodes returns the members for a check of their data, and notes the other nodes for a warning.
func (p *run) checkedNodes() []string {
	p.record.Unchecked = sets.Union(p.record.Unchecked, p.nodesWith(roster.Outside))
	return p.members()
}

func (p *run) askForVoters(ctx context.Context) {
	operator.Operator{Cluster: p.Cluster, System: p.System, Log: p.commands}.AskForVoters(ctx)
}

// checkMembers refuses an adapter in Go that cannot show the changes of the members that the schedule plans. The command raftlab is spared
// this: its adapters are the lab's own, or have the commands of a project, about which a hunt learns in its first runs.
func (p *run) checkMembers(ctx context.Context) error {
	ofCommand := len(p.About.Argv) > 0
	planned := p.Schedule.Planned()
	changes := slices.ContainsFunc(planned, func(f fault.Fault) bool { return f.Kind.Type().Impact.Members != fault.Unchanged })
	_, lists := harness.Capability[harness.Membership](p.System)
	tells := lists || harness.Performs(p.System, harness.MemberTask)
	if ofCommand || !changes || !tells {
		return nil
	}

	wipes := slices.ContainsFunc(planned, func(f fault.Fault) bool { return f.Kind == fault.Wipe })
	err := operator.Operator{Cluster: p.Cluster, System: p.System}.CheckAdapter(ctx, wipes)
	if err == nil || ctx.Err() != nil {
		return nil
	}
	if errors.Is(err, control.ErrEnvironment) {
		return err
	}
	return fmt.Errorf("%w: cannot change the membership of %s: %w", control.ErrOption, p.System.Name(), err)
}

// watchMembers starts a goroutine that puts the nodes of long waits in doubt, and asks about them while a leader serves.
func (p *run) watchMembers(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for p.monitor != nil && sleep.For(ctx, doubtEvery) {
			p.raiseDoubts()

			serves := len(p.pending(pending.Demand{Services: []pending.Lack{pending.Write, pending.Answer}})) == 0
			if serves && !slices.ContainsFunc(p.active.now(), stagesSituation) {
				p.askForVoters(ctx)
			}
		}
	})

	return func() {
		cancel()
		watcher.Wait()
	}
}

// stagesSituation reports whether the messages of a question could disturb a fault. Such a chain asks by itself.
func stagesSituation(f fault.Record) bool { return f.Fault.Directs() && !f.Fault.Plan().HasStorm() }

func (p *run) raiseDoubts() {
	members := p.commands.Roster()
	members.Doubt(p.recorder.Now(), p.nodesWith(roster.Outside)...) // no status shows their return

	nodes := control.Names(p.Cluster)
	bounds := p.bounds()
	long := min(troubleAfter, bounds.Leader/2, bounds.Client/2, bounds.Converge/2)
	for _, w := range p.pending(pending.Demand{Services: []pending.Lack{pending.Write, pending.Answer}, Nodes: nodes}) {
		switch {
		case w.To-w.From < long:
		case w.Node == "":
			members.Doubt(w.From, nodes...)
		default:
			members.Doubt(w.From, w.Node)
		}
	}
}

// askForLastVoters precedes the looks at the healed cluster. If the status has no index, no wait has shown that a node gets no log.
func (p *run) askForLastVoters(ctx context.Context) {
	if p.monitor != nil && p.monitor.Observed().Applied == 0 {
		p.commands.Roster().Doubt(p.recorder.Now(), control.Names(p.Cluster)...)
	}

	ctx, end := p.lastLook(ctx)
	defer end()
	p.askForVoters(ctx)
}

// awaitNewcomers waits until the nodes that a fault has added have the entries that the followers have now. A later removal would hide a
// node that never works. Another fault may explain a lag, so it ends the wait.
func (p *run) awaitNewcomers(ctx context.Context, t *scheduledFault) {
	if len(t.Joined) == 0 {
		return
	}

	followers := map[string]harness.Status{} // some stores report an index only at their leader
	for _, node := range t.Members {
		status, _ := p.tracker.Last(node)
		if status.Role != "leader" {
			followers[node] = status
		}
	}
	goal := pending.Furthest(followers)

	var behind []string
	bound := p.stallMax()
	defer p.waiting(fmt.Sprintf("the new nodes to catch up, at most %v", bound), p.lastStatuses)()
	askUntil(ctx, bound, func() bool {
		behind = sets.Filter(p.members(), func(node string) bool {
			status, _ := p.tracker.Last(node)
			return t.Joined[node] > 0 && pending.IsBehind(status, goal) && !p.active.disturbed(t.Number)
		})
		return len(behind) == 0
	})

	if len(behind) > 0 && ctx.Err() == nil {
		t.Seen.Behind = fmt.Sprintf("%s had not reached index %d after %v; if a new node needs more time, set --converge-within",
			humanize.List(behind), pending.Index(goal, goal), bound)
	}
}

// awaitFormed delays the first fault until each node has joined the leader. Some clusters serve clients long before that.
func (p *run) awaitFormed(ctx context.Context) {
	if p.monitor == nil || p.noMonitor != nil {
		return
	}

	bound := p.patience().Converge
	defer p.waiting(fmt.Sprintf("all nodes to join, at most %v", bound), p.lastStatuses)()

	sampled, cancel := context.WithTimeout(ctx, bound)
	defer cancel()
	p.awaitCondition(sampled, func() bool { return len(p.monitor.Observed().Last) >= len(p.Cluster.Nodes()) })

	statuses := map[string]harness.Status{}
	askUntil(ctx, bound, func() bool {
		for node, sample := range p.monitor.Observed().Last {
			if sample.Status != nil {
				statuses[node] = *sample.Status
			}
		}
		p.record.Unjoined = p.unjoined(ctx, statuses)
		return len(p.record.Unjoined) == 0 || p.hasDeadNode(ctx)
	})

	for _, status := range statuses {
		p.commands.Roster().NoteWorkingRole(status.Role)
	}
}

// unjoined returns the nodes that have applied less than the leader, and that lack its term or a place in its configuration.
func (p *run) unjoined(ctx context.Context, statuses map[string]harness.Status) []string {
	leader, isLed := statuses[operator.LatestLeader(statuses)]
	if !isLed { // the fault itself waits for a leader
		return nil
	}

	hasIndexes := pending.Index(leader, leader) > 0
	return sets.Filter(control.Names(p.Cluster), func(node string) bool {
		status, answers := statuses[node]
		if hasIndexes && !pending.IsBehind(status, leader) {
			return false
		}
		if answers && status.Term != leader.Term {
			return true
		}

		// A witness keeps no state, and some adapters get a status only from the leader.
		showsNoLog := !answers || hasIndexes && pending.Index(status, leader) == 0
		if showsNoLog {
			p.commands.Roster().Doubt(0, node)
			p.askForVoters(ctx)
		}
		return showsNoLog && !slices.Contains(p.members(), node)
	})
}
