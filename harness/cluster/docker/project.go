package docker

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"raftlab/internal/harness/control"
)

// checkNetwork returns an error if the container has no network of its own. The lab could then not cut its links: a packet filter rule
// would affect the whole host.
func checkNetwork(found container.InspectResponse) error {
	if found.HostConfig.NetworkMode.IsHost() {
		return fmt.Errorf("%w: it uses the host network, so the lab can't partition it; "+
			"remove `network_mode: host` from the compose file, or override it in another file (--compose a.yml,b.yml)",
			control.ErrOption)
	}
	return nil
}

// containersOf lists the containers of a compose project, also those that do not run.
func (e *engine) containersOf(ctx context.Context, project string) ([]container.Summary, error) {
	return e.containersWith(ctx, composeProject+"="+project)
}

// containersWith lists the containers with a label.
func (e *engine) containersWith(ctx context.Context, label string) ([]container.Summary, error) {
	list, err := e.api.ContainerList(ctx, client.ContainerListOptions{All: true, Filters: client.Filters{}.Add("label", label)})
	if err != nil {
		return nil, fmt.Errorf("docker: list containers: %w", late(err))
	}
	return list.Items, nil
}

// ProjectServices returns the names of the services of a compose project that have containers.
func ProjectServices(ctx context.Context, project string) ([]string, error) {
	return withEngine(ctx, func(e *engine) (names []string, err error) {
		containers, err := e.containersOf(ctx, project)
		if err != nil {
			return nil, err
		}
		if len(containers) == 0 {
			return nil, missing(project)
		}
		for _, found := range containers {
			if isReplica(found.Labels) {
				names = append(names, found.Labels[composeService])
			}
		}
		slices.Sort(names)
		return slices.Compact(names), nil
	})
}

func missing(project string) error {
	return fmt.Errorf("docker: %w: the compose project %q %w; start it with docker compose up", control.ErrOption, project, ErrNoContainers)
}

// Projects returns the names of the compose projects that have containers.
func Projects(ctx context.Context) ([]string, error) {
	return withEngine(ctx, func(e *engine) ([]string, error) {
		containers, err := e.containersWith(ctx, composeProject)
		if err != nil {
			return nil, err
		}
		var names []string
		for _, found := range containers {
			names = append(names, found.Labels[composeProject])
		}
		slices.Sort(names)
		return slices.Compact(names), nil
	})
}

// ProjectName returns the name of the compose project that a run starts. Sweep removes every object of the project with
// this name.
func ProjectName(runID string) string {
	return "raftlab-" + strings.Map(func(r rune) rune {
		letter := r >= 'a' && r <= 'z'
		digit := r >= '0' && r <= '9'
		if letter || digit || r == '-' || r == '_' {
			return r
		}
		return '-'
	}, strings.ToLower(runID))
}

// RunningProject returns the compose project of these containers, or an empty string if none of them runs.
func RunningProject(ctx context.Context, ids []string) (string, error) {
	return withEngine(ctx, func(e *engine) (string, error) {
		for _, id := range ids {
			inspected, err := e.inspect(ctx, id)
			if err != nil {
				return "", fmt.Errorf("docker: inspect %s: %w", id, err)
			}
			if inspected.State.Running && isReplica(inspected.Config.Labels) {
				return inspected.Config.Labels[composeProject], nil
			}
		}
		return "", nil
	})
}
