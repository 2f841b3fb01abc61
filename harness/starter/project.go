// Package starter serves the lab. Users begin at package chaos/chaostest.
//
// It makes the first test of a user's own system: from a compose file it finds out which services are nodes, and which
// client program can use them. `raftlab init` writes both into the folder of the user.
package starter

import (
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/template"
	"github.com/compose-spec/compose-go/v2/types"

	"raftlab/harness/cluster/compose"
	"raftlab/internal/compose/composefile"
)

// Service is a service of a compose project.
type Service struct {
	Name        string
	Image       string // empty if the service has only a Dockerfile
	Build       string // the context of its Dockerfile; empty if it has none
	Command     string
	Entrypoint  string
	Ports       []int // inside the container, published or exposed
	Environment map[string]string
	Hidden      []string // variables whose values are in other files, so that they are not in Environment
	DependsOn   []string // names of services
	Mounts      []string // files and directories of this machine
	Aliases     []string // other host names: the fields hostname and container_name

	awaited bool // another service waits until it has ended, so it is a job
	// written has the command and the variables in the words of the first compose file, if Read has resolved them. Only these may be
	// copied into this file, because the resolved ones can contain a password from .env.
	written *Service
}

// Project is what `docker compose up` would start.
type Project struct {
	Services []Service // sorted by name
	Inactive string    // names the services that only another profile would start; empty if there are none
}

// Read returns the project of a compose file or of a folder, with its override file, variables, `extends` and `include`. `env` has
// further variables, as NAME=value. The path can also list several files, separated by commas.
func Read(ctx context.Context, path string, profiles, env []string) (Project, error) {
	files := []string{path}
	_, err := os.Stat(path)
	if err != nil { // a single path may contain a comma
		files = strings.Split(path, ",")
	}

	source, err := composefile.Locate(files, profiles, env)
	if err != nil {
		return Project{}, err
	}
	project, err := source.LoadOr(ctx, func() (string, error) {
		return compose.Config(ctx, compose.Options{Files: files, Profiles: profiles, Env: env})
	})
	if err != nil {
		return Project{}, err
	}
	p := Project{Inactive: composefile.Inactive(project)}
	if len(project.Services) == 0 && p.Inactive != "" {
		return p, errors.New(p.Inactive)
	}
	text, _ := os.ReadFile(source.Files[0]) // Load has read it
	written, _ := Services(text)            // without the written values, init leaves all passwords to the user
	for _, name := range project.ServiceNames() {
		s := serviceOf(project.Services[name])
		s.written, s.awaited = &Service{}, isAwaited(name, slices.Collect(maps.Values(project.Services)))
		if i := slices.IndexFunc(written, func(w Service) bool { return w.Name == name }); i >= 0 {
			s.written = &written[i]
		}
		s.dropOverridden(project.Environment)
		p.Services = append(p.Services, s)
	}
	return p, nil
}

// dropOverridden keeps in s.written only what the service really gets. Another file may set or override a variable, or the command.
func (s Service) dropOverridden(variables types.Mapping) {
	resolve := func(text string) string {
		text, _ = template.SubstituteWithOptions(text, variables.Resolve, template.WithoutLogging) // after an error, it is empty
		return text
	}
	w := s.written
	maps.DeleteFunc(w.Environment, func(name, value string) bool { return resolve(value) != s.Environment[name] })
	for _, name := range slices.Sorted(maps.Keys(s.Environment)) {
		if _, known := w.Environment[name]; !known {
			w.Hidden = append(w.Hidden, name)
		}
	}
	if !strings.Contains(s.allSettings(), resolve(w.password())) {
		w.Command = ""
	}
}

// asWritten returns the service with the values that init may copy.
func (s Service) asWritten() Service {
	if s.written != nil {
		return *s.written
	}
	return s
}

// Services returns the services in the text of one compose file, in the order of the file. It replaces no variables, and opens no other
// file; Read does both.
func Services(text []byte) (all []Service, err error) {
	written, err := composefile.AsWritten(text)
	for _, config := range written {
		s := serviceOf(config)
		s.awaited = isAwaited(s.Name, written)
		all = append(all, s)
	}
	return all, err
}

func isAwaited(name string, services []types.ServiceConfig) bool {
	return slices.ContainsFunc(services, func(s types.ServiceConfig) bool {
		return s.DependsOn[name].Condition == types.ServiceConditionCompletedSuccessfully
	})
}

func serviceOf(c types.ServiceConfig) Service {
	s := Service{
		Name: c.Name, Image: c.Image, Command: strings.Join(c.Command, " "), Entrypoint: strings.Join(c.Entrypoint, " "),
		Environment: c.Environment.ToMapping(), DependsOn: slices.Sorted(maps.Keys(c.DependsOn)),
		Aliases: strings.Fields(c.Hostname + " " + c.ContainerName),
	}
	if c.Build != nil {
		s.Build = c.Build.Context
	}
	for _, volume := range c.Volumes {
		if filepath.IsAbs(volume.Source) { // in the resolved project, all paths are absolute
			s.Mounts = append(s.Mounts, volume.Source)
		}
	}
	add := func(port int) {
		if port != 0 && !slices.Contains(s.Ports, port) {
			s.Ports = append(s.Ports, port)
		}
	}
	for _, exposed := range c.Expose {
		number, _, _ := strings.Cut(exposed, "/")
		port, _ := strconv.Atoi(number) // a range or a variable gives 0
		add(port)
	}
	for _, published := range c.Ports {
		add(int(published.Target))
	}
	return s
}
