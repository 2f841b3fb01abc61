package launch

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"raftlab/chaos/internal/hunt/known"
)

// This file has what the further tries of a finding must know about its project.

// KnownFindings returns those of the file in the field `known`.
func (p *Plan) KnownFindings() ([]known.Finding, error) {
	if p.section == nil || p.knownFile() == "" {
		return nil, nil
	}

	findings, err := known.Read(p.knownFile())
	if err != nil {
		return nil, usage("known in x-raftlab: %w", err)
	}
	return findings, nil
}

// checkDockerfiles returns an error if no container can be built for a service, as in a Go store that only virtual time compiles.
func (p *Plan) checkDockerfiles() error {
	project, err := readProject(p.composeOptions())
	if err != nil {
		return err
	}

	for _, name := range project.ServiceNames() {
		build := project.Services[name].Build
		if build == nil || build.DockerfileInline != "" || !filepath.IsAbs(build.Context) { // or a URL
			continue
		}

		file := cmp.Or(build.Dockerfile, "Dockerfile")
		if !filepath.IsAbs(file) {
			file = filepath.Join(build.Context, file)
		}
		_, err := os.Stat(file)
		if errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("the service %s has no %s", name, filepath.Base(file))
		}
	}
	return nil
}
