package warmup

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/chaos/internal/run/clients"
	"raftlab/chaos/internal/story/diagnosis"
	"raftlab/harness"
	"raftlab/harness/cluster"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sleep"
	"raftlab/linearizability"
)

// This file explains a cluster whose nodes are ready, but serve no operation.

// firstAnswerTries is the number of operations that the clients try before the lab gives up. It matters only at a low rate.
const firstAnswerTries = 10

// unserved returns an error if no operation has succeeded after the time `waited`, for example because the nodes demand a token. Faults
// at such a system would test nothing.
func (g *Gate) unserved(ctx context.Context, waited time.Duration) error {
	tried := g.Clients.Load.Counts().Total
	if tried.OK > 0 || tried.Operations < firstAnswerTries || waited < g.Pace.FirstAnswerMax() {
		return nil
	}

	unserved := fmt.Sprintf("the nodes are ready, but they served none of %s before the first fault", humanize.Count(tried.Operations, "operation"))
	stall := g.firstStall(ctx)
	if stall != "" {
		return fmt.Errorf("%s. %s; %s (check that the nodes know and can reach each other; if the system starts slowly, set --recovery)",
			unserved, stall, g.complaint(ctx))
	}

	advice := "if raftd requires a token, set --token-file"
	if _, isProgram := harness.Capability[clients.Program](g.Observer.System); isProgram {
		advice = "if the client program lacks this workload's operations, list the ones it supports, " +
			"as in --functions get,put,delete,cas,status"
	}
	return fmt.Errorf("%s; %s (%s; if the system starts slowly, set --recovery)", unserved, g.complaint(ctx), advice)
}

// firstStallSeen is how long the monitor watches a cluster that has never served, so that the diagnosis sees whether its terms rise.
const firstStallSeen = 4 * time.Second

// firstStall explains a cluster that has never served like a stall after a fault. It returns nothing without statuses, or if a leader
// refuses its clients. Such a stall is no FAIL, because a wrong list of peers has the same effect.
func (g *Gate) firstStall(ctx context.Context) string {
	o := g.Observer
	_, _ = o.FindLeader(ctx) // after an error, there is no monitor
	if !o.ReportsStatus() {
		return ""
	}

	stall := liveness.Stall{Connected: o.Nodes(), From: o.Now()}
	sleep.For(ctx, firstStallSeen)
	stall.To = o.Now()

	history, _ := harness.ReadHistory(o.Dir.Dir()) // without a file, the diagnosis says less
	samples, _ := monitoring.ReadSamples(o.Dir.Dir())
	seen := o.Observed()
	hangs := func(op linearizability.Operation) bool {
		return op.Call > stall.From && liveness.Hangs(&op, g.Pace.OperationTimeout)
	}
	switch {
	case seen.Failed == seen.Samples:
		return ""
	case liveness.Campaigns(seen, stall.Interval) > 1: // the monitor may have begun with the first
		stall.Symptom = liveness.EndlessElections
	case len(seen.Elections) == 0:
		stall.Symptom = liveness.NoLeader
	case slices.ContainsFunc(history.Operations, hangs):
		stall.Symptom = liveness.NoCommit
	default:
		return ""
	}

	run := diagnosis.Run{System: o.System.Name(), Operations: history.Operations, Samples: samples}
	d := diagnosis.Explain(run, diagnosis.Violation{Symptom: anomaly.Stalled, Stall: &stall})
	if stall.Symptom == liveness.EndlessElections && len(seen.Elections) == 0 {
		d.Title += ", and had no leader"
	}
	text := fmt.Sprintf("%s (%s)", d.Title, o.DescribeStatuses())
	if len(d.Causes) > 0 {
		text += "; likely cause: " + strings.TrimSuffix(d.Causes[0].String(), ".")
	}
	return text
}

// complaint returns the last error that clients got. If clients got no reason, it returns the end of the log of a node.
func (g *Gate) complaint(ctx context.Context) string {
	if answer := strings.TrimSpace(g.Clients.Load.LastError()); answer != "" {
		return "last reply: " + answer
	}
	for _, node := range g.Observer.Nodes() {
		var log bytes.Buffer
		if err := g.Observer.Cluster.Log(ctx, node, &log); err == nil && len(bytes.TrimSpace(log.Bytes())) > 0 {
			return fmt.Sprintf("%s's log ends with: %s", node, cluster.LastLines(log.String()))
		}
	}
	return "neither the replies nor the node logs say why"
}
