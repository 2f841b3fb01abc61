package raftkv

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"

	"raftlab/harness"
	"raftlab/harness/attempt"
	"raftlab/internal/harness/deployment"
	"raftlab/internal/harness/runbook"
)

// This file has the commands, flags and files of node/OPERATIONS.md.

// guide is the adapter with the methods that only the lab's own faults need.
type guide struct{ *System }

// Guide is for the lab's own faults.
func (s *System) Guide() runbook.Guide { return guide{s} }

// dataDir is the data directory of each node in virtual time.
const dataDir = "/data"

func (g guide) Setup() runbook.Setup {
	return runbook.Setup{
		IsStaggered: g.deployment.Staggered || g.deployment.Start != deployment.FirstNode,
		HoldsLevel:  g.deployment.HoldsLevel,

		LogFiles:        dataDir + "/*" + g.LogSuffix(),
		RewrittenFiles:  []string{dataDir + "/lock", dataDir + "/snapshots/lineage.json", dataDir + "/snapshots/*.snap"},
		CredentialFiles: g.deployment.CredentialFiles(),
		ReloadsWithin:   5 * time.Second,
	}
}

func (g guide) SetJoin(node string, join runbook.Join) { g.joins.Store(node, join) }

func (g guide) IsExcluded(ctx context.Context, endpoint string) bool {
	var status struct {
		Outdated string `json:"outdated"`
	}
	return g.get(ctx, endpoint, "/__pyraft/status", &status) == nil && status.Outdated != ""
}

func (g guide) Backup(from harness.Node) runbook.Command {
	args := []string{"backup", "--nodes", from.Address, "--out", "-"}
	if g.Token != "" {
		args = append(args, "--token", g.Token)
	}
	return runbook.Command{Args: args}
}

func (guide) Restore(at harness.Node, backup []byte) runbook.Command {
	const file = "/tmp/backup"
	args := []string{"restore", "--in", file, "--data", dataDir, "--advertise", at.Address}
	return runbook.Command{Args: args, Files: map[string][]byte{file: backup}}
}

func (guide) Recover(at harness.Node) runbook.Command {
	return runbook.Command{Args: []string{"recover", "--data", dataDir, "--advertise", at.Address}}
}

func (guide) VerifyLog() runbook.Command {
	return runbook.Command{Args: []string{"wal", "verify", dataDir}}
}

var lastEntry = regexp.MustCompile(`(?m)^entries +(none; the next is|\d+ to) (\d+), .* (\d+)$`)

func (guide) LastEntry(stdout []byte) (term, index uint64, err error) {
	match := lastEntry.FindStringSubmatch(string(stdout))
	if match == nil {
		return 0, 0, fmt.Errorf("raftd wal verify has not printed the last entry: %q", stdout)
	}
	index, _ = strconv.ParseUint(match[2], 10, 64) // the pattern has only digits
	term, _ = strconv.ParseUint(match[3], 10, 64)
	if strings.HasPrefix(match[1], "none") {
		index--
	}
	return term, index, nil
}

func (g guide) ReplaceCluster() { g.clusters.replace() }

func (g guide) Rotate() (isLast bool) {
	return deployment.Rotation(g.rotation.Add(1)).IsComplete()
}

const expiryMetric = "raft_certificate_expiry_timestamp_seconds"

var certificateExpiry = regexp.MustCompile(`(?m)^` + expiryMetric + ` (\S+)`)

func (g guide) CheckRotated(ctx context.Context, endpoint string) error {
	rotation := deployment.Rotation(g.rotation.Load())
	if g.deployment.TLS {
		metrics, err := g.metric(ctx, endpoint, expiryMetric)
		if err != nil {
			return err
		}
		want := strconv.FormatFloat(float64(rotation.Expiry().Unix()), 'g', -1, 64)
		if got := certificateExpiry.FindSubmatch(metrics); got == nil || string(got[1]) != want {
			return fmt.Errorf("its certificate does not expire at %s, as the new one does: %q", want, got)
		}
	}

	sender := attempt.Through(g.DialContext)
	for _, token := range g.deployment.RotatedTokens(rotation) {
		header := http.Header{"Authorization": {"Bearer " + token.Text}, "Connection": {"close"}}
		reply, _, err := sender.Fetch(ctx, http.MethodGet, "http://"+endpoint+"/v1/kv/no-such-key", header, nil)
		if err != nil {
			return err
		}
		if isRejected := reply.StatusCode == http.StatusUnauthorized; isRejected != token.IsRevoked {
			return fmt.Errorf("it answers %s to the token %s (revoked: %t)", reply.Status, token.Text, token.IsRevoked)
		}
	}
	return nil
}
