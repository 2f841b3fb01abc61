package launch

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/mutants"
	"raftlab/harness"
	"raftlab/harness/cluster/process"
	"raftlab/harness/cluster/virtual"
	"raftlab/harness/systems/httpkv"
	"raftlab/internal/compose/setting"
	"raftlab/internal/harness/control"
	"raftlab/internal/host/carried"
	"raftlab/internal/host/ownname"
	"raftlab/internal/host/ownsource"
	"raftlab/internal/virtual/machine"
	"raftlab/internal/virtual/overlay"
)

// virtualBackend runs the nodes of an adapter, or the services of a folder, in virtual time. It builds a Go program from its source, and
// runs any other service from its image.
type virtualBackend struct{ ownNodes }

func (virtualBackend) name() string  { return "virtual" }
func (virtualBackend) title() string { return "Go programs in virtual time" }

func (virtualBackend) register(f *Flags, s *pflag.FlagSet) {
	s.StringVar(&f.Go, "go", "", "main `package` of a node, for --backend virtual: ./cmd/mydb, or a release such as "+
		"example.com/mydb@v1.2.3; per service: api=./cmd/api,db*=./cmd/db (default: each runs from its image)")
	s.StringVar(&f.OldGo, "go-old", "", "main `package` of an older build that the nodes start with and the upgrade fault replaces")
	s.StringVar(&f.GoClient, "go-client", "", "main `package` of the client program, which then runs in virtual time too")
	s.Var(&list{to: &f.NodeArgs, separator: " "}, "node-args",
		"extra `arguments` for each node, separated by spaces, such as '--log-level debug'")
	s.Var(&list{to: &f.NodeEnv, separator: " "}, "node-env", "extra environment `variables` for each node, separated by spaces, such as LOG=debug")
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
		{flag: "go", selects: true}, {flag: "go-old"}, {flag: "go-client"}, {flag: "node-args"}, {flag: "node-env"},
		{flag: "cover"}, {flag: "date"}, {flag: "stop-at"}, {flag: "ignore-fsync"}, {flag: "mutant"}, {flag: "port"}, {flag: "copy-max"},
	}
}

// Virtual reports whether the run is in virtual time, where a seed repeats it exactly.
func (s Settings) Virtual() bool { return s.Backend == virtualBackend{}.name() }

// Ordinary returns the settings that run ordinary builds of the same system: a folder in containers, and another system as local processes.
// A hunt calls it too, so the errors about a run in virtual time do not name the flag --ordinary.
func (s Settings) Ordinary() (Settings, error) {
	a, err := findAdapter(s.System)
	switch {
	case !s.Virtual():
		return s, usage("--ordinary is for a run with --backend virtual, but this one had --backend %s", s.Backend)
	case err != nil:
		return s, err
	case s.NodeArgs+s.NodeEnv != "":
		return s, usage("the run has the setting node-args or node-env, which only the nodes in virtual time can get")
	case s.IgnoreFsync:
		return s, usage("the run has --ignore-fsync, which only the disks in virtual time can do")
	case a.folder != nil:
		s.Backend = composeBackend{}.name()
		s.Compose = a.folder.Values()["compose"]
	case s.Go != "" || s.OldGo != "":
		return s, usage("the lab builds the package in --go only for virtual time; "+
			"build it, and use %s run --binary with the schedule in executed.txt", ownname.Command())
	default:
		s.Backend = processBackend{}.name()
	}

	s.Baseline = "" // its times are those of virtual time
	s.Go, s.OldGo, s.GoClient, s.Date = "", "", "", ""
	s.Cover = false
	return s, nil
}

// forBackend removes the values of a folder that are for another backend, so that one folder serves containers and virtual time.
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

func (virtualBackend) resolve(p *Plan) (_ control.Able, err error) {
	p.lab = &machine.Setup{StopAt: p.StopAt, Application: p.Application()}
	p.start, _ = time.Parse(time.DateOnly, cmp.Or(p.Date, "2000-01-01")) // after an error, the year is 1
	onePackage := p.Go != "" && !strings.Contains(p.Go, "=")
	packageOfAdapter := p.Go == "" && p.adapter.pkg != ""
	oneProgram := onePackage || packageOfAdapter

	switch f := p.adapter.folder; {
	case overlay.Supported() != nil:
		return nil, usage("--backend virtual: %w", overlay.Supported())
	case p.start.Year() < 2000 || p.start.Year() > 2099:
		return nil, usage("--date %q is not a day of the years 2000 to 2099, such as 2027-01-31", p.Date)
	case slices.ContainsFunc(strings.Fields(p.NodeEnv), func(v string) bool { return strings.Index(v, "=") < 1 }):
		return nil, usage("--node-env %q must contain only words of the form NAME=value", p.NodeEnv)
	case p.StopAt < 0:
		return nil, usage("--stop-at %v must not be negative", p.StopAt)
	case p.planted != nil && p.Go != "":
		return nil, usage("--mutant can't be used with --go, because raftlab compiles the planted bug from source")
	case p.planted != nil && p.Cover:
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
		if err := p.resolveMachines(nil); err != nil {
			return nil, err
		}
	}

	if !p.supervised() {
		p.unprepared = false // the command `prepare` builds for containers
	} else if err := machine.CheckSupervisor(); err != nil {
		return nil, fmt.Errorf("--backend virtual: %w: %w", err, harness.ErrUnsupported)
	}
	return virtual.Programs{OldBinary: p.oldBuild(), Lab: p.lab}, nil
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

func (b virtualBackend) fits(p *Plan) error {
	if err := cmp.Or(p.checkLeftOut(), p.checkOmitted()); err != nil {
		return err
	}
	if p.Schedule.Upgrades() && p.oldBuild() == "" {
		return usage("the upgrade fault needs an old build: pass --go-old PACKAGE")
	}

	if p.adapter.folder == nil {
		return b.ownNodes.fits(p)
	}
	if err := p.fitsApplication(p.services); err != nil {
		return err
	}

	var beside []string
	for _, m := range p.lab.Machines {
		if m.Beside {
			beside = append(beside, m.Name)
		}
	}
	return p.fitsNodes(p.machineNames(), beside...)
}

// machineNames returns the nodes of a folder in virtual time.
func (p *Plan) machineNames() (nodes []string) {
	for _, m := range p.lab.Machines {
		if !m.Beside && !m.Spare {
			nodes = append(nodes, m.Name)
		}
	}
	return nodes
}

func (virtualBackend) build(ctx context.Context, p *Plan, s *setup) error {
	own := *p.lab // each run has its own trace
	own.Machines = slices.Clone(own.Machines)
	own.IgnoreFsync = p.IgnoreFsync
	p.lab = &own

	variables, arguments := setting.Split(p.nodeSettings()...)
	p.lab.Args = arguments
	if !p.adapterAddsArgs() {
		p.lab.Args = append(arguments, strings.Fields(p.NodeArgs)...)
	}
	p.lab.Env = append(strings.Fields(p.NodeEnv), variables...) // the first of two values counts

	s.tested = map[string]string{}
	all, err := p.takeImages(ctx, s.temp.Path())
	if err != nil {
		return err
	}
	if err := p.openMounts(ctx, s.temp.Path(), all); err != nil {
		return err
	}
	for service, image := range all {
		s.tested["image_"+service] = image.ID
	}

	b := virtual.Programs{Seed: p.Schedule.Seed, Lab: p.lab}
	if err := p.buildPrograms(ctx, s, &b); err != nil {
		return err
	}

	if p.adapter.folder == nil {
		what := s.tested["go"]
		if what == raftd.program {
			what = DescribeRaftd(ctx, ".")
		}
		s.build = fmt.Sprintf("%s, sha256 %.12s", what, s.tested["sha256"])
	}

	s.system = p.open("", b.Binary)
	s.backend = b
	if p.adapter.folder != nil {
		s.system = &services{System: s.system}
		s.startTimeout = max(ReadyTimeout, 4*p.Pace.Recovery, p.StartWithin)
		for _, m := range p.lab.Machines { // each service may wait for the health check of the one before it
			s.startTimeout += m.HealthEvery
			if h := m.Health(); h != nil {
				s.startTimeout += h.StartPeriod + h.Interval
			}
		}
	}
	return nil
}

// buildPrograms compiles the Go programs of the nodes, and prepares the client.
func (p *Plan) buildPrograms(ctx context.Context, s *setup, b *virtual.Programs) (err error) {
	defer sayIfSlow(ctx, "compiling for virtual time; the first time takes minutes, because it includes the standard library").Stop()

	if pkg := cmp.Or(p.Go, p.adapter.program); pkg != "" {
		s.tested["go"] = pkg
	}
	if strings.Contains(p.Go, "=") {
		err = p.buildEach(ctx, s)
	} else if s.tested["go"] != "" {
		b.Binary, s.tested["sha256"], err = p.buildGo(ctx, s, "new", overlay.Program{Package: p.Go, Cover: p.Cover}, p.planted)
	}
	if err != nil {
		return err
	}

	if p.Schedule.Upgrades() {
		if b.OldBinary, s.tested["sha256_old"], err = p.buildGo(ctx, s, "old", overlay.Program{Package: p.OldGo}, nil); err != nil {
			return err
		} else if s.tested["sha256_old"] == s.tested["sha256"] {
			return usage("--go-old %s is the same binary as %s, but an upgrade needs two different builds", p.OldGo, s.tested["go"])
		}
	}

	if p.GoClient != "" {
		client, _ := p.ClientProgram() // looks for no file
		p.lab.Client = machine.Machine{Args: append([]string{"client"}, clientArguments(client.Command)...), Env: client.Env}
		p.lab.Client.Program, s.tested["sha256_client"], err = p.buildGo(ctx, s, "client", overlay.Program{Package: p.GoClient}, nil)
	} else if p.Client != "" {
		p.lab.Client, s.tested["sha256_client"], err = p.clientMachine(s.temp.Path())
	}
	return err
}

// buildEach compiles the package of each service that --go names.
func (p *Plan) buildEach(ctx context.Context, s *setup) (err error) {
	all, _ := packagesOf(p.Go) // resolve has checked the text
	for i := range p.lab.Machines {
		m := &p.lab.Machines[i]
		if pkg := all.of(m.Service); pkg != "" && err == nil {
			role := fmt.Sprint("service", slices.IndexFunc(all, func(n namedPackage) bool { return n.pkg == pkg }))
			m.Program, s.tested["sha256_"+m.Service], err = p.buildGo(ctx, s, role, overlay.Program{Package: pkg}, nil)
		}
	}
	return err
}

// clientArguments returns the arguments in the command of a client, which is a program or `go run PACKAGE`.
func clientArguments(command []string) []string {
	if len(command) > 2 && command[0] == "go" && command[1] == "run" {
		return command[3:]
	}
	return command[min(1, len(command)):]
}

// buildGo builds a package for virtual time. Without a package, it builds the program of the adapter.
func (p *Plan) buildGo(ctx context.Context, s *setup, role string, program overlay.Program,
	planted *mutants.Mutant) (path, sum string, err error) {
	dir := filepath.Join(s.temp.Path(), role)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", "", err
	}
	compile := func(to string) error { return p.compileGo(ctx, program, planted, to) }
	path, err = buildOnce(s.temp.Path(), filepath.Join(role, cmp.Or(p.adapter.program, "node")), compile)
	if err != nil {
		return "", "", err
	}
	sum, err = hashOnce(s.temp.Path(), role, path)
	return path, sum, err
}

// hashOnce returns the SHA-256 of a program that buildOnce has built. To read it in each run would take a twentieth of a short run.
func hashOnce(own, role, program string) (string, error) {
	file, err := buildOnce(own, role+".sha256", func(to string) error {
		sum, err := process.HashFile(program)
		if err != nil {
			return err
		}
		return os.WriteFile(to, []byte(sum), 0o644)
	})
	if err != nil {
		return "", err
	}
	sum, err := os.ReadFile(file)
	return string(sum), err
}

func (p *Plan) compileGo(ctx context.Context, program overlay.Program, planted *mutants.Mutant, to string) error {
	_, inClone := ownsource.CloneAround(".")
	isPlainRaftd := program.Package == "" && !program.Cover && planted == nil && p.adapter.program == carried.Node
	if isPlainRaftd && !inClone {
		if content, err := carried.Read(carried.VirtualNode, runtime.GOARCH); err == nil {
			return os.WriteFile(to, content, 0o755)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}

	program, root, err := p.located(ctx, program)
	if err != nil {
		return err
	}
	if program.Replace, err = patched(planted, root, filepath.Dir(to)); err != nil {
		return err
	}
	return overlay.Build(ctx, program, to)
}

// GoPackages returns the directory of each package of a node in virtual time, by its import path.
func (p *Plan) GoPackages(ctx context.Context) (map[string]string, error) {
	program, _, err := p.located(ctx, overlay.Program{Package: p.Go})
	if err != nil {
		return nil, err
	}
	return overlay.Packages(ctx, program)
}

// located adds where and how the go command finds a program. For the program of the adapter, it also returns the root of raftlab's source.
func (p *Plan) located(ctx context.Context, program overlay.Program) (_ overlay.Program, root string, err error) {
	if f := p.adapter.folder; f != nil {
		program.Dir = f.Dir
	}
	if p.adapter.program == carried.Node {
		program.Flags = []string{"-tags", "lab"}
	}
	if program.Package == "" {
		if root, err = p.sourceRoot(ctx); err != nil {
			return program, "", fmt.Errorf("cannot compile %s: %w, or pass --go", p.adapter.program, err)
		}
		program.Dir = filepath.Join(root, p.adapter.module)
		program.Package = p.adapter.pkg
	}
	return program, root, nil
}

// sourceRoot returns the folder of raftlab's source. A planted bug and a system in a module of its own need a clone.
func (p *Plan) sourceRoot(ctx context.Context) (string, error) {
	_, inClone := ownsource.CloneAround(".")
	if inClone || p.planted != nil || p.adapter.pkg != RaftdPackage {
		return mutants.ModuleRoot(".")
	}
	source, err := ownsource.Find(ctx)
	return source.Dir, err
}

// patched writes the files that a mutant changes to dir, and returns them by the paths of their originals.
func patched(m *mutants.Mutant, root, dir string) (map[string]string, error) {
	if m == nil {
		return nil, nil
	}
	path, err := m.Overlay(root, dir)
	if err != nil {
		return nil, err
	}
	var list struct{ Replace map[string]string }
	text, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, &list)
	}
	return list.Replace, err
}

// spawn starts the client program in the cluster that runs now.
func (p *Plan) spawn(name string, stderr io.Writer) (io.WriteCloser, io.Reader, func() string, error) {
	return p.lab.Spawn(name, stderr)
}

// services is the system of a folder in virtual time.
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
