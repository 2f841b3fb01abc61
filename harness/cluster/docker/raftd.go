package docker

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"

	"raftlab/internal/backend/containers"
)

// This file recognizes the raftd nodes in compose projects, whatever the name of their image is.

// commandOf divides the command of a container into the words of a simulated disk, those of a gate, and the program's own.
func commandOf(found container.InspectResponse) (disk, gate, program []string) {
	program = append([]string{found.Path}, found.Args...)
	if found.Config.Labels[labelDisk] != "" {
		end := slices.Index(program, "--") + 1
		disk = program[:end]
		program = program[end:]
	}
	gate, program = containers.CutGate(program)
	return disk, gate, program
}

// raftdIn returns the command of the raftd in a container, or nil if the container is no raftd node. The lab's words in `wrapper` precede it.
func raftdIn(found container.InspectResponse) (wrapper []string, raftd containers.RaftdCommand) {
	disk, gate, program := commandOf(found)
	if !containers.IsRaftd(found.Config.Env, program) {
		return nil, nil
	}
	return slices.Concat(disk, gate), program
}

// raftdNodes returns the raftd nodes among the containers of compose projects, including those that the lab has added.
func (e *engine) raftdNodes(ctx context.Context, all []container.Summary) (nodes []container.InspectResponse, _ error) {
	for _, listed := range all {
		if !isReplica(listed.Labels) || !strings.Contains(listed.Command, "raftd") {
			continue
		}

		inspected, err := e.inspect(ctx, listed.ID)
		if errdefs.IsNotFound(err) { // it was removed meanwhile
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("docker: inspect a container: %w", late(err))
		}

		_, raftd := raftdIn(inspected)
		if raftd != nil {
			nodes = append(nodes, inspected)
		}
	}
	return nodes, nil
}

// RaftdProjects returns the compose projects that have raftd nodes, each with the image of each of its own nodes.
func RaftdProjects(ctx context.Context) (map[string][]string, error) {
	return withEngine(ctx, func(e *engine) (map[string][]string, error) {
		all, err := e.containersWith(ctx, composeProject)
		if err != nil {
			return nil, err
		}
		nodes, err := e.raftdNodes(ctx, slices.DeleteFunc(all, isAdded))

		images := map[string][]string{}
		for _, found := range nodes {
			project := found.Config.Labels[composeProject]
			images[project] = append(images[project], found.Config.Image)
		}
		return images, err
	})
}
