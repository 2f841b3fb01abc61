// Package images gets the images of a compose project from Docker, and unpacks them for virtual time. No container of them ever runs.
package images

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/types"

	"raftlab/harness/cluster"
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
	d, names := docker{dir: project.WorkingDir, env: env}, map[string]string{}
	built := map[string]string{} // by the arguments of the build
	for _, name := range project.ServiceNames() {
		s := project.Services[name]
		if s.Build == nil || !slices.ContainsFunc(services, func(user string) bool { return uses(project, user, s) }) {
			continue
		}
		args := buildArguments(project, s)
		key := fmt.Sprintf("%q %q", args, s.Build.DockerfileInline)
		if built[key] == "" {
			id, err := d.run(ctx, s.Build.DockerfileInline, args...)
			if err != nil {
				return nil, fmt.Errorf("build the image of %s: %w", name, err)
			}
			built[key] = strings.TrimSpace(id)
		}
		for _, user := range services {
			if uses(project, user, s) {
				names[user] = built[key]
			}
		}
	}
	all, byName := map[string]Image{}, map[string]Image{}
	for _, service := range services {
		name := cmp.Or(names[service], project.Services[service].Image)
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

// uses reports whether a service runs the image that `builder` builds.
func uses(project *types.Project, service string, builder types.ServiceConfig) bool {
	s := project.Services[service]
	return service == builder.Name || s.Build == nil && Builds(project, builder, s.Image)
}

// Builds reports whether a service builds the image with this name.
func Builds(project *types.Project, s types.ServiceConfig, image string) bool {
	names := []string{Untagged(s.Image)}
	if s.Image == "" { // the default of compose, and that of docker-compose 1
		names = []string{project.Name + "-" + s.Name, project.Name + "_" + s.Name}
	}
	return s.Build != nil && slices.Contains(names, Untagged(image))
}

// Untagged returns the name of an image without the default tag.
func Untagged(image string) string { return strings.TrimSuffix(image, ":latest") }

// buildArguments follows https://docs.docker.com/reference/compose-file/build/. The image gets the name that the service gives it, because
// another Dockerfile may begin with it.
func buildArguments(project *types.Project, s types.ServiceConfig) []string {
	b, args := s.Build, []string{"build", "--quiet"}
	add := func(option string, values ...string) {
		for _, value := range values {
			if value != "" {
				args = append(args, option+"="+value)
			}
		}
	}
	switch {
	case b.DockerfileInline != "":
		add("--file", "-")
	case filepath.IsAbs(b.Context) && !filepath.IsAbs(b.Dockerfile):
		add("--file", filepath.Join(b.Context, b.Dockerfile))
	default: // the context is a URL
		add("--file", b.Dockerfile)
	}
	add("--tag", s.Image)
	add("--target", b.Target)
	add("--network", b.Network)
	add("--build-arg", slices.Sorted(slices.Values(b.Args.ToMapping().Values()))...)
	add("--add-host", slices.Sorted(slices.Values(b.ExtraHosts.AsList(":")))...)
	for _, name := range slices.Sorted(maps.Keys(b.AdditionalContexts)) {
		add("--build-context", name+"="+b.AdditionalContexts[name])
	}
	for _, key := range b.SSH {
		add("--ssh", strings.TrimSuffix(key.ID+"="+key.Path, "="))
	}
	for _, use := range b.Secrets {
		source := "src=" + project.Secrets[use.Source].File
		if variable := project.Secrets[use.Source].Environment; variable != "" {
			source = "env=" + variable
		}
		add("--secret", "id="+cmp.Or(use.Target, use.Source)+","+source)
	}
	return append(args, "--", b.Context)
}

// docker runs the command of Docker, which knows the user's builder and registries.
type docker struct {
	dir string
	env []string
}

func (d docker) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "docker", args...)
	// An attestation contains the time of the build, so each build would have another id: https://docs.docker.com/build/building/variables/
	cmd.Dir, cmd.Env = d.dir, slices.Concat(cmd.Environ(), d.env, []string{"BUILDX_NO_DEFAULT_ATTESTATIONS=1"})
	cmd.WaitDelay = time.Second // a plugin of docker is a child process, which keeps the pipes open
	return cmd
}

func (d docker) run(ctx context.Context, input string, args ...string) (string, error) {
	var stdout, stderr bytes.Buffer
	cmd := d.command(ctx, args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), &stdout, &stderr
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("docker %s: %s", args[0], cmp.Or(cluster.LastLines(stderr.String()), err.Error()))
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
		return image, fmt.Errorf("%s is for %s, but virtual time runs only programs for amd64; use containers", name, image.Architecture)
	}
	image.Root, err = d.unpacked(ctx, image.ID)
	return image, err
}
