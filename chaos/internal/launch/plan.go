// Package launch turns what a user asks for into a run. A command fills in a [Request], directly or through [Flags]:
//
//	plan, err := launch.Resolve(request)
//	test, cleanup, err := plan.Build(ctx, stdout, cancel)
//	defer cleanup()
//	result, err := plan.Run(ctx, test)
//
// [Resolve] validates the request and makes the schedule. It writes nothing and starts no node, so a dry run needs no Build. [Plan.Build]
// has all side effects. Errors that wrap control.ErrOption are usage errors.
//
// # Terms
//
//   - A folder is a compose project that --system names, with its section x-raftlab. The fields of that section are the defaults of the
//     flags with the same names. A folder with a client is a cluster, and one without is an application.
//   - A copy is a private instance of the user's compose project, which the lab starts for one run. With --project, the lab tests the
//     user's running containers instead.
//   - Spares are services in the spare profile of a cluster's compose file. They're the nodes that a membership fault can add.
//   - An adapter describes a system that --system can select: its client, and the binary or image of its nodes.
//   - A system is described if the field http or grpc of x-raftlab lists its requests, so that it needs no client program.
//   - A draft is a schedule that hasn't yet been fitted to the nodes that will exist.
//   - A variable named `able` answers which faults a backend supports; see control.Able.
//   - A machine is a simulated host in virtual time. It runs a Go program, or the image of a service.
//
// # Parts and their state
//
// A [Plan] consists of parts. Each is a type with its own fields, in the files that begin with its name, and none knows the Plan:
//
//	Request       the settings, with the defaults of the scenario filled in (also settings.go, saved.go, workload.go)
//	userProject   the compose project, and what compose has said about it (project*.go)
//	virtualNodes  the machines of a run in virtual time (virtual_*.go)
//	programs      finds or builds what the nodes run
//	opener        makes the system's adapter
//	clients       puts the client program around that adapter
//	watched       the load, invariants and probes of an application
//	composer      makes a draft of the schedule, which the project and the backend fit to the nodes
//	abilities     says which faults are possible
//	alternatives  the node settings of x-raftlab, with their secrets
//	Invocation    the command that repeats the run
//	sources       the files to send with a finding
//
// Only a Request, a userProject, virtualNodes, alternatives and a draft change after they are made, through methods with a pointer
// receiver. The Plan's own fields change during Resolve (plan.go, schedule.go) and during Build (build.go, virtual_images.go). In both
// phases, a backend may change them too, and each of its methods says what it sets. The parts copy their settings in Resolve, so to change
// a setting, change the Request and resolve it again.
//
// A backend implements everything that depends on where the nodes run. Each has one file, and combines the parts that it needs.
//
// Settings are written to files, so they have stars in place of secrets (secrets.go).
//
// Start with Resolve in plan.go, and then read build.go.
package launch

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/known"
	"raftlab/chaos/internal/page/parcel"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/harness/cluster/docker"
	"raftlab/harness/systems/program"
	"raftlab/harness/workload"
	"raftlab/internal/compose/folder"
	"raftlab/internal/compose/setting"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/loadgen"
	"raftlab/internal/text/mask"
	"raftlab/internal/virtual/overlay"
)

// Plan is a checked request, with its defaults filled in, and its schedule. It is not safe for concurrent use, but a copy that is made
// before Build is independent.
type Plan struct {
	Request
	Asked        Request // without the defaults
	Schedule     schedule.Schedule
	Unsupported  []string // fault types that the scenario leaves out, with the reasons
	KeepsFailure bool     // a failed run keeps its programs, and gets a folder to send

	// Resolve sets these.
	origin       string // where the schedule comes from, for errors
	adapter      adapter
	backend      backend
	noDocker     error // why the backend `auto` stands for local processes
	workload     workload.Workload
	emulated     bool // the system lacks the operations of the workload, so the clients compose them from registers
	folderClient bool // the client is the one that the folder of the system names
	notPromised  scope.Exceptions
	opener       opener
	programs     programs
	alternatives alternatives

	// Build changes these too.
	project userProject
	virtual virtualNodes
	able    abilities
	built   string // the directory with the programs of the last Build
	build   string // what the last Build has built, for the header
}

// Resolve checks a request, and makes its schedule. It builds nothing, writes nothing, and executes no command of the user. It may ask
// Docker, docker compose or kubectl which nodes exist and which faults are possible; for disk faults, this mounts a simulated disk.
func Resolve(r Request) (_ *Plan, err error) {
	p := &Plan{Request: r, Asked: r}
	if p.Schedule, err = p.readSchedule(); err != nil {
		return nil, err
	}
	p.completeLoad(p.Schedule)

	seed := rand.Uint64N(1_000_000)
	if p.Seed != "" {
		if seed, err = strconv.ParseUint(p.Seed, 10, 63); err != nil {
			return nil, usage("--seed %q is not a whole number from 0 to 2^63-1", p.Seed)
		}
	}
	if err := p.checkRanges(); err != nil {
		return nil, err
	}
	if p.workload, err = p.findWorkload(p.Schedule, r.Model); err != nil {
		return nil, err
	}

	draw := func() error { return p.draw(seed) }
	for _, step := range []func() error{p.findSystem, p.findPrograms, draw, p.resolveBackend, p.checkClients} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	if err := p.makeSchedule(seed); err != nil {
		return nil, err
	}
	if err := p.checkRestore(); err != nil {
		return nil, err
	}

	if p.Schedule.Settings, err = p.alternatives.mask(p.Schedule.Settings); err != nil {
		return nil, usage("%s: %w", p.origin, err)
	}
	p.Asked.Settings = p.Asked.withoutSecrets()
	p.Asked.Texts = p.texts()
	return p, nil
}

// findSystem looks up --system, and checks the settings that depend on it. It sets the plan's adapter, project, alternatives, notPromised
// and folderClient. It also normalizes System and Client, and restores the secrets in the settings.
func (p *Plan) findSystem() (err error) {
	if p.System != "" {
		if p.adapter, err = findAdapter(p.System); err != nil {
			return err
		}
		p.System = p.adapter.name
	}
	f := p.adapter.folder
	if err := p.readSecrets(f); err != nil {
		return err
	}

	section := f
	if p.System == raftd.name && p.Compose != "" {
		section = sectionOfRaftd(p.Compose)
	}
	p.project = userProject{
		ProjectSettings: p.ProjectSettings, name: p.System, out: p.Out, folder: f, section: section, isVirtual: p.Virtual(),
		unprepared: section != nil && section.Prepare != "" && !prepared(),
	}

	if f != nil {
		if _, missing := program.Command(p.Client); missing != nil && p.Client != "" && p.Client == f.Flags["client"] {
			p.Client = f.Values()["client"] // the request is from before `prepare` has built the file
		}
		p.folderClient = p.Client == f.Values()["client"]
		p.alternatives.groups = f.Alternatives
	}

	if p.Described() {
		if err := checkDescription(f); err != nil {
			return err
		}
	}
	p.notPromised, err = p.checkPromises(p.adapter.notPromised)
	return cmp.Or(err, p.checkApplication(p.Application()))
}

// findPrograms sets the opener and the programs: how the lab talks to the system, and what its nodes run.
func (p *Plan) findPrograms() error {
	token, err := p.readToken()
	if err != nil {
		return err
	}
	p.opener = opener{
		adapter: p.adapter, title: p.Subject(), isDescribed: p.Described(), clientCommands: p.ClientCommands,
		nodeArgs: p.NodeArgs, token: token,
	}

	planted, err := p.findMutant()
	p.programs = programs{p.ProgramSettings, p.adapter, planted}
	return err
}

// resolveBackend chooses the backend, and lets it check the settings. It sets p.Backend, p.backend, p.noDocker and p.able; the backend's
// resolve method may set more.
func (p *Plan) resolveBackend() (err error) {
	p.Backend = cmp.Or(p.Backend, auto)
	if p.backend, err = findBackend(p.Backend); err != nil {
		return err
	}
	if !p.Adopted() && !(p.Virtual() && p.adapter.folder != nil) {
		if err := Within("nodes", p.Nodes, NodesMin, NodesMax); err != nil {
			return err
		}
	}

	if p.Backend == auto && HasProcesses { // otherwise the run ends with the error of Docker
		p.noDocker = docker.Available(context.Background())
	}
	if p.noDocker != nil {
		p.backend = processBackend{}
	}
	able, err := p.backend.resolve(p)
	if err != nil {
		return err
	}
	p.able = abilities{backend: control.Remember(able), keepsMembers: len(p.project.running) > 0}
	return p.opener.checkCommands(p.Client != "")
}

// checkClients returns an error if the clients cannot execute the workload. It also sets p.emulated.
func (p *Plan) checkClients() error {
	if p.Application() {
		return nil
	}
	system, err := p.openWithClients()
	if err != nil {
		return err
	}
	defer closeSystem(system)
	if _, err := loadgen.Prepare(system, p.workload, p.Keys); err != nil {
		return usage("--workload %s, --system %s: %w", p.Workload, system.Name(), err)
	}
	p.emulated = loadgen.Emulates(system, p.workload)
	return nil
}

// WithSeed resolves the plan again, with another value of Request.Seed. Call it before Build.
func (p *Plan) WithSeed(seed string) (*Plan, error) {
	r := p.Request
	r.Seed = seed
	again, err := Resolve(r)
	if err != nil {
		return nil, err
	}

	again.Scenario = p.Scenario // a file in a folder of schedules gives its name to the run
	again.KeepsFailure = p.KeepsFailure
	return again, nil
}

// Adopted reports whether the nodes belong to the user, as in a compose project. Otherwise, the lab creates the nodes.
func (p *Plan) Adopted() bool { return p.backend.owner() != "" }

// Application reports whether the plan tests an application, that is, a folder without a client.
func (p *Plan) Application() bool { return p.adapter.isApplication() }

// Folder returns the folder that --system names, or nil.
func (p *Plan) Folder() *folder.Folder { return p.adapter.folder }

// ProjectDir returns the directory of the user's compose project, or an empty string if the plan has none.
func (p *Plan) ProjectDir() string {
	switch {
	case p.project.section != nil:
		return p.project.section.Dir
	case p.Compose == "":
		return ""
	}

	source, err := locateProject(p.project.options())
	if err != nil { // the run reports it
		return ""
	}
	return source.Dir()
}

// NodeNames returns the nodes of a compose project, or nil if its files do not show them. It starts nothing.
func (p *Plan) NodeNames() []string {
	if p.Virtual() {
		return p.virtual.nodeNames()
	}
	return p.project.nodeNames()
}

// ImageServices returns the services whose images Docker builds or pulls for a run in virtual time.
func (p *Plan) ImageServices() []string { return p.virtual.imaged }

// KnownFindings returns the findings that the field `known` of x-raftlab accepts.
func (p *Plan) KnownFindings() ([]known.Finding, error) { return p.project.knownFindings() }

// clients returns the clients of the plan, or an error if their program does not exist.
func (p *Plan) clients() (clients, error) {
	program, err := p.ClientProgram()
	program.KeepShared = p.Virtual()
	return clients{p.ClientSettings, program, p.workload, p.Described(), p.Pace.NoFailover}, err
}

// openWithClients returns the system with its clients, for questions about it. Close it with closeSystem.
func (p *Plan) openWithClients() (harness.System, error) {
	c, err := p.clients()
	if err != nil {
		return nil, err
	}
	return c.around(p.opener.open("", ""))
}

// ClientProgram returns the command and the environment of --client, or an error if the program does not exist. It does not look for a
// program that is in the image of --in-cluster, or that Build may still compile.
func (p *Plan) ClientProgram() (client program.Options, err error) {
	if p.adapter.folder != nil {
		client.Env = p.adapter.folder.Env()
	}
	variables, _ := setting.Split(p.nodeSettings()...) // a client may create the table or the bucket that a setting concerns
	client.Env = setting.Replace(client.Env, variables...)
	if p.Virtual() {
		client.Spawn = p.virtual.spawn
	}
	if p.Client == "" || p.AsJob() || p.project.unprepared || p.GoClient != "" {
		client.Command = strings.Fields(p.Client)
		return client, nil
	}

	client.Command, err = program.Command(p.Client)
	switch {
	case err == nil:
		return client, nil
	case p.folderClient:
		return client, usage("--system %s: the client in %s: %w", p.System, p.Compose, err)
	}
	return client, usage("--client: %w", err)
}

func (p *Plan) application() watched { return watched{p.WatchSettings, p.project} }

func (p *Plan) sources() sources { return sources{p.ProgramSettings, p.Client, p.project, p.virtual} }

// Sources reads what another user needs of the folder, beside its commit. The runs are in `out`.
func (p *Plan) Sources(ctx context.Context, out string) (*parcel.Sources, error) {
	return p.sources().collect(ctx, out, p.TokenFile)
}

// Invocation returns the command line that repeats the plan.
func (p *Plan) Invocation() Invocation {
	request := p.Request
	request.Deployment = p.opener.deployment.String() // a later release may draw another one
	return Invocation{request, p.Schedule, p.backend, p.adapter.folder}
}

// GoPackages returns the directory of each package of a node in virtual time, by its import path.
func (p *Plan) GoPackages(ctx context.Context) (map[string]string, error) {
	program, _, err := p.programs.located(ctx, overlay.Program{Package: p.Go})
	if err != nil {
		return nil, err
	}
	return overlay.Packages(ctx, program)
}

// CommandLines says with which arguments each Go program of a folder starts in virtual time. Without the image, they may be wrong.
func (p *Plan) CommandLines() (lines []string) {
	if p.virtual.lab == nil {
		return nil
	}
	_, arguments := setting.Split(p.nodeSettings()...)
	for _, m := range p.virtual.lab.Machines {
		if m.Container != nil { // as in a container
			continue
		}
		line := m.Name + " runs:"
		for _, word := range slices.Concat(m.Args, arguments, strings.Fields(p.NodeArgs)) {
			line += " " + humanize.Quoted(mask.Text(word))
		}
		lines = append(lines, line)
	}
	return lines
}
