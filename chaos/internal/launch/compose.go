package launch

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"raftlab/chaos/internal/generate/swarm"
	"raftlab/harness/cluster/compose"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/compose/composefile"
	"raftlab/internal/harness/control"
	"raftlab/internal/host/ownname"
)

// composeBackend tests the services of a compose project of the user.
type composeBackend struct{}

func (composeBackend) name() string { return "compose" }

func (composeBackend) title() string { return "Compose projects" }

func (composeBackend) owner() string {
	return "a compose project, because the compose file determines what the nodes run"
}

func (composeBackend) register(f *Flags, s *pflag.FlagSet) {
	s.VarP(&list{to: &f.Compose}, "compose", "f",
		"test the services of this compose `file`; repeatable, like docker compose -f")
	s.Var(&list{to: &f.Profile}, "profile", "with --compose or a directory: enable this compose `profile`")
	s.StringVar(&f.Project, "project", "", "inject faults into this compose project's running containers instead of a private copy")
	s.Var(port{&f.Settings}, "port",
		"with --compose or --selector: a node's container `port`; --compose also accepts one per node, "+
			"such as db*=5432,etcd*=2379 (default: the container's only port)")
}

func (composeBackend) accepts() []flagRule {
	return []flagRule{
		{flag: "compose", selects: true},
		{flag: "project", selects: true},
		{flag: "port"},
		{flag: "copy-max"},
	}
}

func (composeBackend) checkFlags(f *Flags) error {
	var ofRaftd []string
	var noDocker error
	if f.Project != "" && f.Client == "" && !f.given("system") {
		_, ofRaftd, noDocker = runningRaftd(f.Project)
	}
	hasAdapter := f.given("system") || slices.Contains(ofRaftd, f.Project)

	switch n, notANumber := strconv.Atoi(f.nodes); {
	case f.Compose != "" && f.Project != "":
		return usage("pass either --compose to start a project, or --project to test a running one")
	case !hasAdapter && noDocker != nil:
		return noDocker
	case !hasAdapter && len(ofRaftd) > 0:
		return usage("--project %s does not run raftd, but %s does; another system needs --client PROGRAM (see %s help client)",
			f.Project, strings.Join(ofRaftd, " or "), ownname.Command())
	case f.Client == "" && !hasAdapter:
		return usage("a compose project needs a client for your system: --client PROGRAM (see %s help client), or --system raftd", ownname.Command())
	case !f.given("nodes"):
	case notANumber == nil:
		return usage("--nodes %d must be a list of services, such as db1,db2,db3, because the nodes belong to a compose project", n)
	default:
		if err := f.readServices(); err != nil {
			return err
		}
	}
	if !hasAdapter {
		f.System = "" // the client program executes all operations
	}
	return nil
}

// readServices takes --nodes as services of a compose project.
func (f *Flags) readServices() error {
	names := composefile.Names(f.nodes)
	if err := composefile.RefuseRepeated(names); err != nil {
		return usage("%w", err)
	}
	f.Services = strings.Join(names, ",")
	return nil
}

func (composeBackend) restoreFlags(f *Flags, usual map[string]string) {
	_ = f.Set.Set("backend", auto) // only this value selects containers, if x-raftlab names another backend; a text is always valid
	f.nodes = f.Services
	usual["system"], usual["nodes"] = "", ""
}

// resolve returns a compose backend that is only asked which faults it supports. If --project names a running raftd cluster, it also stores
// the images of its nodes in p.project.running.
func (composeBackend) resolve(p *Plan) (control.Able, error) {
	if p.Project != "" && p.adapter.name == raftd.name {
		p.project.running, _, _ = runningRaftd(p.Project) // the run reports a daemon that does not answer
	}

	backend := compose.Backend{Options: p.project.options()}
	backend.AgentImage = labImage()
	backend.Disks = true
	backend.Spares = p.project.spares().services
	return backend, nil
}

func (composeBackend) describe(p *Plan) string {
	if p.Services == "" && p.project.options().Raftd {
		return "all nodes"
	}
	if p.Services == "" {
		return "all services"
	}
	return "nodes named " + p.Services
}

// adoptTimeout is the timeout for starting the containers of a compose project, or the agents in the pods of a StatefulSet. It
// includes the time for pulling images.
const adoptTimeout = 5 * time.Minute

// ReadyTimeout limits the time from the start of the containers of a compose project until all nodes are ready. The first start
// of a node can take much longer than a restart, so a short --recovery does not shorten ReadyTimeout.
const ReadyTimeout = 2 * time.Minute

// diskRecovery is the default of --recovery on simulated disks. They are slow: a node that repairs a log of 64 MB needs ten seconds or more
// to start, and the system must not be blamed for that.
const diskRecovery = 20 * time.Second

// build prepares a private copy, or the agents for a running project. Spare services join the copy only if the schedule adds nodes. If the
// schedule has disk faults and --recovery isn't set, build sets p.Pace.Recovery; it changes nothing else in the plan.
func (composeBackend) build(ctx context.Context, p *Plan, s *setup) error {
	agent, err := s.agentImage(ctx, labImage())
	if err != nil {
		return fmt.Errorf("raftlab needs its own image to inject faults: %w", err)
	}
	s.tested = map[string]string{"compose": cmp.Or(p.Compose, p.Project)}
	if p.Schedule.BreaksDisks() {
		p.Pace.Recovery = cmp.Or(p.Pace.Recovery, diskRecovery)
	}

	ready := max(ReadyTimeout, 4*p.Pace.Recovery, p.StartWithin)
	var spare spares
	if swarm.NewNodes(p.Schedule.Events...) > 0 { // each container costs time
		spare = p.project.spares()
	}
	whole := p.project
	whole.ProjectSettings = spare.asNodes(p.ProjectSettings)

	var images map[string]string
	if len(p.project.running) > 0 {
		s.build = "what the project runs: " + strings.Join(slices.Compact(slices.Sorted(slices.Values(p.project.running))), ", ")
	} else if p.Project == "" && p.adapter.name == raftd.name {
		images, err = whole.useWorkingTree(ctx, s)
		if err != nil {
			return err
		}
	}

	backend := compose.Backend{Options: whole.options()}
	backend.Images = images
	backend.Spares = spare.services
	backend.Build = backend.Build || len(spare.services) > 0 // the first run of a hunt has not built their images
	backend.AgentImage = agent
	backend.ReadyTimeout = ready
	backend.Disks = p.Schedule.BreaksDisks()

	settings := p.nodeSettings()
	if images != nil {
		settings = slices.Insert(settings, 0, labSettings)
	}
	if err := whole.addSettings(&backend.Options, settings, p.origin, s.temp.Path()); err != nil {
		return err
	}

	s.system = p.opener.open("", "")
	s.backend = backend
	if p.Application() && !p.adapter.folder.DeclaresApplication() {
		s.backend = withoutRaftd{Backend: backend, files: p.Compose}
	}
	s.startTimeout = adoptTimeout + ready
	return nil
}

// filesAreSystem reports whether the files in --compose name the system to test, as --system would. They do unless --client or --nodes
// describes a cluster in containers.
func (f *Flags) filesAreSystem() bool {
	describesCluster := f.Client != "" || f.given("nodes")
	onlyFiles := f.Compose != "" && f.Project == "" && !f.given("system")
	return onlyFiles && (f.Virtual() || !describesCluster)
}

// systemOfFiles returns the value of --system that names the files in a value of --compose.
func systemOfFiles(text string) (string, error) {
	c := optionsWithFiles(text)
	if c.File != "" {
		c.Files = []string{c.File}
	}
	_, err := locateProject(c)
	if err != nil {
		return "", usage("--compose: %w", err)
	}
	return AsPath(strings.Join(c.Files, "+")), nil
}

// fits returns an error if the compose project is invalid, or lacks a node or service that a flag or the schedule names. It stores the
// services and the planned copy in p.project, and updates p.able for an application with simulated disks.
//
// Without docker compose or Docker, it checks only the copy of an application, and leaves it to the run to report the missing tool.
func (b composeBackend) fits(p *Plan, d *draft) error {
	isListed, err := p.project.listServices(d)
	if err != nil || !isListed {
		return err
	}
	if err := p.application().fits(d); err != nil {
		return err
	}

	if p.Application() && len(p.project.onDisks()) > 0 { // only now the probe knows which services need volumes
		able, _ := b.resolve(p)
		p.able.backend = control.Remember(able)
	}
	return p.project.checkNames(d)
}

// Exclusive says why two runs of the plan cannot run at the same time on this machine, or returns an empty string if they can. Call it
// after the command `prepare` of the system's folder, if the project needs its files.
func (p *Plan) Exclusive(ctx context.Context) (why string, err error) {
	switch _, composed := p.backend.(composeBackend); {
	case composed:
		whole := p.project
		whole.ProjectSettings = whole.spares().asNodes(p.ProjectSettings)
		return compose.Exclusive(ctx, whole.options())
	case p.Adopted():
		return "the nodes run already", nil
	}
	return "", nil
}

// OrdinaryCopy checks that a run in virtual time can be repeated in real time, with the settings of [Settings.Ordinary]. For a compose
// project, that needs Docker and the Dockerfile of each service that is built.
func (p *Plan) OrdinaryCopy(ctx context.Context) error {
	ordinary, err := p.Ordinary()
	if err != nil || ordinary.Compose == "" {
		return err
	}

	project := p.project
	project.Compose = ordinary.Compose
	if err := project.checkDockerfiles(); err != nil {
		return err
	}
	return docker.Available(ctx)
}
