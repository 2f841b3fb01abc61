package run

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/observe/pending"
	"raftlab/chaos/internal/record"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/loadgen"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/harness/polling"
	"raftlab/internal/history/models"
	"raftlab/internal/sleep"
	"raftlab/linearizability"
)

// This file has the looks at a healed cluster.

// observed is zero for a system without a status.
func (p *run) observed() monitoring.Observed {
	if p.monitor == nil {
		return monitoring.Observed{}
	}
	return p.monitor.Observed()
}

// whyNoConvergence returns an empty string if the statuses can show that the nodes agree.
func (p *run) whyNoConvergence() string {
	p.record.NoMonitor = unsupported(p.noMonitor)
	p.record.NoState = unsupported(polling.ReportsState(p.System))
	return p.record.Unreported(checklist.Converged, p.observed())
}

func (p *run) converge(ctx context.Context) *record.Converged {
	c := &record.Converged{Nodes: len(p.members()), Hashes: p.observed().Hashes > 0, Bound: p.bounds().Converge}
	c.Unreported = p.whyNoConvergence()
	if c.Unreported != "" {
		return c
	}

	ctx, end := p.lastLook(ctx)
	defer end()
	agreed := p.waiting(fmt.Sprintf("the nodes to agree, at most %v", c.Bound), p.lastStatuses)

	// The applied index of a client program may count only writes, and so stay below the commit index.
	_, mayTrail := harness.Capability[harness.LeaderReporter](p.System)
	demand := pending.Demand{SameHash: true, AppliesCommit: !mayTrail}

	var status harness.Status
	var waits []pending.Wait
	c.From = p.recorder.Now()
	askUntil(ctx, c.Bound, func() bool {
		p.askForVoters(ctx)
		demand.Nodes = p.members()
		statuses, failed, _ := polling.InspectAll(ctx, p.Cluster, p.System) // the system has a monitor
		status = pending.Furthest(statuses)
		tracker := pending.Tracker{Goal: &status}
		tracker.SampleAll(p.recorder.Now(), statuses, failed)
		waits = tracker.Pending(demand)
		return len(waits) == 0 || p.diverged()
	})
	agreed()
	c.Nodes = len(p.checkedNodes())
	c.To = p.recorder.Now()

	switch {
	case len(waits) == 0:
	case p.diverged():
		return &record.Converged{Nodes: c.Nodes, Unreported: "the nodes have different states at the same applied index, which waiting cannot fix"}
	case errors.Is(context.Cause(ctx), errDecided):
		return &record.Converged{Nodes: c.Nodes, Unreported: errDecided.Error()}
	default:
		c.Error = describeWaits(waits)
		c.Interrupted = ctx.Err() != nil
		if silent := pending.Nodes(waits, pending.Status); len(silent) == len(waits) {
			c.Unreadable = strings.Join(silent, " ")
		}
		return c
	}

	if c.Hashes {
		p.awaitHashes(ctx, status)
	}
	hash := ""
	if status.Hash != "" {
		hash = " and state hash " + status.Hash
	}
	p.say("converged: all %d nodes reached applied index %s%s in %v",
		c.Nodes, humanize.Thousands(status.Applied), hash, humanize.Duration(c.To-c.From))
	return c
}

// askUntil calls `done` until it returns true, and a last time at the bound. In virtual time, the requests to the nodes are most of the
// cost of a long wait, so they become rarer.
func askUntil(ctx context.Context, bound time.Duration, done func() bool) {
	began := time.Now()
	for !done() {
		waited := time.Since(began)
		pause := min(max(5*pollInterval, waited/10), time.Second, bound-waited)
		if pause <= 0 || !sleep.For(ctx, pause) {
			return
		}
	}
}

func describeWaits(waits []pending.Wait) string {
	var texts []string
	for _, w := range waits {
		texts = append(texts, strings.Join(strings.Fields(w.String()), " "))
	}
	return strings.Join(texts, "; ")
}

// awaitRecovered precedes a fault with if=recovered. A restart repairs a node that has ended or is stuck, and the run would then pass. So
// the fault is skipped unless each node runs and catches up, and the last looks at the cluster find that node as it is.
func (p *run) awaitRecovered(ctx context.Context, t *scheduledFault) error {
	bound := p.bounds().Converge
	defer p.waiting(fmt.Sprintf("all nodes to recover before fault #%d, at most %v", t.Number, bound), p.lastStatuses)()

	lacks := p.unrecovered(ctx, bound)
	if lacks == "" && len(p.active.now()) == 0 {
		p.audit(ctx, true)
		lacks = p.unrecovered(ctx, bound) // a node may have ended during the audit
	}

	if lacks == "" || ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return fmt.Errorf("not all nodes had recovered within %v: %s", bound, lacks)
}

// unrecovered waits until each node runs and has caught up, or else returns what is lacking at the bound.
func (p *run) unrecovered(ctx context.Context, bound time.Duration) (lacks string) {
	var tracker pending.Tracker
	askUntil(ctx, bound, func() bool {
		lacks = p.notRunning(ctx)
		if lacks != "" || p.monitor == nil {
			return lacks == ""
		}

		statuses, failed, _ := polling.InspectAll(ctx, p.Cluster, p.System) // the system has a monitor
		if tracker.Goal == nil {
			tracker.Goal = new(pending.Furthest(statuses))
		}
		tracker.SampleAll(p.recorder.Now(), statuses, failed)
		lacks = describeWaits(tracker.Pending(pending.Demand{Nodes: p.members()}))
		return lacks == ""
	})
	return lacks
}

// notRunning describes the first node that does not run, if there is one.
func (p *run) notRunning(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, fault.ProbeTimeout)
	defer cancel()

	nodes := control.Names(p.Cluster)
	processes, _ := fault.Probe(ctx, p.Cluster, nodes) // a node without an answer is missing
	for _, node := range nodes {
		if processes[node].State != harness.Running {
			return node + " is not running"
		}
	}
	return ""
}

// diverged reports whether two nodes have had different states at one applied index.
func (p *run) diverged() bool {
	return slices.ContainsFunc(p.monitor.Observed().Findings, func(f monitoring.Finding) bool { return f.Rule == monitoring.EqualStateHash })
}

// The final operations together may take finalReadsFactor times as long as the longest wait for one of them. A correct store can
// need minutes if a long run has used many keys.
const finalReadsFactor = 20

func (p *run) readAll(ctx context.Context) *record.FinalReads {
	ctx, endLook := p.lastLook(ctx)
	defer endLook()

	f := &record.FinalReads{Nodes: p.checkedNodes(), Bound: p.bounds().Converge}
	f.From = p.recorder.Now()
	limit := finalReadsFactor * f.Bound
	limited, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("the final operations took longer than %v", limit))
	defer cancel()
	first, end := context.WithCancelCause(limited)
	defer end(nil)

	generator := &withTrialKeys{Generator: p.clients.Generator, keys: p.trial.keys, read: map[string]int{}}
	final := &finalOperations{Generator: generator, load: p.load, nodes: f.Nodes, bound: f.Bound, end: end}
	final.executed = map[string]linearizability.Kind{}
	final.refusals = map[string][]string{}
	recorder := refusalRecorder{Recorder: trackingRecorder{p.recorder, p}, final: final, timeout: p.OperationTimeout}
	defer p.waiting("the final reads on every node", nil)()
	counts, err := loadgen.ReadAll(first, p.Cluster, p.clients.System, recorder, final, p.Clients, p.OperationTimeout, f.Bound)

	f.To = p.recorder.Now()
	f.OK = counts.Total.OK
	f.Complete = final.complete
	f.Error = humanize.Error(err)
	f.Late = ctx.Err() == nil && errors.Is(err, polling.ErrNotInTime)
	f.Enough = errors.Is(err, errOneNodeSuffices) || errors.Is(err, polling.ErrNotInTime) && final.suffices()
	f.OneAtATime = final.oneAtATime()

	switch {
	case f.Error != "" && !f.Enough:
	case models.IsEventual(p.Workload.Promise):
		p.awaitAgreement(limited, f)
	case len(final.differ.reads) > 0:
		p.say("the nodes returned different values for %s; reading them again", humanize.Count(len(final.differ.reads), "key"))
		p.readAgain(limited, final.differ.reads, time.Millisecond, f)
	}

	if f.Error == "" || f.Enough {
		p.record.Copies = p.compareCopies(ctx, final.differ.registers)
	}
	f.Difference = p.firstDifference(ctx, final.differ.registers)
	return f
}

// readLogs reads the Raft logs of the nodes for the log order check. The check also works if some logs are missing.
func (p *run) readLogs(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, p.bounds().Converge)
	defer cancel()

	logs, failed, err := polling.ReadLogs(ctx, p.Cluster, p.System)
	p.unpadLogs(logs)
	p.record.RaftLogs = logs
	if errors.Is(err, harness.ErrUnsupported) {
		p.record.NoRaftLogs = "the system does not report its Raft logs"
		return
	}

	var missing []string
	for _, node := range control.Names(p.Cluster) {
		if err := failed[node]; err != nil {
			missing = append(missing, fmt.Sprintf("cannot read %s's log: %s", node, humanize.Error(err)))
		}
	}
	p.record.NoRaftLogs = strings.Join(missing, "; ")
}
