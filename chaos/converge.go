package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/verdict"
	"raftlab/harness"
	"raftlab/internal/models"
	"raftlab/linearizability"
)

// This file has the last looks at a healed cluster.

func (p *run) converge(ctx context.Context) *verdict.Converged {
	var seen harness.Observed
	if p.monitor != nil {
		seen = p.monitor.Observed()
	}
	p.record.NoMonitor = unsupported(p.noMonitor)
	p.record.NoState = unsupported(harness.ReportsState(p.System))

	nodes := p.Cluster.Nodes()
	c := &verdict.Converged{Nodes: len(nodes), Hashes: seen.Hashes > 0, Bound: p.bounds().Converge}
	c.Unreported = p.record.Unreported("converged", seen)
	if c.Unreported != "" {
		return c
	}

	c.From = p.recorder.Now()
	limited, cancel := context.WithTimeout(ctx, c.Bound)
	defer cancel()
	agreed := p.waiting(fmt.Sprintf("the nodes to agree, at most %v", c.Bound), p.lastStatuses)
	go func() {
		p.awaitCondition(limited, p.diverged)
		cancel()
	}()
	statuses, err := harness.AwaitConverged(limited, p.Cluster, p.System)
	agreed()
	c.To = p.recorder.Now()

	if err != nil && p.diverged() {
		return &verdict.Converged{Nodes: c.Nodes, Unreported: "the nodes have different states at one applied index, which waiting cannot fix"}
	}
	if err != nil {
		c.Error = humanize.Error(err)
		c.Interrupted = ctx.Err() != nil
		c.Unreadable = strings.Join(p.unreadable(ctx), " ")
		return c
	}

	status := statuses[nodes[0].Name]
	if c.Hashes {
		p.awaitHashes(ctx, status.Applied)
	}
	hash := ""
	if status.Hash != "" {
		hash = " and state hash " + status.Hash
	}
	p.say("healed: all %d nodes have applied index %s%s after %v",
		len(statuses), humanize.Thousands(status.Applied), hash, humanize.Duration(c.To-c.From))
	return c
}

// diverged reports whether two nodes have had different states at one applied index.
func (p *run) diverged() bool {
	return slices.ContainsFunc(p.monitor.Observed().Findings, func(f harness.Finding) bool { return f.Rule == harness.EqualStateHash })
}

// The final operations together may take finalReadsFactor times as long as the longest wait for one of them. A correct store can
// need minutes if a long run has used many keys.
const finalReadsFactor = 20

func (p *run) readAll(ctx context.Context) *verdict.FinalReads {
	f := &verdict.FinalReads{Nodes: harness.Names(p.Cluster), Bound: p.bounds().Converge}
	f.From = p.recorder.Now()
	limit := finalReadsFactor * f.Bound
	limited, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("the final operations took longer than %v", limit))
	defer cancel()
	first, end := context.WithCancelCause(limited)
	defer end(nil)

	final := &finalOperations{Generator: p.clients.Generator, load: p.load, nodes: f.Nodes, bound: f.Bound, end: end}
	final.executed = map[string]linearizability.Kind{}
	final.refusals = map[string][]string{}
	recorder := refusalRecorder{Recorder: p.recorder, final: final, timeout: p.OperationTimeout}
	defer p.waiting("the final reads on every node", nil)()
	counts, err := harness.ReadAll(first, p.Cluster, p.clients.System, recorder, final, p.Clients, p.OperationTimeout, f.Bound)

	f.To = p.recorder.Now()
	f.OK = counts.Total.OK
	f.Complete = final.complete
	f.Error = humanize.Error(err)
	f.Late = ctx.Err() == nil && errors.Is(err, harness.ErrNotInTime)
	f.Enough = errors.Is(err, errOneNodeSuffices) || errors.Is(err, harness.ErrNotInTime) && final.suffices()
	f.OneAtATime = final.oneAtATime()

	switch {
	case f.Error != "" && !f.Enough:
	case models.IsEventual(p.Workload.Promise):
		p.awaitAgreement(limited, f)
	case len(final.differ.reads) > 0:
		p.say("the nodes returned different values for %s, so the lab reads them again", humanize.Count(len(final.differ.reads), "key"))
		p.readAgain(limited, final.differ.reads, time.Millisecond, f)
	}

	if f.Error == "" || f.Enough {
		p.record.Copies = p.compareCopies(ctx, final.differ.registers)
	}
	return f
}

// readLogs reads the Raft logs of the nodes for the log order check. The check also works if some logs are missing.
func (p *run) readLogs(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, p.bounds().Converge)
	defer cancel()

	logs, failed, err := harness.ReadLogs(ctx, p.Cluster, p.System)
	p.unpadLogs(logs)
	p.record.RaftLogs = logs
	if errors.Is(err, harness.ErrUnsupported) {
		p.record.NoRaftLogs = "the system does not report its Raft logs"
		return
	}

	var missing []string
	for _, node := range harness.Names(p.Cluster) {
		if err := failed[node]; err != nil {
			missing = append(missing, fmt.Sprintf("the log of %s could not be read: %s", node, humanize.Error(err)))
		}
	}
	p.record.NoRaftLogs = strings.Join(missing, "; ")
}
