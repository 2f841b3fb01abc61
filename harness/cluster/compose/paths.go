package compose

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/compose-spec/compose-go/v2/types"
	"go.yaml.in/yaml/v3"

	"raftlab/internal/compose/projectcopy"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// This file is for a lab in a container, which knows the files of a project by other paths than the engine.

// useLabPaths lets each bind mount name its source as the lab sees it.
func useLabPaths(project *types.Project, paths projectcopy.Paths) {
	for _, s := range project.Services {
		for i, m := range s.Volumes {
			if m.Type == types.VolumeTypeBind && !ofMachine(m.Source) {
				s.Volumes[i].Source = paths.InLab(m.Source)
			}
		}
	}
}

// useEnginePaths adds a compose file to c.command that names the files of the project as the engine sees them. Otherwise, the engine would
// mount empty directories in their place.
func (c *Cluster) useEnginePaths(ctx context.Context) error {
	if c.paths == nil {
		return nil
	}
	project, err := c.loadCopy(ctx)
	if err != nil {
		return err
	}

	text, err := overridePaths(project, c.paths)
	if err != nil {
		return fmt.Errorf("compose: %w: %w", control.ErrOption, err)
	}
	return c.addOverride("paths.yaml", text)
}

// addOverride adds a compose file to c.command, or replaces the one with this name.
func (c *Cluster) addOverride(name string, text []byte) error {
	file := filepath.Join(c.private.Path(), name)
	c.command.source.Files = sets.Union(c.command.source.Files, []string{file})
	return os.WriteFile(file, text, 0o600)
}

// overridePaths relies on compose, which merges the volumes of a service by their targets:
// https://docs.docker.com/reference/compose-file/merge/#unique-resources
func overridePaths(project *types.Project, paths projectcopy.Paths) ([]byte, error) {
	var unseen error
	onEngine := func(name string) string {
		found, err := paths.OnEngine(name)
		if err != nil && projectcopy.Within(name, "/etc", "/usr") { // each machine has files such as /etc/localtime
			return name
		}
		unseen = errors.Join(unseen, err)
		return found
	}

	file := object{}
	for name, s := range project.Services {
		service := inner(inner(file, "services"), name) // docker-compose 1 takes a file without services for the oldest format
		var mounts []any
		for _, m := range s.Volumes {
			if m.Type == types.VolumeTypeBind && !ofMachine(m.Source) {
				mounts = append(mounts, bind(m, onEngine(m.Source)))
			}
		}
		if len(mounts) > 0 {
			service["volumes"] = mounts
		}

		for _, use := range s.Secrets {
			if source := project.Secrets[use.Source].File; source != "" {
				inner(file, "secrets")[use.Source] = object{"file": literal(onEngine(source))}
			}
		}
		for _, use := range s.Configs {
			if source := project.Configs[use.Source].File; source != "" {
				inner(file, "configs")[use.Source] = object{"file": literal(onEngine(source))}
			}
		}
	}
	if unseen != nil {
		return nil, unseen
	}
	return yaml.Marshal(file)
}
