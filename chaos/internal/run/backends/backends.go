// Package backends has the defaults of a chaos.Test that depend on the type of its backend.
package backends

import (
	"os"

	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/harness/cluster/docker"
	"raftlab/harness/cluster/process"
)

// Default returns containers for a system that has an image and no binary, and otherwise local processes.
func Default(system harness.System, s schedule.Schedule) harness.Backend {
	if system == nil || !hasOnlyImage(system) {
		return process.Backend{}
	}
	return docker.Backend{Disks: s.BreaksDisks(), DiskSize: s.DiskSize()}
}

func hasOnlyImage(system harness.System) bool {
	data, err := os.MkdirTemp("", "raftlab-spec-") // the Spec of a process may write its configuration there
	if err != nil {
		return false
	}
	defer os.RemoveAll(data)

	node := harness.Node{Name: "n1", Address: "n1:8000", Listen: "0.0.0.0:8000", Data: data}
	spec := system.Spec(node, []harness.Node{node})
	return spec.Image != "" && spec.Binary == ""
}

// Nodes returns the number of nodes in the options of a backend, or zero.
func Nodes(backend harness.Backend) int {
	switch b := backend.(type) {
	case docker.Backend:
		return b.Nodes
	case *docker.Backend:
		return b.Nodes
	case process.Backend:
		return b.Nodes
	case *process.Backend:
		return b.Nodes
	}
	return 0
}
