package launch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"raftlab/chaos/internal/fault"
	"raftlab/harness"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/backend/containers"
	"raftlab/internal/compose/folder"
	"raftlab/internal/compose/projectcopy"
	"raftlab/internal/host/ownsource"
)

// This file tests compose projects whose nodes are raftd, such as the docker-compose.yml of a clone.

// isRaftdCluster reports whether a folder has raftd nodes, and declares neither a client nor an application. The adapter of raftd then
// tests them, whatever else the project has.
func isRaftdCluster(f *folder.Folder, profiles string) bool {
	if !f.Application() || f.DeclaresApplication() {
		return false
	}
	project, err := readFolder(f, cmp.Or(profiles, f.Flags["profile"]))
	if err != nil { // the backend reports it
		return false
	}

	fromClone, _ := nodesFromClone(project)
	isNode := func(s types.ServiceConfig) bool { return runsRaftd(project, s) }
	return len(fromClone) > 0 || slices.ContainsFunc(slices.Collect(maps.Values(project.Services)), isNode)
}

// withoutRaftd wraps the backend of a project that is tested as an application only by default. It refuses the project after its start if
// it turns out to have raftd nodes, whose data would go unchecked. isRaftdCluster misses those if their image or its base had yet to be
// pulled. A dry run pulls nothing, so it cannot foresee this.
type withoutRaftd struct {
	harness.Backend
	files string // the value of --compose
}

func (b withoutRaftd) Start(ctx context.Context, system harness.System, nodes int, run *harness.RunDir) (harness.Cluster, error) {
	copied, err := b.Backend.Start(ctx, system, nodes, run)
	if err != nil {
		return nil, err
	}
	if err := b.checkProject(ctx, docker.ProjectName(run.ID())); err != nil {
		return nil, errors.Join(err, copied.Close(ctx))
	}
	return copied, nil
}

func (b withoutRaftd) checkProject(ctx context.Context, project string) error {
	withRaftd, err := docker.RaftdProjects(ctx)
	if err != nil || len(withRaftd[project]) == 0 {
		return err
	}
	return usage("the project has raftd nodes, whose data the test of an application doesn't check; test them as a cluster with "+
		"--system raftd --compose %s or, to test an application, add load, always or eventually to x-raftlab", b.files)
}

// sectionOfRaftd returns the x-raftlab in the compose files of a raftd cluster, or nil. Its fields that are flags have become flags.
func sectionOfRaftd(files string) *folder.Folder {
	system, err := systemOfFiles(files)
	if err != nil { // the backend reports it
		return nil
	}
	f, err := openVariant(system, "")
	if err != nil || !f.Application() {
		return nil
	}
	return f
}

// checkRaftdSection refuses what a folder asks for, but the adapter of raftd cannot do.
func checkRaftdSection(f *folder.Folder, flags Flags) error {
	const why = "%s can't be used, because the project's raftd nodes are tested as a cluster; %s"
	const toDeclare = "to test an application instead, add load, always or eventually to x-raftlab"
	plain := sectionOfRaftd(flags.Compose)

	switch {
	case flags.Virtual() || flags.Go != "":
		return usage(why, "virtual time", "to test raftd in virtual time, name no project; "+toDeclare)
	case len(f.Setup) > 0:
		return usage(why, "the field setup", toDeclare)
	case len(f.Commands) > 0:
		return usage(why, "the field commands", "the lab has its own commands for raftd")
	case plain == nil || f.Prepare != plain.Prepare || !slices.Equal(f.Env(), plain.Env()):
		if f.Prepare != "" || len(f.Env()) > 0 {
			return usage(why, "a variant with prepare or environment", "move these fields out of the variant")
		}
	}
	return nil
}

// runsRaftd reports whether the container of a service will be a raftd node, as far as its image is known before the run.
func runsRaftd(project *types.Project, s types.ServiceConfig) bool {
	image := imageOf(project, s, nil)
	if s.Entrypoint != nil { // this also clears the command of the image
		image.EntryPoint = s.Entrypoint
		image.Cmd = nil
	}
	if s.Command != nil {
		image.Cmd = s.Command
	}
	return containers.IsRaftd(slices.Concat(image.Env, s.Environment.ToMapping().Values()), slices.Concat(image.EntryPoint, image.Cmd))
}

// imageOf returns the environment and the command of a service's image, without building or pulling it. They come from its Dockerfile
// and from the images that the daemon has; what neither shows is empty. `derived` has the services whose builds need this image.
func imageOf(project *types.Project, s types.ServiceConfig, derived []string) (image docker.Image) {
	if s.Build == nil {
		for _, builder := range project.Services {
			if projectcopy.Builds(project, builder, s.Image) && !slices.Contains(derived, builder.Name) {
				return imageOf(project, builder, derived)
			}
		}
		image, _ = docker.FindImage(context.Background(), s.Image)
		return image
	}

	derived = append(derived, s.Name)
	built, err := readDockerfile(s.Build)
	if err != nil { // for example, the context is a URL
		return imageOf(project, types.ServiceConfig{Image: s.Image}, derived)
	}

	image = imageOf(project, types.ServiceConfig{Image: built.Base}, derived)
	if image.ID == "" && built.Base != "scratch" { // the daemon lacks the base, but an earlier build shows what it contains
		image = imageOf(project, types.ServiceConfig{Image: s.Image}, derived)
	}
	image.Env = append(image.Env, types.Mapping(built.Env).Values()...)
	if built.Entrypoint != nil {
		image.EntryPoint = built.Entrypoint
	}
	if built.Entrypoint != nil || built.Cmd != nil { // an ENTRYPOINT clears an inherited CMD
		image.Cmd = built.Cmd
	}
	return image
}

// nodesFromClone returns the raftd nodes whose image the project builds with the Dockerfile of a clone, and that clone.
func nodesFromClone(project *types.Project) (nodes []string, dir string) {
	for _, name := range project.ServiceNames() {
		builder := project.Services[name]
		if builder.Build == nil || builder.Build.Dockerfile != "Dockerfile" {
			continue
		}
		clone, found := ownsource.CloneAround(builder.Build.Context)
		if !found || clone.Dir != builder.Build.Context {
			continue
		}

		for name, s := range project.Services {
			hasImage := projectcopy.Image(project, s) == projectcopy.Image(project, builder)
			if hasImage && s.Entrypoint == nil && len(s.Command) > 0 && containers.AreFlags(s.Command) {
				nodes = append(nodes, name)
			}
		}
		slices.Sort(nodes)
		return nodes, clone.Dir
	}
	return nil, ""
}

// labSettings enable the hooks for the lab, and make nodes take and install snapshots even in a short run, as on the other backends.
const labSettings = "--lab --snapshot-entries=50 --tail-entries=10"

// useWorkingTree returns the images for a private copy that would build raftd from a clone. The local Go compiles them, so the copy needs no
// base image, and never runs an outdated one. Without --nodes, these services become the nodes.
func (pr *userProject) useWorkingTree(ctx context.Context, s *setup) (images map[string]string, _ error) {
	project, unreadable := readProject(pr.options())
	if unreadable != nil { // only the installed Compose can read it
		return nil, nil
	}

	nodes, clone := nodesFromClone(project)
	if len(nodes) == 0 {
		s.build = "the images that the compose file names"
		return nil, nil
	}
	image, err := s.raftdImage(ctx, clone)
	if err != nil {
		return nil, err
	}

	images = map[string]string{}
	for _, name := range nodes {
		images[name] = image
	}
	if pr.Services == "" {
		pr.Services = strings.Join(nodes, ",")
	}
	s.tested["image"] = image
	return images, nil
}

// runningRaftd returns the image of each raftd node in the running project, and the names of all projects that have such nodes.
func runningRaftd(project string) (images, projects []string, err error) {
	all, err := docker.RaftdProjects(context.Background())
	return all[project], slices.Sorted(maps.Keys(all)), err
}

// fitRunning protects the nodes of a running raftd project. In the draft, it replaces each fault that would remove one of them with the
// fault `add`, and notes this in d.unsupported. A fault whose target the user has named stays, and is refused later.
func (pr userProject) fitRunning(d *draft) error {
	if len(pr.running) == 0 {
		return nil
	}

	for i, e := range d.Events {
		takesMember := slices.Contains([]fault.Kind{fault.Remove, fault.Replace, fault.Wipe}, e.Fault.Kind)
		isNamedByUser := e.Fault.Target.Names() != nil && d.isUsers
		if takesMember && !isNamedByUser {
			d.unsupported = append(d.unsupported, fmt.Sprintf("%s among your nodes; the lab adds and removes a member of its own instead", e.Fault))
			d.Events[i].Fault = fault.Fault{Kind: fault.Add, Target: fault.All}
		}
	}

	for _, f := range d.Planned() {
		if f.Kind == fault.Add && int(f.Value("count")) >= len(pr.running) {
			return usage("%s: %s: the lab adds fewer members than the project has nodes (%d), so that your nodes keep a quorum on their own; "+
				"run without --project to test a private copy", d.origin, f, len(pr.running))
		}
	}
	return nil
}
