package chaos

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
	"raftlab/harness/cluster"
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

	advice := "if raftd demands a token, set --token-file"
	if _, program := harness.Capability[interface{ Ended() (int, error) }](p.System); program {
		advice = "if the client program lacks the functions of this workload, name those that it has, " +
			"as in --functions get,put,delete,cas,status"
	}
	return fmt.Errorf("the nodes are ready, but they served none of %s before the first fault; "+
		"%s (%s; if the system starts slowly, set --recovery)",
		humanize.Count(tried.Operations, "operation"), p.complaint(ctx), advice)
}

// complaint returns the last error that clients got. If clients got no reason, it returns the end of the log of a node.
func (p *run) complaint(ctx context.Context) string {
	if answer := strings.TrimSpace(p.load.LastError()); answer != "" {
		return "the last answer was: " + answer
	}
	for _, node := range harness.Names(p.Cluster) {
		var log bytes.Buffer
		if err := p.Cluster.Log(ctx, node, &log); err == nil && len(bytes.TrimSpace(log.Bytes())) > 0 {
			return fmt.Sprintf("the log of %s ends with: %s", node, cluster.LastLines(log.String()))
		}
	}
	return "neither the answers nor the logs of the nodes say why"
}
