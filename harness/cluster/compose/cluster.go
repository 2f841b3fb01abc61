// Package compose serves the lab. Users begin at package chaos/chaostest.
//
// It injects faults into the services of a user's own docker compose project. The package starts a private copy of the project,
// or attaches to the running project in Options.Project. Options.Nodes selects the services that are nodes. Partitions also separate a node from the other
// services, and a fault can hit one of these by its name.
//
// # Simulated disks
//
// A simulated disk begins with a copy of its volume. A directory of the host or an external volume is mounted read-only for that. The
// program and its health check keep their user, but `docker exec` is root. A start from the simulated disk is slow, so --recovery is 20 s
// by default.
package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"raftlab/harness"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/backend/containers"
	"raftlab/internal/compose/composefile"
	"raftlab/internal/compose/projectcopy"
	"raftlab/internal/harness/control"
	"raftlab/internal/host/ownname"
	"raftlab/internal/host/scratch"
)

// Options select the project and its nodes. Either File, Files or Project is required.
type Options struct {
	// File is a compose file, or a directory that contains one. Start starts a private copy of its project, which shares no container,
	// volume, network or writable file with the machine.
	//
	// Compose resolves the project as usual: if File has a default name such as docker-compose.yml, it adds the override file beside it.
	File string
	// Files are more compose files, which override File, like several options --file of docker compose.
	Files []string
	// Profiles are the profiles of the project to enable.
	Profiles []string
	// Project is the name of a running project, to which Start attaches.
	Project string
	// Env has variables for File, as KEY=value.
	Env []string
	// If Build is true, Start first builds the images that File describes, under names of the lab. If Built is true, it takes those of an
	// earlier Start. With neither, a cluster runs the images that File names.
	Build, Built bool
	// Nodes selects the services that can get faults. Each element is the name of a service, or a pattern such as db*. If a
	// service has several containers, each container is a node, such as db-1 and db-2. By default, all services can get faults.
	Nodes []string
	// Spares are those services among Nodes that Start creates, but does not start. Each call of Add starts one of their containers.
	Spares []string
	// If Raftd is true, the nodes run raftd. Add then needs no Spares, because it derives a new node from an existing one.
	Raftd bool
	// Images replaces the image and the build of some services in the copy, by their names.
	Images map[string]string
	// Port is the port inside the container to which clients connect. By default, Port is the only port that the container
	// publishes or exposes.
	Port int
	// Ports contains the ports of nodes with different ports, by name or pattern, such as db*. Port applies to the other nodes.
	Ports map[string]int
	// ReadyTimeout limits the time from the start of the containers until all nodes are ready and healthy; default 2 min.
	ReadyTimeout time.Duration
	// RunID (required) is a label of all containers, networks and volumes that Start creates, so that docker.Sweep finds them.
	RunID string
	// AgentImage (required) contains the agent that injects network faults.
	AgentImage string
	// If Disks is true, the volumes of each node are on a simulated disk: see docker.PutOnDisks. This needs a File.
	Disks bool
	// If Application is true, all containers are nodes, with or without a port, and Start does not wait until they are ready. Nodes then
	// selects only those with simulated disks. This needs a File.
	Application bool
	// CopyMax limits the bytes of all folders that the copy can write to, and that Start therefore copies; default 512 MiB.
	CopyMax int64
	// If Start fails, it copies the logs of all containers to the directory Run. Run may be nil.
	Run *harness.RunDir
}

// Backend runs the services of a compose project. RunID and Run are by default those of the test.
type Backend struct{ Options }

// Start starts the project, or attaches to it. The project determines the number of nodes.
func (b Backend) Start(ctx context.Context, system harness.System, _ int, run *harness.RunDir) (harness.Cluster, error) {
	b.RunID = cmp.Or(b.RunID, run.ID())
	b.Run = cmp.Or(b.Run, run)
	c, err := Start(ctx, system, b.Options)
	if err != nil {
		return nil, err
	}
	return c, nil
}

type Cluster struct {
	*docker.Containers

	options Options
	project string
	runID   string
	started bool // Start has started the project, so Close removes it
	ran     bool // Start has told compose to start the containers, so they may have logs
	ready   bool // Start has succeeded, so faults may be in force
	seeded  bool // the copy began with files of the user to which it can write
	command command
	up      []string // the arguments of `command` that start a private copy
	spares  spares
	private *scratch.Dir // has the compose files that the lab writes
	paths   projectcopy.Paths
	limits  []string    // how this copy differs from the project
	moved   atomic.Bool // a node has got another address

	listener containers.Listener // the system, if it wants to see the connections of the copy of an application
	guard    *guard              // nil unless a service of a private copy has a gate
}

var (
	_ harness.Backend = Backend{}
	_ control.Able    = Backend{}
	_ harness.Cluster = (*Cluster)(nil)
	_ control.Disker  = (*Cluster)(nil)
)

// closeTimeout is the longest time that Close takes. Close ignores the deadline of its context.
const closeTimeout = 60 * time.Second

// Start starts the project, or attaches to it, and returns when every node is ready and has passed its health check. If the project
// already runs, the logs of the nodes begin at this moment.
func Start(ctx context.Context, system harness.System, o Options) (*Cluster, error) {
	noFile := o.File == "" && len(o.Files) == 0
	noProject := o.Project == ""
	if noFile == noProject || o.RunID == "" || o.AgentImage == "" {
		return nil, errors.New("compose: Start needs a file or a project, a run id and an agent image")
	}
	if err := composefile.RefuseRepeated(o.Nodes); err != nil {
		return nil, fmt.Errorf("compose: %w: %w", control.ErrOption, err)
	}

	c := &Cluster{project: o.Project, runID: o.RunID, options: o}
	c.listener, _ = harness.Capability[containers.Listener](system)
	tell := waitsFor(system)
	defer tell(nil)
	tell(fixed("reading the compose project"))
	if o.Project == "" {
		c.started = true
		c.project = docker.ProjectName(c.runID)
	}

	nodes := docker.Adoption{Project: c.project, Services: o.Nodes, Port: o.Port, Ports: o.Ports, RunID: o.RunID, AgentImage: o.AgentImage}
	nodes.Raftd = o.Raftd
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	var err error
	if c.started {
		err = c.createProject(ctx, o, nodes, tell)
	} else if len(o.Spares) > 0 {
		return nil, errSparesOfCopy
	} else if o.Disks {
		return nil, errRuns(c.project)
	} else {
		err = errors.Join(docker.CheckUnused(ctx, c.project, c.runID), checkHealed(ctx, c.project))
	}

	if c.started && err == nil {
		defer control.AbortIfUnguarded(ctx, c, abort)()
		tell(fixed("starting the containers and waiting for their depends_on conditions"))
		c.ran = true
		_, err = c.command.run(ctx, c.up...)
	}

	if s, ok := harness.Capability[surveyor](system); ok && err == nil {
		tell(s.Waits)
		err = c.survey(ctx, s, nodes)
	}
	if o.Application {
		nodes.Services, nodes.Portless = nil, true
	}

	if err == nil {
		c.Containers, err = docker.Adopt(ctx, nodes)
	}
	if err == nil && o.Application {
		c.PrepareChecks(ctx)
	}
	if err == nil && !o.Application {
		c.setSparesAside()
		err = c.awaitReady(ctx, system, o, cmp.Or(o.ReadyTimeout, 2*time.Minute))
	}
	if err == nil && !c.started {
		err = cmp.Or(c.BeginLogs(ctx), docker.Record(ctx, nodes))
	}
	if err != nil {
		blocked, unguarded := c.Blocked(ctx)
		err = cmp.Or(unguarded, control.WithBlocked(err, blocked))
		return nil, errors.Join(err, c.keepLogs(ctx, o), c.Close(ctx))
	}

	c.ready = true
	return c, nil
}

// surveyor is a system that looks at all containers of the project before Start relies on the nodes and ports in its options, as for
// `raftlab init`. `copied` means that Start has started the project.
type surveyor interface {
	SurveyProject(ctx context.Context, all *docker.Containers, copied bool) error
	Waits(context.Context) string
}

func (c *Cluster) survey(ctx context.Context, s surveyor, a docker.Adoption) error {
	a.Services, a.Portless = nil, true
	a.Raftd = false
	all, err := docker.Adopt(ctx, a)
	if err != nil {
		return err
	}
	err = s.SurveyProject(ctx, all, c.started)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()
	return errors.Join(err, all.HealAll(ctx), all.Detach())
}

// keepLogs copies the logs of all containers after a start that failed. The cause may be in a service that is no node, such as the job
// that forms the cluster, and `docker compose up` may fail before the lab knows the nodes.
func (c *Cluster) keepLogs(ctx context.Context, o Options) error {
	if o.Run == nil || !c.ran && c.Containers == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()
	// A lasting adoption needs no ports.
	all, err := docker.Adopt(ctx, docker.Adoption{Project: c.project, RunID: c.runID, AgentImage: o.AgentImage, Lasting: true})
	if err != nil {
		return fmt.Errorf("compose: copy the logs: %w", err)
	}
	return errors.Join(control.CollectLogs(ctx, o.Run, &Cluster{Containers: all}), all.Detach())
}

// createProject creates a new copy of the project, which the command c.up starts. It returns an error if a node is not in the file, or if
// the copy could change the user's data.
func (c *Cluster) createProject(ctx context.Context, o Options, nodes docker.Adoption, tell func(describe)) error {
	private, err := c.makePrivate(ctx, o)
	if err != nil {
		return err
	}
	config := resolved{private.project}
	if _, err := nodes.Select(config.names()); err != nil {
		return err
	}
	if err := docker.Record(ctx, nodes); err != nil {
		return err
	}

	if len(private.bases) > 0 {
		tell(fixed("building the base images"))
		if err := private.buildBases(ctx, o.Build); err != nil {
			return err
		}
	}
	mayBuild := o.Build || private.usesNamedImages // `up` builds an image without a name again for each copy
	if mayBuild && config.builds() {
		if err := c.hideResults(ctx); err != nil {
			return err
		}
	}
	if o.Build && config.builds() { // without the name of the copy, so that later runs find the images
		tell(fixed("building the images"))
		if _, err := c.command.run(ctx, "build"); err != nil {
			return err
		}
	}

	if err := c.useEnginePaths(ctx); err != nil { // after the build, which reads its secrets here
		return err
	}

	tell(fixed("pulling the images and creating the containers"))
	gates := private.gates(c.hasTap())
	err = c.createCopy(ctx, config, gates)
	if err == nil && !o.Application {
		err = c.publishPorts(ctx, config, nodes)
	}
	if err != nil {
		return errors.Join(err, c.awaitCreations(ctx, config, nodes))
	}

	if len(private.copies) > 0 {
		tell(fixed("copying the writable bind mounts"))
		if err := docker.FillVolumes(ctx, nodes, private.copies); err != nil {
			return err
		}
	}
	if o.Disks {
		tell(fixed("moving the nodes' volumes to simulated disks"))
		if err := docker.PutOnDisks(ctx, nodes); err != nil {
			return err
		}
	}

	settles := o.Application || hasReplicas(private.project)
	if settles {
		tell(fixed("assigning the container addresses"))
		if err := c.settle(ctx, private.project); err != nil {
			return err
		}
	}

	c.up = []string{"--project-name", c.project, "up", "--detach"}
	if o.Disks || settles {
		c.up = append(c.up, "--no-recreate")
	}
	if len(o.Spares) > 0 {
		c.up = append(c.up, slices.DeleteFunc(config.names(), o.isSpare)...)
	}

	if len(gates) == 0 {
		return nil
	}
	tell(fixed("starting the guard of the copy"))
	return c.startGuard(ctx, private, nodes) // after settle, which creates the networks again
}

// Attach returns a Cluster for the named project, without waiting until its nodes are ready. The nodes are the containers that run
// raftd or, if there are none, all containers. If the name is empty, Attach uses the only project that runs raftd.
func Attach(ctx context.Context, project, agentImage string) (*Cluster, error) {
	if project == "" {
		var err error
		if project, err = findProject(ctx); err != nil {
			return nil, err
		}
	}
	c := &Cluster{project: project, runID: ManualRun(project), options: Options{Project: project, Raftd: true}}
	var err error
	c.Containers, err = docker.Adopt(ctx,
		docker.Adoption{Project: project, Raftd: true, RunID: c.runID, AgentImage: agentImage, Lasting: true})
	if err != nil {
		return nil, err
	}
	return c, nil
}

// checkHealed returns an error if faults that the user has injected may still be in force. The run would not know what causes their
// effects.
func checkHealed(ctx context.Context, project string) error {
	runs, err := docker.Runs(ctx)
	if err == nil && slices.Contains(runs, ManualRun(project)) {
		err = fmt.Errorf("compose: %w: manually injected faults are still active in the project %s; "+
			"heal them first: %s fault heal --project %s", control.ErrInUse, project, ownname.Command(), project)
	}
	return err
}

// ManualRun returns the run id of the faults that `raftlab fault` injects into a project.
func ManualRun(project string) string { return "by-hand-" + project }

func findProject(ctx context.Context) (string, error) {
	projects, err := docker.RaftdProjects(ctx)
	if err != nil {
		return "", err
	}

	ours := slices.Sorted(maps.Keys(projects))
	switch len(ours) {
	case 0:
		return "", errors.New("compose: no project runs raftd: start one with `make up`, or select a project with --project")
	case 1:
		return ours[0], nil
	}
	return "", fmt.Errorf("compose: several projects run raftd: %s; select one with --project", strings.Join(ours, ", "))
}

func (c *Cluster) Backend() string { return "compose" }

func (c *Cluster) Project() string { return c.project }

// Limits names the selected nodes that have no port, because a forgotten `expose` must not shrink a cluster without a word.
// It also says what the copy lacks.
func (c *Cluster) Limits() (limits []string) {
	limits = slices.Clone(c.limits)
	if c.Containers == nil {
		return nil
	}
	if c.moved.Load() {
		limits = append(limits, movedLimit)
	}
	for _, name := range c.Services() {
		service := name[:max(strings.LastIndexByte(name, '-'), 0)] // of a replica
		_, unnumbered := strconv.Atoi(strings.TrimPrefix(name, service+"-"))
		chosen := func(pattern string) bool {
			return selects(pattern, name) || unnumbered == nil && selects(pattern, service)
		}
		if slices.ContainsFunc(c.options.Nodes, chosen) {
			limits = append(limits, name+" has no port, so it has no clients, and gets faults only by its name (--port selects one)")
		}
	}
	return limits
}

func selects(pattern, service string) bool {
	match, _ := path.Match(pattern, service) // Start has refused an invalid pattern
	return match
}

// Started returns false for the running project in Options.Project.
func (c *Cluster) Started() bool { return c.started }

// Seeded reports whether the nodes began with copies of the user's files, which may contain keys.
func (c *Cluster) Seeded() bool { return c.seeded }

// Close removes the project and its volumes if Start has started the project. Otherwise, Close heals all faults and leaves
// the project running. If this fails, the agents stay, because `raftlab clean` needs them to heal the faults.
func (c *Cluster) Close(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()
	var errs []error
	if c.guard != nil {
		errs = append(errs, c.guard.Close(ctx))
	}
	if c.Containers != nil {
		if c.ready && !c.started {
			if err := c.Recover(ctx, append(control.Names(c), c.Services()...)); err != nil {
				return errors.Join(err, c.Detach())
			}
		}
		errs = append(errs, c.Detach())
	}
	_, err := docker.Sweep(ctx, c.runID)
	if c.private != nil {
		errs = append(errs, c.private.Close())
	}
	return errors.Join(append(errs, err)...)
}

// Leftovers removes the objects that Close failed to remove, and returns their names.
func (c *Cluster) Leftovers(ctx context.Context) ([]string, error) { return docker.Sweep(ctx, c.runID) }
