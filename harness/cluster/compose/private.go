package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"raftlab/harness/cluster/docker"
	"raftlab/internal/backend/containers"
	"raftlab/internal/compose/composefile"
	"raftlab/internal/compose/projectcopy"
	"raftlab/internal/harness/control"
	"raftlab/internal/host/scratch"
)

// privateCopy makes a compose file from a project that shares nothing with it: no name, no port of the machine, and no file that a
// container can write. The text comes from `docker compose config`, so that the installed compose understands it; the meaning comes from
// the project.
type privateCopy struct {
	project *types.Project
	name    string // of the copy
	dir     string // for the new compose file, and for copies of single files
	run     string // the directory of the run, or empty
	local   bool   // the engine runs on this machine
	sizeMax int64  // of all copied folders
	paths   projectcopy.Paths
	isFile  func(path string) bool // asks the engine about a path that the user cannot see; nil in a mere plan

	isNode          func(service string) bool // nil for an application
	images          map[string]string         // see Options.Images
	usesNamedImages bool                      // see Options.Build

	// The method `decide` sets these.
	projectcopy.Plan
	access  projectcopy.HostAccess
	volumes map[string]string // by the directory that each replaces
	files   map[string]string // the names of copies in dir, by their originals
	copies  []containers.Copy

	copiedTo map[string]string     // where the engine finds the copies of files, by their originals; see copyFiles
	bases    []types.ServiceConfig // with whose images other builds begin; the method `rewrite` finds them
}

// newCopy returns an undecided copy of a project.
func newCopy(project *types.Project, o Options) *privateCopy {
	p := &privateCopy{project: project, sizeMax: o.CopyMax}
	if o.Application {
		return p
	}

	p.images = o.Images
	for name, image := range o.Images {
		service := project.Services[name]
		service.Image = image
		service.Build = nil
		project.Services[name] = service
	}

	p.usesNamedImages = !o.Build && !o.Built
	p.isNode = func(service string) bool {
		return len(o.Nodes) == 0 || slices.ContainsFunc(o.Nodes, func(pattern string) bool { return selects(pattern, service) })
	}
	return p
}

func (p *privateCopy) isCluster() bool { return p.isNode != nil }

// PlanCopy returns what Start would decide about the copy of an application, or its refusal. It changes nothing, and needs no Docker. The
// directory `out` has the runs of the lab.
func PlanCopy(ctx context.Context, o Options, out string) (projectcopy.Plan, error) {
	ctx, cancel := resolving(ctx)
	defer cancel()
	c, unusable := open(ctx, o)
	if len(c.source.Files) == 0 {
		return projectcopy.Plan{}, unusable
	}
	project, err := c.source.LoadOr(ctx, func() (string, error) { return Config(ctx, o) })
	if err != nil {
		return projectcopy.Plan{}, fmt.Errorf("compose: %w: %w", control.ErrOption, err)
	}

	p := newCopy(project, o)
	hasEngine := unusable == nil && docker.Available(ctx) == nil
	if hasEngine {
		err = c.refuseBeside(ctx, p)
	}
	if err != nil {
		return projectcopy.Plan{}, err
	}

	p.local = !hasEngine || docker.Local(ctx)
	p.run, _ = filepath.Abs(filepath.Join(out, "run")) // without it, the copy is only larger
	err = p.decide()
	return p.Plan, err
}

// decide makes all decisions that can refuse the project, or that the user should know before the start.
func (p *privateCopy) decide() (err error) {
	p.project, p.LeftOut, err = projectcopy.WithoutTools(p.project, p.isNode)
	if err == nil {
		p.access, err = projectcopy.ReadHostAccess(p.project)
	}
	if err != nil {
		return fmt.Errorf("compose: %w: %w", control.ErrOption, err)
	}
	idle := func(name string) bool { return new(p.project.Services[name]).GetScale() == 0 }
	p.Services = slices.DeleteFunc(p.project.ServiceNames(), idle)
	p.Limits = slices.Concat(projectcopy.Replaced(p.project, p.keptVolumes()...), ownNamespaces(p.project), droppedRights(p.project))

	p.replaceMounts()
	p.sizeMax = cmp.Or(p.sizeMax, projectcopy.UsualSizeMax)
	err = p.planFolders()
	if err != nil {
		return fmt.Errorf("compose: %w: %w", control.ErrOption, err)
	}
	return nil
}

// makePrivate lets c.command run a private copy of the project.
func (c *Cluster) makePrivate(ctx context.Context, o Options) (_ *privateCopy, err error) {
	c.command, err = open(ctx, o)
	if err != nil {
		return nil, err
	}
	c.paths, err = docker.Paths(ctx)
	if err != nil && !errors.Is(err, docker.ErrUnavailable) { // an error in the project comes first
		return nil, err
	}

	var named []string // the nodes may name each other with ${COMPOSE_PROJECT_NAME}; in an application, `settle` keeps such names
	if !o.Application {
		named = []string{"--project-name", c.project}
	}
	text, err := c.command.config(ctx, named...)
	if err != nil {
		return nil, err
	}
	project, err := c.command.source.LoadOr(ctx, func() (string, error) { return text, nil })
	if err != nil {
		return nil, fmt.Errorf("compose: %w: %w", control.ErrOption, err)
	}
	p := newCopy(project, o)
	if err := c.command.refuseBeside(ctx, p); err != nil {
		return nil, err
	}

	useLabPaths(project, c.paths)
	run := docker.Adoption{RunID: o.RunID, AgentImage: o.AgentImage}
	p.name = c.project
	p.local = c.paths != nil || docker.Local(ctx)
	p.paths = c.paths
	p.isFile = func(path string) bool { return docker.IsFile(ctx, run, path) }
	if o.Run != nil {
		p.run, _ = filepath.Abs(o.Run.Dir()) // without it, the copy is only larger
	}
	if err := p.decide(); err != nil {
		return nil, err
	}
	for _, omission := range p.LeftOut {
		c.limits = append(c.limits, omission.Limit())
	}
	c.limits = append(c.limits, p.Limits...)
	c.seeded = slices.ContainsFunc(p.Folders, func(f projectcopy.Folder) bool { return f.Size > 0 || f.Partial })

	c.private, err = scratch.Make() // only the user can read it, and the file contains the values of .env
	if err != nil {
		return nil, err
	}
	p.dir = c.private.Path()
	if err := p.copyFiles(ctx, run); err != nil {
		return nil, err
	}
	rewritten, err := p.rewrite(text)
	if err != nil {
		return nil, fmt.Errorf("compose: %w", err)
	}
	file := filepath.Join(p.dir, "project.yaml")
	c.command.source = composefile.Source{Files: []string{file}, Env: project.Environment.Values()}
	return p, os.WriteFile(file, rewritten, 0o600)
}

// loadCopy reads the compose file that makePrivate has written.
func (c *Cluster) loadCopy(ctx context.Context) (*types.Project, error) {
	copied, err := c.command.source.LoadOr(ctx, func() (string, error) {
		text, err := os.ReadFile(c.command.source.Files[0])
		return string(text), err
	})
	if err != nil {
		return nil, fmt.Errorf("compose: read the file of the copy: %w", err)
	}
	return copied, nil
}
