package run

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
	"raftlab/chaos/internal/story/diagnosis"
	"raftlab/harness"
	"raftlab/harness/cluster"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sleep"
	"raftlab/linearizability"
)

// A cluster must serve the first operation within firstAnswerMax after its nodes are ready, or within three times the time that the
// system needs for an election or a recovery. With a low rate, the lab waits until the clients have tried firstAnswerTries times.
const (
	firstAnswerMax   = 10 * time.Second
	firstAnswerTries = 10
)

func (p *run) firstAnswerMax() time.Duration {
	pace := p.pace.now()
	return max(firstAnswerMax, 3*pace.Election, 3*pace.Recovery)
}

// unserved returns an error if no operation has succeeded after the time `waited`, for example because the nodes demand a token. Faults
// at such a system would test nothing.
func (p *run) unserved(ctx context.Context, waited time.Duration) error {
	tried := p.load.Counts().Total
	if tried.OK > 0 || tried.Operations < firstAnswerTries || waited < p.firstAnswerMax() {
		return nil
	}

	unserved := fmt.Sprintf("the nodes are ready, but they served none of %s before the first fault", humanize.Count(tried.Operations, "operation"))
	stall := p.firstStall(ctx)
	if stall != "" {
		return fmt.Errorf("%s. %s; %s (check that the nodes know and can reach each other; if the system starts slowly, set --recovery)",
			unserved, stall, p.complaint(ctx))
	}

	advice := "if raftd requires a token, set --token-file"
	if _, program := harness.Capability[interface{ Ended() (int, error) }](p.System); program {
		advice = "if the client program lacks this workload's operations, list the ones it supports, " +
			"as in --functions get,put,delete,cas,status"
	}
	return fmt.Errorf("%s; %s (%s; if the system starts slowly, set --recovery)", unserved, p.complaint(ctx), advice)
}

// firstStallSeen is how long the monitor watches a cluster that has never served, so that the diagnosis sees whether its terms rise.
const firstStallSeen = 4 * time.Second

// firstStall explains a cluster that has never served like a stall after a fault. It returns nothing without statuses, or if a leader
// refuses its clients. Such a stall is no FAIL, because a wrong list of peers has the same effect.
func (p *run) firstStall(ctx context.Context) string {
	if finder, ok := harness.Capability[harness.LeaderFinder](p.System); ok && p.monitor == nil {
		_ = p.findLeader(ctx, finder) // the monitor then stays nil
	}
	if p.monitor == nil || p.noMonitor != nil {
		return ""
	}

	stall := liveness.Stall{Connected: control.Names(p.Cluster)}
	stall.From = p.recorder.Now()
	sleep.For(ctx, firstStallSeen)
	stall.To = p.recorder.Now()

	history, _ := harness.ReadHistory(p.Dir.Dir()) // without a file, the diagnosis says less
	samples, _ := monitoring.ReadSamples(p.Dir.Dir())
	seen := p.monitor.Observed()
	hangs := func(op linearizability.Operation) bool {
		return op.Call > stall.From && liveness.Hangs(&op, p.OperationTimeout)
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

	run := diagnosis.Run{System: p.System.Name(), Operations: history.Operations, Samples: samples}
	d := diagnosis.Explain(run, diagnosis.Violation{Symptom: anomaly.Stalled, Stall: &stall})
	if stall.Symptom == liveness.EndlessElections && len(seen.Elections) == 0 {
		d.Title += ", and had no leader"
	}
	text := fmt.Sprintf("%s (%s)", d.Title, p.lastStatuses())
	if len(d.Causes) > 0 {
		text += "; likely cause: " + strings.TrimSuffix(d.Causes[0].String(), ".")
	}
	return text
}

// complaint returns the last error that clients got. If clients got no reason, it returns the end of the log of a node.
func (p *run) complaint(ctx context.Context) string {
	if answer := strings.TrimSpace(p.load.LastError()); answer != "" {
		return "last reply: " + answer
	}
	for _, node := range control.Names(p.Cluster) {
		var log bytes.Buffer
		if err := p.Cluster.Log(ctx, node, &log); err == nil && len(bytes.TrimSpace(log.Bytes())) > 0 {
			return fmt.Sprintf("%s's log ends with: %s", node, cluster.LastLines(log.String()))
		}
	}
	return "neither the replies nor the node logs say why"
}
