package launch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/launch/machines"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/harness/cluster/compose"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/backend/containers"
	"raftlab/internal/compose/composefile"
	"raftlab/internal/compose/folder"
	"raftlab/internal/compose/projectcopy"
	"raftlab/internal/harness/control"
	"raftlab/internal/text/suggest"
)

// userProject is the user's compose project, and what the lab has learnt about it so far. For a system without a project, only its
// name is set.
type userProject struct {
	ProjectSettings
	name      string         // the value of --system
	out       string         // the value of --out, which a copy of the project leaves out
	folder    *folder.Folder // nil unless --system names one
	section   *folder.Folder // the folder, or the x-raftlab of a project with raftd nodes; may be nil
	isVirtual bool

	// These change while the plan is resolved and built.
	unprepared bool              // the section has a command `prepare`, which has not run yet
	running    []string          // the image of each node, if --project runs raftd
	services   []string          // nil until compose has listed them, which can take a second
	copied     *projectcopy.Plan // nil unless the lab makes a private copy, and could read the project
	events     []schedule.Event  // of the schedule that was last fitted to the project
}

func (pr userProject) isApplication() bool { return pr.folder != nil && pr.folder.Application() }

// options returns the options that select the compose project and its nodes.
func (pr userProject) options() compose.Options {
	c := optionsWithFiles(pr.Compose)
	c.Project, c.Port = pr.Project, pr.Port
	c.Raftd = pr.name == raftd.name && (pr.Project == "" || len(pr.running) > 0)
	c.CopyMax = int64(pr.CopyMax)
	if pr.Ports != "" {
		c.Ports, _ = portsOf(pr.Ports) // the flag has checked the text
	}
	if pr.Profile != "" {
		c.Profiles = composefile.Names(pr.Profile)
	}
	if pr.Services != "" {
		c.Nodes = strings.Split(pr.Services, ",")
	}

	if pr.section != nil {
		c.Env = pr.section.Env()
	}
	if pr.folder != nil {
		c.Built = prepared()
		c.Build = !c.Built
	}
	if pr.isApplication() {
		c.Application = true
		c.Nodes = pr.onDisks()
	}
	return c
}

// onDisks returns the services of an application that the schedule needs on simulated disks. The others may have no volume.
func (pr userProject) onDisks() (services []string) {
	for _, e := range pr.events {
		for _, service := range pr.services {
			selects := func(name string) bool { return names(name, []string{service}) }
			if e.Fault.BreaksDisk() && slices.ContainsFunc(e.Fault.Target.Names(), selects) && !slices.Contains(services, service) {
				services = append(services, service)
			}
		}
	}
	return services
}

// nodeNames returns the nodes, such as db-1 and db-2 for a service with two replicas, or nil if the files do not show them.
func (pr userProject) nodeNames() (nodes []string) {
	project, err := readProject(pr.options())
	if err != nil && pr.isApplication() { // the installed compose may still have listed the services
		return pr.services
	}
	if err != nil {
		return nil
	}
	services, _ := selectNodes(project, pr.Services) // Resolve has reported a wrong name
	for _, name := range slices.DeleteFunc(services, pr.isOmitted) {
		nodes = append(nodes, machines.Containers(project.Services[name])...)
	}
	return nodes
}

// scalings says how each service can be scaled. It is empty if only the installed compose understands the files.
func (pr userProject) scalings() map[string]containers.Scaling {
	source, err := locateProject(folderOptions(pr.folder, pr.Profile))
	if err != nil {
		return nil
	}
	project, err := source.Load(context.Background())
	if err != nil {
		return nil
	}
	return source.Scalings(project)
}

// listServices sets pr.services to the services that will run, and reports whether compose could list them. For an application, it also
// sets pr.copied, and refuses a fault on a service that the copy leaves out.
func (pr *userProject) listServices(d *draft) (isListed bool, err error) {
	if pr.services == nil {
		options := pr.options()
		options.Nodes = nil
		pr.services, err = compose.Services(context.Background(), options)
	}
	noCompose := errors.Is(err, harness.ErrUnsupported) || errors.Is(err, docker.ErrUnavailable)
	if err != nil && !noCompose && !pr.unprepared { // the command `prepare` may write a file that the project needs; Build checks again
		return false, usage("%w", err)
	}
	isListed = err == nil

	if err := pr.planContainers(context.Background()); err != nil {
		return false, err
	}
	err = pr.checkOmitted(d, pr.nodeNames())
	pr.services = slices.DeleteFunc(pr.services, pr.isOmitted)
	return isListed, err
}

// checkNames returns an error if a flag or the schedule names a service that the project lacks.
func (pr userProject) checkNames(d *draft) error {
	options := pr.options()
	services := pr.services
	for _, name := range options.Nodes {
		if _, err := (docker.Adoption{Services: []string{name}}).Select(services); errors.Is(err, control.ErrOption) {
			if files, err := readProject(options); err == nil && pr.Project == "" { // they show whether the service needs a profile
				return usage("%w", notInProject("--nodes", name, files))
			}
			return usage("--nodes: service %q is not in the %s; %s", name, strings.TrimSpace("compose project "+pr.Project),
				suggest.Hint(name, services, ""))
		} else if err != nil {
			return usage("--nodes: %w", err)
		}
	}

	for name := range options.Ports {
		if !names(name, services) {
			return usage("--port: service %q is not in the compose project; %s", name, suggest.Hint(name, services, ""))
		}
	}

	for _, event := range d.Events {
		for _, name := range event.Fault.Target.Names() {
			if !names(name, services) {
				return usage("%s: %s: service %q is not in the compose project; %s",
					d.origin, event, name, suggest.Hint(name, services, ""))
			}
		}
	}
	return nil
}

// checkPlacedCommands returns an error if the load or an invariant cannot run in its service.
func (pr userProject) checkPlacedCommands(system *application.System, services []string) error {
	project, err := readFolder(pr.folder, pr.Profile)
	if err != nil { // only the installed compose understands the files
		return system.Fits(services)
	}

	inactive := project.DisabledServiceNames()
	if system.Fits(services) != nil && system.Fits(slices.Concat(services, inactive)) == nil {
		return usage("x-raftlab has a command for a service that does not start: %s", composefile.Inactive(project))
	}

	if !pr.unprepared { // the command `prepare` may write the scripts
		err = pr.folder.CheckScripts(project)
	}
	if err != nil {
		return usage("x-raftlab: %w", err)
	}
	return cmp.Or(system.Fits(services), checkProbePorts(system.Probes, project))
}

// checkProbePorts refuses a probe that no port would get, before the project is built and started.
func checkProbePorts(probes []application.Probe, project *types.Project) error {
	for _, probe := range probes {
		service, exists := project.Services[probe.Service]
		fits := func(p types.ServicePortConfig) bool { return probe.Port == 0 || int(p.Target) == probe.Port }
		if !exists || slices.ContainsFunc(service.Ports, fits) {
			continue
		}

		for _, port := range service.Ports {
			if port.Published == strconv.Itoa(probe.Port) {
				return usage("--probe names %d, which is a host port; use the container port: %s:%d=%s",
					probe.Port, probe.Service, port.Target, probe.Path)
			}
		}
		return usage("the probe %s matches no published port of %s; use the container port", probe.Path, probe.Service)
	}
	return nil
}

// checkDockerfiles returns an error if no container can be built for a service, as in a Go store that only virtual time compiles.
func (pr userProject) checkDockerfiles() error {
	project, err := readProject(pr.options())
	if err != nil {
		return err
	}

	for _, name := range project.ServiceNames() {
		build := project.Services[name].Build
		if build == nil || build.DockerfileInline != "" || !filepath.IsAbs(build.Context) { // or a URL
			continue
		}

		file := dockerfileOf(build)
		_, err := os.Stat(file)
		if errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("the service %s has no %s", name, filepath.Base(file))
		}
	}
	return nil
}
