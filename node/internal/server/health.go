package server

import (
	"cmp"
	"fmt"
	"net/http"
	"runtime"
	"runtime/debug"
	"strings"

	"raftlab/node"
	"raftlab/node/internal/format"
	"raftlab/raft"
)

// healthHandler serves probes and monitoring.
type healthHandler struct{ *shared }

// serveAlive replies 200 while the process runs. A node without a leader must also pass the liveness probe: if Kubernetes
// restarted such nodes, the election would take longer (etcd #13340, #16007).
func (h *healthHandler) serveAlive(x *exchange) *failure {
	// Clients compare the clusters of their addresses here. A node of a cluster that a restore has replaced serves no request, so it must
	// not make them refuse the new cluster.
	if h.node.Status().Outdated != "" {
		delete(x.Header(), headerCluster)
	}

	h.text(x, http.StatusOK, "ok\n")
	return nil
}

// applyLagMax is the number of committed but unapplied entries above which a node is not ready.
const applyLagMax = 1000

// A check is one condition for readiness.
type check struct {
	name    string
	ok      bool
	detail  string
	limited bool // the node is ready, but refuses some requests; detail says which problem it has
}

func (s *shared) checks(status node.Status) []check {
	disk := diskProblem(status)
	leader := "none known"
	if status.Leader != 0 {
		leader = status.LeaderAddress
	}
	commit := max(status.Commit, status.LeaderCommit)
	lag := commit - min(commit, status.Applied)
	applied := fmt.Sprintf("%d of %d committed", status.Applied, commit)
	if !status.CaughtUp {
		applied += ", possibly more: this node has not caught up since it started"
	}
	_, isMember := status.Configuration.Find(status.ID)
	member := "voter"
	switch {
	case status.Removed:
		isMember, member = false, "removed"
	case !isMember:
		member = "not in the configuration"
	case status.Learner:
		member = "learner"
	}
	state, same := sameState(status)
	data := "not reported as outdated by any node"
	if status.Outdated != "" {
		data = status.Outdated + "; " + node.ExclusionAdvice(status.Outdated)
	}
	requests := s.serving.problem()
	credentials := cmp.Or(s.tokens.problem(), s.tls.problem())
	return []check{
		{name: "leader", ok: status.Leader != 0, detail: leader},
		{name: "applied", ok: status.CaughtUp && lag <= applyLagMax, detail: applied},
		{name: "member", ok: isMember && !status.Learner, detail: member},
		{name: "state", ok: same, detail: state},
		{name: "disk", ok: status.DiskErr == nil, detail: cmp.Or(disk, "writable"), limited: disk != ""},
		{name: "data", ok: status.Outdated == "", detail: data},
		{name: "requests", ok: requests == "", detail: cmp.Or(requests, "the leader is reachable and committing")},
		{name: "credentials", ok: credentials == "", detail: cmp.Or(credentials, "no token or CA was dropped, and no certificate has expired")},
		{name: "running", ok: !s.stopping.Load(), detail: "fails only during shutdown"},
	}
}

// diskProblem explains why the node cannot write, or refuses commands that add data. It returns an empty string if the disk works.
func diskProblem(status node.Status) string {
	switch {
	case status.NoInodes && (status.DiskErr != nil || status.DiskFull):
		return "the disk has no free inodes: remove other files from this file system; deleting keys won't help"
	case status.DiskErr != nil:
		return status.DiskErr.Error()
	case status.DiskFull:
		return "the disk is full: delete keys, or enlarge the disk"
	case status.NoInodes:
		return "the disk has no free inodes, so this node cannot compact its log: remove other files from this file system"
	}
	return ""
}

func (s *shared) isReady(status node.Status) bool {
	for _, c := range s.checks(status) {
		if !c.ok {
			return false
		}
	}
	return true
}

// serveReady reports whether this node is ready to serve clients. The reply lists each readiness check, in the format of etcd,
// and explains each check that is not ok. The parameter verbose adds details to all checks.
func (h *healthHandler) serveReady(x *exchange) *failure {
	p, f := parseParameters(x.r, "verbose")
	if f != nil {
		return f
	}
	var lines strings.Builder
	status, verdict := http.StatusOK, "ready"
	for _, c := range h.checks(h.node.Status()) {
		mark, result := "+", "ok"
		switch {
		case !c.ok:
			mark, result = "-", "failed"
			status, verdict = http.StatusServiceUnavailable, "not ready"
		case c.limited:
			result = "limited"
		}
		fmt.Fprintf(&lines, "[%s]%s %s", mark, c.name, result)
		if result != "ok" || p.verbose {
			fmt.Fprintf(&lines, ": %s", c.detail)
		}
		lines.WriteByte('\n')
	}
	if status != http.StatusOK {
		x.Header().Set("Retry-After", "1")
	}
	h.text(x, status, lines.String()+verdict+"\n")
	return nil
}

// readyLeader replies 200 only on a leader that is ready, so that a load balancer can send writes to the leader.
func (h *healthHandler) readyLeader(x *exchange) *failure {
	status := h.node.Status()
	if status.Role != raft.Leader || h.stopping.Load() {
		x.Header().Set("Retry-After", "1")
		h.text(x, http.StatusServiceUnavailable, "[-]leader failed: this node is "+status.Role.String()+"\nnot ready\n")
		return nil
	}
	if !h.isReady(status) {
		x.Header().Set("Retry-After", "1")
		h.text(x, http.StatusServiceUnavailable, "[-]leader failed: this node is the leader, but cannot serve; see /readyz\nnot ready\n")
		return nil
	}

	h.text(x, http.StatusOK, "[+]leader ok\nready\n")
	return nil
}

func (h *healthHandler) robots(x *exchange) *failure {
	h.text(x, http.StatusOK, "User-agent: *\nDisallow: /\n")
	return nil
}

func (h *healthHandler) serveVersion(x *exchange) *failure {
	reply := struct {
		Version  string `json:"version"`
		Revision string `json:"revision,omitempty"`
		Modified bool   `json:"modified,omitempty"`
		Go       string `json:"go"`
		Platform string `json:"platform"`

		Understands format.Level `json:"latest_format_level"`
	}{Version: h.version, Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH, Understands: format.Latest}
	if build, ok := debug.ReadBuildInfo(); ok {
		for _, setting := range build.Settings {
			switch setting.Key {
			case "vcs.revision":
				reply.Revision = setting.Value
			case "vcs.modified":
				reply.Modified = setting.Value == "true"
			}
		}
	}
	h.json(x, http.StatusOK, reply)
	return nil
}
