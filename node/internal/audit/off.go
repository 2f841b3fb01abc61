//go:build !lab

package audit

// Enabled is true in raftd-lab.
const Enabled = false
