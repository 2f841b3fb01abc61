package launch

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"raftlab/chaos/internal/application"
	"raftlab/harness"
	"raftlab/harness/cluster/virtual"
	"raftlab/harness/systems/httpkv"
	"raftlab/internal/compose/setting"
	"raftlab/internal/harness/control"
	"raftlab/internal/virtual/machine"
	"raftlab/internal/virtual/overlay"
)

// virtualBackend runs the nodes of an adapter, or the services of a folder, in virtual time. It builds a Go program from its source, and
// runs any other service from its image.
type virtualBackend struct{ ownNodes }

func (virtualBackend) name() string { return "virtual" }

func (virtualBackend) title() string { return "Go programs in virtual time" }

func (virtualBackend) register(f *Flags, s *pflag.FlagSet) {
	s.StringVar(&f.Go, "go", "", "main `package` of a node, for --backend virtual: ./cmd/mydb, or a release such as "+
		"example.com/mydb@v1.2.3; per service: api=./cmd/api,db*=./cmd/db (default: each runs from its image)")
	s.StringVar(&f.OldGo, "go-old", "", "main `package` of an older build that the nodes start with and the upgrade fault replaces")
	s.StringVar(&f.GoClient, "go-client", "", "main `package` of the client program, which then runs in virtual time too")
	s.Var(&list{to: &f.NodeArgs, separator: " "}, "node-args",
		"extra `arguments` for each node, separated by spaces, such as '--log-level debug'")
	s.Var(&list{to: &f.NodeEnv, separator: " "}, "node-env", "extra environment `variables` for each node, separated by spaces, such as LOG=debug")
	s.StringVar(&f.Deployment, "deployment", "", "how raftd is deployed: drawn lets the seed choose its start, flags, limits and machines; "+
		"`settings` such as drawn,tls,memory=64MiB replace what was drawn")
	s.BoolVar(&f.Cover, "cover", false,
		"write the nodes' code coverage to coverage.txt; raftlab hunt lists the code that no run reached")
	s.StringVar(&f.Date, "date", "", "`day` on which virtual time begins, such as 2027-01-31, so that your certificates are valid "+
		"(default: the day after the images were built, or 2000-01-01)")
	s.BoolVar(&f.IgnoreFsync, "ignore-fsync", false,
		"make fsync a no-op, to see whether a run with power-cut catches the lost writes")
	s.DurationVar(&f.StopAt, "stop-at", 0,
		"stop the run at this virtual time after cluster startup, and dump every node's stacks to its log")
}

func (virtualBackend) accepts() []flagRule {
	return []flagRule{
		{flag: "go", selects: true}, {flag: "go-old"}, {flag: "go-client"}, {flag: "node-args"}, {flag: "node-env"}, {flag: "deployment"},
		{flag: "cover"}, {flag: "date"}, {flag: "stop-at"}, {flag: "ignore-fsync"}, {flag: "mutant"}, {flag: "port"}, {flag: "copy-max"},
	}
}

// forBackend deletes from `values` the fields of x-raftlab that don't apply to the selected backend, so that one folder works both in
// containers and in virtual time.
func (f Flags) forBackend(values map[string]string) {
	virtualByField := !f.given("backend") && values["backend"] == (virtualBackend{}).name()
	if f.Virtual() || f.given("go") || virtualByField {
		delete(values, "compose")
		return
	}
	if cmp.Or(f.Project, values["project"]) != "" { // its containers exist already
		delete(values, "compose")
		delete(values, "profile")
	}
	for _, name := range []string{"go", "go-old", "go-client", "node-args", "node-env", "cover", "date"} {
		delete(values, name)
	}
}

func (b virtualBackend) checkFlags(f *Flags) error {
	if name := setting.Contradicted(strings.Fields(f.NodeEnv)); name != "" {
		return usage("--node-env has two values for %s, of which only one would have an effect", name)
	}

	if a, err := findAdapter(f.System); err != nil || a.folder == nil {
		for _, flag := range []string{"port", "profile", "copy-max"} {
			if f.given(flag) {
				return usage("--%s needs a compose project, such as --system .", flag)
			}
		}
		return b.ownNodes.checkFlags(f)
	}
	if f.given("nodes") {
		return f.readServices()
	}
	return nil
}

func (b virtualBackend) restoreFlags(f *Flags, usual map[string]string) {
	if a, err := findAdapter(f.System); err != nil || a.folder == nil {
		b.ownNodes.restoreFlags(f, usual)
		return
	}
	f.nodes = f.Services
	usual["nodes"] = ""
}

// resolve checks the flags for virtual time, and sets p.virtual. For a folder, it reads the machines from the compose file, and stores the
// services and the planned copy in p.project. If no program runs under the supervisor, it also marks the `prepare` command as done.
func (virtualBackend) resolve(p *Plan) (_ control.Able, err error) {
	p.virtual = virtualNodes{packages: p.Go, hasDate: p.Date != "", hasForeignClient: p.Client != "" && p.GoClient == ""}
	p.virtual.lab = &machine.Setup{StopAt: p.StopAt, Application: p.Application()}
	p.virtual.start, _ = time.Parse(time.DateOnly, cmp.Or(p.Date, "2000-01-01")) // after an error, the year is 1
	onePackage := p.Go != "" && !strings.Contains(p.Go, "=")
	packageOfAdapter := p.Go == "" && p.adapter.pkg != ""
	oneProgram := onePackage || packageOfAdapter

	switch f := p.adapter.folder; {
	case overlay.Supported() != nil:
		return nil, usage("--backend virtual: %w", overlay.Supported())
	case p.virtual.start.Year() < 2000 || p.virtual.start.Year() > 2099:
		return nil, usage("--date %q is not a day of the years 2000 to 2099, such as 2027-01-31", p.Date)
	case slices.ContainsFunc(strings.Fields(p.NodeEnv), func(v string) bool { return strings.Index(v, "=") < 1 }):
		return nil, usage("--node-env %q must contain only words of the form NAME=value", p.NodeEnv)
	case p.StopAt < 0:
		return nil, usage("--stop-at %v must not be negative", p.StopAt)
	case p.programs.planted != nil && p.Go != "":
		return nil, usage("--mutant can't be used with --go, because raftlab compiles the planted bug from source")
	case p.programs.planted != nil && p.Cover:
		return nil, usage("--cover can't be used with --mutant, because go build -cover would leave out the planted bug")
	case !oneProgram && f == nil:
		return nil, usage("without a compose project, --backend virtual builds the nodes from Go source: name their main package with --go")
	case !oneProgram && (p.Cover || p.OldGo != ""):
		return nil, usage("--cover and --go-old need one Go package for all nodes, such as go: ./cmd/mydb")
	case strings.HasPrefix(p.Client, "go run ") && p.GoClient == "":
		return nil, usage("--backend virtual would compile the client %q in each run: name its package with --go-client, or in x-raftlab, "+
			"such as go-client: ./cmd/client", p.Client)
	case p.Client == "" && p.GoClient != "":
		return nil, usage("--go-client needs --client, which gives the program its name and its arguments")
	case f != nil:
		if err := p.virtual.read(&p.project, nil); err != nil {
			return nil, err
		}
	}

	if !p.virtual.supervised() {
		p.project.unprepared = false // the command `prepare` builds for containers
	} else if err := machine.CheckSupervisor(); err != nil {
		return nil, fmt.Errorf("--backend virtual: %w: %w", err, harness.ErrUnsupported)
	}
	return virtual.Programs{OldBinary: p.programs.oldBuild(), Lab: p.virtual.lab}, nil
}

func (b virtualBackend) describe(p *Plan) string {
	nodes := b.ownNodes.describe(p)
	if p.adapter.folder != nil {
		nodes = composeBackend{}.describe(p)
	}
	if p.IgnoreFsync {
		nodes += " with fsync ignored"
	}
	return nodes
}

func (b virtualBackend) fits(p *Plan, d *draft) error {
	if err := cmp.Or(p.virtual.checkLeftOut(d), p.project.checkOmitted(d, p.NodeNames())); err != nil {
		return err
	}
	if d.Upgrades() && p.programs.oldBuild() == "" {
		return usage("the upgrade fault needs an old build: pass --go-old PACKAGE")
	}

	if p.adapter.folder == nil {
		return b.ownNodes.fits(p, d)
	}
	if err := p.application().fits(d); err != nil {
		return err
	}

	var beside []string
	for _, m := range p.virtual.lab.Machines {
		if m.Beside {
			beside = append(beside, m.Name)
		}
	}
	return d.fitNodes(p.NodeNames(), beside...)
}

// build gets the images and compiles the Go programs. It replaces p.virtual.lab with a new setup for this run. If there are images, it also
// updates p.virtual, p.project and p.able from them; see takeImages.
func (b virtualBackend) build(ctx context.Context, p *Plan, s *setup) error {
	own := *p.virtual.lab // each run has its own trace
	own.Machines = slices.Clone(own.Machines)
	own.IgnoreFsync = p.IgnoreFsync
	own.Hardware = p.opener.deployment.Hardware
	p.virtual.lab = &own

	variables, arguments := setting.Split(p.nodeSettings()...)
	own.Args = arguments
	if !p.opener.adapterAddsArgs() {
		own.Args = append(arguments, strings.Fields(p.NodeArgs)...)
	}
	own.Env = append(strings.Fields(p.NodeEnv), variables...) // the first of two values counts

	s.tested = map[string]string{}
	all, err := p.takeImages(ctx, s.temp.Path())
	if err != nil {
		return err
	}
	if err := p.virtual.openMounts(ctx, p.project, s.temp.Path(), all); err != nil {
		return err
	}
	for service, image := range all {
		s.tested["image_"+service] = image.ID
	}

	backend := virtual.Programs{Seed: p.Schedule.Seed, Lab: &own}
	if err := b.buildPrograms(ctx, p, s, &backend); err != nil {
		return err
	}

	if p.adapter.folder == nil {
		what := s.tested["go"]
		if what == raftd.program {
			what = DescribeRaftd(ctx, ".")
		}
		s.build = fmt.Sprintf("%s, sha256 %.12s", what, s.tested["sha256"])
	}

	s.system = p.opener.open("", backend.Binary)
	s.backend = backend
	if p.adapter.folder != nil {
		s.system = &services{System: s.system}
		s.startTimeout = max(ReadyTimeout, 4*p.Pace.Recovery, p.StartWithin)
		for _, m := range own.Machines { // each service may wait for the health check of the one before it
			s.startTimeout += m.HealthEvery
			if h := m.Health(); h != nil {
				s.startTimeout += h.StartPeriod + h.Interval
			}
		}
	}
	return nil
}

// services wraps the system of a compose project in virtual time, so that the lab reaches its ports through the simulated network.
type services struct {
	harness.System
	harness.Connector
}

func (s *services) Unwrap() harness.System { return s.System }

// ConnectWith also connects the adapter, if that opens connections itself.
func (s *services) ConnectWith(dial harness.DialFunc) {
	s.Connector.ConnectWith(dial)
	if store, is := harness.Capability[*httpkv.System](s.System); is {
		store.ConnectWith(dial)
	}
}

// Ready returns nil if the port accepts a connection. An application decides for itself.
func (s *services) Ready(ctx context.Context, endpoint string) error {
	if _, is := harness.Capability[*application.System](s.System); is {
		return s.System.Ready(ctx, endpoint)
	}
	conn, err := s.DialContext(ctx, "tcp", endpoint)
	if err != nil {
		return fmt.Errorf("%w (--port selects another port)", err)
	}
	return conn.Close()
}

// buildPrograms compiles the Go programs of the nodes, and prepares the client.
func (virtualBackend) buildPrograms(ctx context.Context, p *Plan, s *setup, b *virtual.Programs) error {
	defer sayIfSlow(ctx, "compiling for virtual time; the first time takes minutes, because it includes the standard library").Stop()
	if err := p.programs.buildVirtual(ctx, s, b, p.Schedule.Upgrades()); err != nil || p.Client == "" {
		return err
	}

	client, err := p.ClientProgram()
	if err != nil {
		return err
	}
	if p.GoClient == "" {
		b.Lab.Client, s.tested["sha256_client"], err = clientMachine(client, s.temp.Path())
		return err
	}
	b.Lab.Client = machine.Machine{Args: append([]string{"client"}, clientArguments(client.Command)...), Env: client.Env}
	b.Lab.Client.Program, s.tested["sha256_client"], err = p.programs.buildGo(ctx, s, "client", overlay.Program{Package: p.GoClient}, nil)
	return err
}
