package raftkv

import (
	"slices"
	"strconv"
	"strings"

	"raftlab/harness"
	"raftlab/internal/harness/deployment"
	"raftlab/internal/harness/runbook"
	"raftlab/internal/sets"
)

// This file says how a node starts.

// Spec by default starts the first node without --join, so that it creates a cluster. The other nodes join that node. A node that is
// added to a running cluster joins through the nodes in self.Join.
func (s *System) Spec(self harness.Node, all []harness.Node) harness.Spec {
	// The snapshot settings are so low that nodes take and install snapshots even in a short run.
	args := []string{"--listen", self.Listen, "--advertise", self.Address, "--data", self.Data, "--log", "json", "--lab"}
	if s.deployment.SnapshotEntries == 0 {
		args = append(args, "--snapshot-entries", "50", "--tail-entries", "10")
	}
	args = append(args, s.joinArgs(self, all)...)
	hasServed := s.seen.Load() > 0
	if s.deployment.HoldsLevel && !hasServed {
		args = append(args, "--hold-format-level", previousLevel)
	}
	if self.PeerProxy != "" {
		args = append(args, "--peer-proxy", self.PeerProxy)
	}

	spec := s.System.Spec(self, all) // also notes the address, so that clients can follow redirects
	s.located.Store(self.Address != "")
	s.addresses.Store(self.Name, self.Address)
	spec.Args = append(args, s.flags...)

	switch {
	case s.deployment.Tokens != deployment.Open: // its flags name the files
	case s.Token != "":
		spec.Env = []string{"RAFTD_TOKEN=" + s.Token}
	default:
		spec.Env = []string{"RAFTD_OPEN=true"}
	}
	return spec
}

// previousLevel is the format level of the previous release.
const previousLevel = "9"

// joinArgs returns the flags with which a node finds or bootstraps its cluster. With Compose, they stay the same at each restart.
func (s *System) joinArgs(self harness.Node, all []harness.Node) []string {
	everyone := strings.Join(sets.Map(all, func(n harness.Node) string { return n.Address }), ",")
	join, _ := s.joins.Load(self.Name)

	switch {
	case join == runbook.JoinNobody:
		return nil
	case join == runbook.JoinItself:
		return []string{"--join", self.Address}
	case s.deployment.Start == deployment.Compose:
		return []string{"--join", everyone, "--bootstrap"}
	case s.deployment.Start == deployment.Expect:
		return []string{"--join", everyone, "--bootstrap-expect", strconv.Itoa(len(all))}
	case len(self.Join) > 0:
		return []string{"--join", strings.Join(self.Join, ",")}
	case self.Name != all[0].Name:
		return []string{"--join", all[0].Address}
	}
	return nil
}

// Files returns the tokens and certificates of the deployment.
func (s *System) Files(node string) map[string][]byte {
	return s.deployment.Files(node, deployment.Rotation(s.rotation.Load()))
}

// nodeFlags are arguments of raftd.
type nodeFlags []string

// value returns the last value of a flag, or an empty string.
func (f nodeFlags) value(name string) string {
	for i, arg := range slices.Backward(f) {
		flag, value, hasValue := strings.Cut(arg, "=")
		switch {
		case flag != "--"+name && flag != "-"+name:
		case hasValue:
			return value
		case i+1 < len(f):
			return f[i+1]
		}
	}
	return ""
}
