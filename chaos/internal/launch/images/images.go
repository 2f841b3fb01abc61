// Package images gets the images of a compose project from Docker, and unpacks them for virtual time. No container of them ever runs.
package images

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/types"

	"raftlab/harness/cluster"
	"raftlab/internal/compose/projectcopy"
	"raftlab/internal/text/complaint"
)

// Image is an unpacked image. Its other fields have the names that `docker image inspect` prints.
type Image struct {
	Root string // real directory; empty until the image is unpacked

	ID           string
	Created      time.Time
	Architecture string
	Config       Config
}

// Config is what the Dockerfile says about a container.
type Config struct {
	User, WorkingDir, StopSignal string
	Entrypoint, Cmd, Env, Shell  []string
	Volumes, ExposedPorts        map[string]struct{}
	Healthcheck                  *Healthcheck
}

// Healthcheck has a zero for each default.
type Healthcheck struct {
	Test                                          []string
	Interval, Timeout, StartPeriod, StartInterval time.Duration
	Retries                                       int
}

// Get returns the image of each of these services. It builds those that the project describes, and pulls those that Docker lacks. `env` has
// further variables for Docker, from which a build may take secrets.
func Get(ctx context.Context, project *types.Project, services, env []string) (map[string]Image, error) {
	d := docker{dir: project.WorkingDir, env: env}
	builder := projectcopy.Builder{Project: project, Native: true, Docker: func(ctx context.Context, input string, args ...string) error {
		_, err := d.run(ctx, input, args...)
		return err
	}}

	all := map[string]Image{}
	byName := map[string]Image{}
	for _, service := range services {
		s := project.Services[service]
		if err := builder.Build(ctx, s); err != nil {
			return nil, err
		}

		// Only the name leads to a new image. With the containerd image store, Buildx before 0.36 prints an id that the engine does
		// not know.
		name := cmp.Or(projectcopy.Image(project, s), s.Image)
		if _, known := byName[name]; !known {
			image, err := d.get(ctx, name)
			if err != nil {
				return nil, fmt.Errorf("get the image of %s: %w", service, err)
			}
			byName[name] = image
		}
		all[service] = byName[name]
	}
	return all, nil
}

// docker runs the command of Docker, which knows the user's builder and registries.
type docker struct {
	dir string
	env []string
}

func (d docker) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "docker", args...)
	// An attestation contains the time of the build, so each build would have another id: https://docs.docker.com/build/building/variables/
	cmd.Env = slices.Concat(cmd.Environ(), d.env, []string{"BUILDX_NO_DEFAULT_ATTESTATIONS=1"})
	cmd.Dir = d.dir
	cmd.WaitDelay = time.Second // a plugin of docker is a child process, which keeps the pipes open
	return cmd
}

func (d docker) run(ctx context.Context, input string, args ...string) (string, error) {
	var stdout, stderr bytes.Buffer
	cmd := d.command(ctx, args...)
	cmd.Stdin = strings.NewReader(input)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("docker %s: %s", args[0], cmp.Or(cluster.LastLines(complaint.Of(stderr.String())), err.Error()))
	}
	return stdout.String(), nil
}

func (d docker) get(ctx context.Context, name string) (image Image, err error) {
	inspect := []string{"image", "inspect", "--format={{json .}}", "--", name}
	text, err := d.run(ctx, "", inspect...)
	if err != nil {
		if _, err = d.run(ctx, "", "pull", "--quiet", "--", name); err == nil {
			text, err = d.run(ctx, "", inspect...)
		}
	}
	if err == nil {
		err = json.Unmarshal([]byte(text), &image)
	}
	if err != nil {
		return image, err
	}

	if image.Architecture != "amd64" {
		return image, fmt.Errorf("%s is for %s, but virtual time only runs amd64 binaries; use containers", name, image.Architecture)
	}
	image.Root, err = d.unpacked(ctx, image.ID)
	return image, err
}
