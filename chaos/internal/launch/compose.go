package launch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"raftlab/chaos/internal/generate/swarm"
	"raftlab/harness"
	"raftlab/harness/cluster/compose"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/compose/composefile"
	"raftlab/internal/harness/control"
	"raftlab/internal/host/ownname"
	"raftlab/internal/text/suggest"
)

// composeBackend tests the services of a compose project of the user.
type composeBackend struct{}

func (composeBackend) name() string  { return "compose" }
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
	if f.Project != "" && f.Client == "" && !f.given("system") {
		_, ofRaftd = runningRaftd(f.Project)
	}
	hasAdapter := f.given("system") || slices.Contains(ofRaftd, f.Project)

	switch n, notANumber := strconv.Atoi(f.nodes); {
	case f.Compose != "" && f.Project != "":
		return usage("pass either --compose to start a project, or --project to test a running one")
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

func (composeBackend) resolve(p *Plan) (control.Able, error) {
	if p.Project != "" && p.adapter.name == raftd.name {
		p.running, _ = runningRaftd(p.Project)
	}

	backend := compose.Backend{Options: p.composeOptions()}
	backend.AgentImage = p.agentImage()
	backend.Disks = true
	backend.Spares = p.spares().services
	return backend, nil
}

func (composeBackend) describe(p *Plan) string {
	if p.Services == "" && p.composeOptions().Raftd {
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

// diskRecovery is the default of --recovery on simulated disks. A node that repairs a log of 64 MB there needs ten seconds and more to
// start, which is the fault of the lab.
const diskRecovery = 20 * time.Second

func (composeBackend) build(ctx context.Context, p *Plan, s *setup) error {
	agent, err := s.agentImage(ctx, p.agentImage())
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
		spare = p.spares()
	}
	whole := *p
	whole.Settings = spare.asNodes(p.Settings)

	var images map[string]string
	if len(p.running) > 0 {
		s.build = "what the project runs: " + strings.Join(slices.Compact(slices.Sorted(slices.Values(p.running))), ", ")
	} else if p.Project == "" && p.adapter.name == raftd.name {
		images, err = whole.useWorkingTree(ctx, s)
		if err != nil {
			return err
		}
	}

	backend := compose.Backend{Options: whole.composeOptions()}
	backend.Images = images
	backend.Spares = spare.services
	backend.Build = backend.Build || len(spare.services) > 0 // the first run of a hunt has not built their images
	backend.AgentImage = agent
	backend.ReadyTimeout = ready
	backend.Disks = p.Schedule.BreaksDisks()
	if err := whole.addSettings(&backend.Options, s.temp.Path()); err != nil {
		return err
	}

	s.system = p.open("", "")
	s.backend = backend
	if p.Application() && !p.adapter.folder.DeclaresApplication() {
		s.backend = withoutRaftd{Backend: backend, files: p.Compose}
	}
	s.startTimeout = adoptTimeout + ready
	return nil
}

// optionsWithFiles returns options with the files in a value of --compose.
func optionsWithFiles(text string) (c compose.Options) {
	_, err := os.Stat(text)
	if err == nil { // the path may contain a comma
		c.File = text
	} else if text != "" {
		c.Files = strings.Split(text, ",")
	}
	return c
}

// filesAreSystem reports whether the files in --compose stand for --system. They do unless the flags describe a cluster in containers.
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

// composeOptions returns the options that select the compose project and its nodes.
func (p *Plan) composeOptions() compose.Options {
	c := optionsWithFiles(p.Compose)
	c.Project, c.Port = p.Project, p.Port
	c.Raftd = p.adapter.name == raftd.name && (p.Project == "" || len(p.running) > 0)
	c.CopyMax = int64(p.CopyMax)
	if p.Ports != "" {
		c.Ports, _ = portsOf(p.Ports) // the flag has checked the text
	}
	if p.Profile != "" {
		c.Profiles = composefile.Names(p.Profile)
	}
	if p.Services != "" {
		c.Nodes = strings.Split(p.Services, ",")
	}

	if p.section != nil {
		c.Env = p.section.Env()
	}
	if p.adapter.folder != nil {
		c.Built = prepared()
		c.Build = !c.Built
	}
	if p.Application() {
		c.Application = true
		c.Nodes = p.onDisks()
	}
	return c
}

// fits returns an error if the compose project is not valid, or if it lacks a node or service that a flag or the schedule names.
// Without docker compose, or without Docker, it checks only the copy of an application, because the run reports this.
func (composeBackend) fits(p *Plan) error {
	project := p.composeOptions()
	nodes := project.Nodes
	project.Nodes = nil
	var err error
	if p.services == nil {
		p.services, err = compose.Services(context.Background(), project)
	}
	noCompose := errors.Is(err, harness.ErrUnsupported) || errors.Is(err, docker.ErrUnavailable)
	if err != nil && !noCompose && !p.unprepared { // the command `prepare` may write a file that the project needs; Build checks again
		return usage("%w", err)
	}

	listed := err == nil
	if err := p.planContainers(context.Background()); err != nil {
		return err
	}
	if err := p.checkOmitted(); err != nil || !listed {
		return err
	}

	p.services = slices.DeleteFunc(p.services, p.isOmitted)
	services := p.services
	if err := p.fitsApplication(services); err != nil {
		return err
	}
	if disks := p.onDisks(); p.Application() && len(disks) > 0 { // only now the probe knows which services need volumes
		able, _ := p.backend.resolve(p)
		p.able = control.Remember(able)
	}

	for _, name := range nodes {
		if _, err := (docker.Adoption{Services: []string{name}}).Select(services); errors.Is(err, control.ErrOption) {
			if files, err := readProject(project); err == nil && p.Project == "" { // they show whether the service needs a profile
				return usage("%w", notInProject("--nodes", name, files))
			}
			return usage("--nodes: service %q is not in the %s; %s", name, strings.TrimSpace("compose project "+project.Project),
				suggest.Hint(name, services, ""))
		} else if err != nil {
			return usage("--nodes: %w", err)
		}
	}

	for name := range project.Ports {
		if !names(name, services) {
			return usage("--port: service %q is not in the compose project; %s", name, suggest.Hint(name, services, ""))
		}
	}

	for _, event := range p.Schedule.Events {
		for _, name := range event.Fault.Target.Names() {
			if !names(name, services) {
				return usage("%s: %s: service %q is not in the compose project; %s",
					p.origin, event, name, suggest.Hint(name, services, ""))
			}
		}
	}
	return nil
}

// Exclusive says why two runs of the plan cannot run at the same time on this machine, or returns an empty string if they can. Call it
// after the command `prepare` of the system's folder, if the project needs its files.
func (p *Plan) Exclusive(ctx context.Context) (why string, err error) {
	switch _, composed := p.backend.(composeBackend); {
	case composed:
		whole := *p
		whole.Settings = p.spares().asNodes(p.Settings)
		return compose.Exclusive(ctx, whole.composeOptions())
	case p.Adopted():
		return "the nodes run already", nil
	}
	return "", nil
}

// OrdinaryCopy returns an error unless the ordinary builds of a run in virtual time can start.
func (p *Plan) OrdinaryCopy(ctx context.Context) (err error) {
	ordinary := *p
	if ordinary.Settings, err = p.Ordinary(); err != nil || ordinary.Compose == "" {
		return err
	}

	if err := ordinary.checkDockerfiles(); err != nil {
		return err
	}

	return docker.Available(ctx)
}

// names reports whether a name or pattern selects a service, or one container of a service, such as db-2.
func names(name string, services []string) bool {
	return slices.ContainsFunc(services, func(service string) bool {
		match, _ := path.Match(name, service)
		number, ofService := strings.CutPrefix(name, service+"-")
		_, err := strconv.Atoi(number)
		return match || ofService && err == nil
	})
}

// port is the flag --port: one port for all nodes, or a port for each name or pattern, such as db*=5432,etcd*=2379.
type port struct{ s *Settings }

func (p port) String() string {
	if p.s == nil { // pflag calls String on a zero value
		return "0"
	}
	return cmp.Or(p.s.Ports, strconv.Itoa(p.s.Port))
}

func (port) Type() string { return "port" }

func (p port) Set(text string) error {
	n, err := strconv.Atoi(text)
	if err == nil {
		text = ""
	} else if _, err := portsOf(text); err != nil {
		return err
	}
	p.s.Port, p.s.Ports = n, text
	return nil
}

// portsOf parses the ports of some nodes, such as db*=5432,etcd*=2379.
func portsOf(text string) (map[string]int, error) {
	ports := map[string]int{}
	for pair := range strings.SplitSeq(text, ",") {
		pair = strings.TrimSpace(pair)
		name, value, _ := strings.Cut(pair, "=")
		n, err := strconv.ParseUint(value, 10, 16)
		if _, invalid := path.Match(name, ""); err != nil || n == 0 || name == "" || invalid != nil {
			return nil, fmt.Errorf("%q is neither a port nor a per-node port, such as db*=5432", pair)
		}
		if ports[name] != 0 {
			return nil, fmt.Errorf("%s has two ports", name)
		}
		ports[name] = int(n)
	}
	return ports, nil
}
