package launch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/launch/images"
	"raftlab/chaos/internal/launch/machines"
	"raftlab/harness/cluster/compose"
	"raftlab/internal/compose/composefile"
	"raftlab/internal/compose/folder"
	"raftlab/internal/compose/projectcopy"
	"raftlab/internal/compose/setting"
	"raftlab/internal/harness/control"
	"raftlab/internal/text/mask"
	"raftlab/internal/text/suggest"
)

// readProject reads a compose project, without Docker.
func readProject(o compose.Options) (*types.Project, error) {
	source, err := locateProject(o)
	if err != nil {
		return nil, err
	}
	return source.Load(context.Background())
}

// readFolder reads the project of a folder with the profiles in a value of --profile.
func readFolder(f *folder.Folder, profiles string) (*types.Project, error) {
	return readProject(folderOptions(f, profiles))
}

func folderOptions(f *folder.Folder, profiles string) compose.Options {
	o := optionsWithFiles(f.Values()["compose"])
	o.Profiles = composefile.Names(profiles)
	o.Env = f.Env()
	return o
}

func locateProject(o compose.Options) (composefile.Source, error) {
	if o.File != "" {
		o.Files = []string{o.File}
	}
	if len(o.Files) == 0 {
		return composefile.Source{}, errors.New("the project has no file")
	}
	return composefile.Locate(o.Files, o.Profiles, o.Env)
}

// namedPackage is a Go package for the services that a name or a pattern selects.
type namedPackage struct{ services, pkg string }

type packages []namedPackage

// packagesOf parses the value of --go: one package, whose field `services` is then empty, or a list such as api=./cmd/api,db*=./cmd/db.
func packagesOf(text string) (all packages, err error) {
	if text != "" && !strings.Contains(text, "=") {
		return packages{{pkg: text}}, nil
	}
	for _, pair := range composefile.Names(text) {
		services, pkg, _ := strings.Cut(pair, "=")
		if _, invalid := path.Match(services, ""); services == "" || pkg == "" || invalid != nil {
			return nil, fmt.Errorf("--go: %q is not a per-service package, such as api=./cmd/api", pair)
		}
		all = append(all, namedPackage{services, pkg})
	}
	return all, nil
}

// of returns the package of a service, or an empty string. Its name wins over a pattern.
func (all packages) of(service string) (pkg string) {
	for _, named := range all {
		if match, _ := path.Match(named.services, service); named.services == service || match && pkg == "" {
			pkg = named.pkg
		}
	}
	return pkg
}

// readMachines returns the project of a folder in virtual time. Without `built`, the services that need an image are incomplete.
func readMachines(f *folder.Folder, s Settings, built map[string]images.Image) (machines.Result, error) {
	project, err := readFolder(f, s.Profile)
	if err != nil {
		return machines.Result{}, err
	}

	spare := sparesIn(f, project)
	if len(spare.services) > 0 {
		s = spare.asNodes(s)
		if project, err = readFolder(f, s.Profile); err != nil {
			return machines.Result{}, err
		}
	}

	var tools []projectcopy.Omission
	rest, leftOut, refused := projectcopy.WithoutTools(project, nil)
	if f.Application() && refused == nil { // otherwise, the obstacles name the service
		project = rest
		tools = leftOut
	}

	o, err := machineOptions(f, s, project)
	if err != nil {
		return machines.Result{}, err
	}

	// With one package for all nodes, a run needs neither Docker nor a supervisor.
	o.OnlyNodes = s.Go != "" && !strings.Contains(s.Go, "=")
	o.Images = built
	result := machines.Read(project, o)
	for i, m := range result.Machines {
		result.Machines[i].Spare = slices.Contains(spare.services, m.Service)
	}
	result.Tools = tools
	result.Limits = append(result.Limits, projectcopy.Replaced(project)...)
	if f.Prepare != "" && s.Go != "" && !buildsUsualProgram(f) {
		result.Limits = append(result.Limits, "the command prepare did not run for the programs in `go`")
	}
	if len(f.Commands) > 0 && s.Go != "" {
		commands := strings.Join(slices.Sorted(maps.Keys(f.Commands)), ", ")
		result.Limits = append(result.Limits, "these commands of x-raftlab cannot run in a service in `go`: "+commands)
	}
	return result, nil
}

func obstaclesOf(r machines.Result) error {
	if len(r.Obstacles) == 0 {
		return nil
	}
	return errors.New(strings.Join(r.Obstacles, " · "))
}

// machineOptions returns what the folder and the flags say about the services.
func machineOptions(f *folder.Folder, s Settings, project *types.Project) (o machines.Options, err error) {
	if o.Nodes, err = selectNodes(project, s.Services); err != nil {
		return o, err
	}

	ports := map[string]int{}
	if s.Ports != "" {
		ports, _ = portsOf(s.Ports) // the flag has checked the text
	}
	for _, name := range slices.Sorted(maps.Keys(ports)) {
		if !names(name, project.ServiceNames()) {
			return o, notInProject("--port", name, project)
		}
	}
	o.Port = func(node, service string) int {
		return cmp.Or(ports[node], ports[service], portByPattern(ports, service), s.Port)
	}

	all, err := packagesOf(s.Go)
	for _, named := range all {
		if named.services == "" {
			all = nil
			for _, node := range o.Nodes {
				all = append(all, namedPackage{node, named.pkg})
			}
		} else if !slices.ContainsFunc(project.ServiceNames(), func(name string) bool { return packages{named}.of(name) != "" }) {
			return o, notInProject("--go", named.services, project)
		}
	}
	o.Go = func(service string) (string, []string) { return all.of(service), programNames(f.Dir, all.of(service)) }

	if !f.Application() || err != nil {
		return o, err
	}
	system := applicationOf("", f)
	o.Application = true
	o.Provided = system.Files()
	o.Loads = application.LoadServices(system.Load)
	for _, command := range system.InServices() {
		o.Executes = append(o.Executes, command.Service)
	}
	o.Dir, err = filepath.Abs(f.Dir)
	return o, err
}

// buildsUsualProgram reports whether virtual time does all the work of the command `prepare` itself.
func buildsUsualProgram(f *folder.Folder) bool {
	return onlyGoBuild.MatchString(f.Prepare) && !changesProgram.MatchString(f.Prepare) &&
		f.Environment["GOFLAGS"]+f.Environment["GOEXPERIMENT"] == ""
}

var (
	onlyGoBuild = regexp.MustCompile(`^((CGO_ENABLED=0 |GOOS=linux )*go build [^;&|\n]*(&& |$))+$`)
	// changesProgram matches the options of go build that select other code or set variables, and what the shell may expand to them.
	changesProgram = regexp.MustCompile("-(tags|overlay|modfile|race|X)\\b|[$`]")
)

func portByPattern(ports map[string]int, service string) int {
	for _, pattern := range slices.Sorted(maps.Keys(ports)) {
		if match, _ := path.Match(pattern, service); match {
			return ports[pattern]
		}
	}
	return 0
}

// selectNodes returns the services that the value of --nodes selects. An empty value selects all.
func selectNodes(project *types.Project, patterns string) (nodes []string, err error) {
	for _, pattern := range composefile.Names(cmp.Or(patterns, "*")) {
		selected := slices.DeleteFunc(project.ServiceNames(), func(name string) bool {
			match, _ := path.Match(pattern, name) // an invalid pattern matches nothing
			return !match
		})
		if len(selected) == 0 {
			return nil, notInProject("--nodes", pattern, project)
		}
		nodes = append(nodes, selected...)
	}
	return slices.Compact(slices.Sorted(slices.Values(nodes))), nil
}

func notInProject(flag, name string, project *types.Project) error {
	hint := suggest.Hint(name, project.ServiceNames(), "")
	if names(name, project.DisabledServiceNames()) {
		hint = composefile.Inactive(project)
	}
	return fmt.Errorf("%s: service %q is not in the compose project; %s", flag, name, hint)
}

// resolveMachines gives the plan the machines of its folder. The error lists all obstacles.
func (p *Plan) resolveMachines(built map[string]images.Image) error {
	result, err := readMachines(p.adapter.folder, p.Settings, built)
	if err = cmp.Or(err, obstaclesOf(result)); err != nil {
		return usage("--system %s --backend virtual: %w", p.System, err)
	}

	p.lab.Machines = result.Machines
	p.lab.Twins = result.Twins
	p.lab.Subnet = result.Subnet
	p.lab.Limits = result.Limits
	p.leftOut = result.LeftOut
	p.imaged = result.Imaged
	p.fromContexts = result.FromContexts

	p.services = nil
	for _, m := range result.Machines {
		p.services = append(p.services, m.Service)
	}
	p.services = slices.Compact(p.services)

	if err := p.planMachines(result.Tools); err != nil {
		return usage("--system %s: %w", p.System, err)
	}
	return nil
}

// InVirtualTime says what --backend virtual would refuse in a folder, and what it would leave out.
func InVirtualTime(f *folder.Folder) (obstacles, limits []string) {
	s := Settings{Go: f.Flags["go"], Services: f.Flags["nodes"], Profile: f.Flags["profile"]}
	if text := f.Flags["port"]; text != "" {
		if err := (port{&s}).Set(text); err != nil {
			return []string{err.Error()}, nil
		}
	}

	result, err := readMachines(f, s, nil)
	if err != nil {
		return []string{err.Error()}, nil
	}
	for _, tool := range result.Tools {
		result.Limits = append(result.Limits, tool.Limit())
	}
	return result.Obstacles, result.Limits
}

// GoPackage returns the one of these directories of main packages that a service runs according to its Dockerfile, or "".
func GoPackage(f *folder.Folder, profiles, service string, mains []string) string {
	project, err := readFolder(f, profiles)
	if err != nil { // a run reports it
		return ""
	}
	return machines.GoPackage(project, service, mains)
}

// checkLeftOut refuses a fault that is aimed at a service that virtual time does not run.
func (p *Plan) checkLeftOut() error {
	absent := map[string]control.Bystander{}
	for _, name := range p.leftOut {
		absent[name] = control.Bystander{Why: "virtual time leaves out all but the nodes if `go` is one package; " +
			"write go: {SERVICE: PACKAGE}"}
	}
	if err := p.Schedule.Avoids(absent, p.machineNames()); err != nil {
		return usage("%s: %w", p.origin, WithoutPrefix(err))
	}
	return nil
}

// CommandLines says with which arguments each Go program of a folder starts in virtual time. Without the image, they may be wrong.
func (p *Plan) CommandLines() (lines []string) {
	if p.lab == nil {
		return nil
	}
	_, arguments := setting.Split(p.nodeSettings()...)
	for _, m := range p.lab.Machines {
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

// NodeNames returns the nodes of a compose project, such as db-1 and db-2 for a service with two replicas. It starts nothing, and returns
// nil if the files do not show them.
func (p *Plan) NodeNames() (nodes []string) {
	if p.lab != nil {
		return p.machineNames()
	}
	project, err := readProject(p.composeOptions())
	if err != nil && p.Application() { // the installed compose may still have listed the services
		return p.services
	}
	if err != nil {
		return nil
	}
	services, _ := selectNodes(project, p.Services) // Resolve has reported a wrong name
	for _, name := range slices.DeleteFunc(services, p.isOmitted) {
		nodes = append(nodes, machines.Containers(project.Services[name])...)
	}
	return nodes
}

// programNames returns the names that a command may give the program of a package: that from go install, and for a relative package also
// that of its directory and of its module.
func programNames(dir, pkg string) []string {
	names := []string{programName(pkg)}
	if strings.HasPrefix(pkg, ".") {
		whole, _ := filepath.Abs(filepath.Join(dir, pkg))      // the folder was read, so the working directory exists
		text, _ := os.ReadFile(filepath.Join(whole, "go.mod")) // most packages are not the root of their module
		names = append(names, filepath.Base(whole))
		if module := moduleLine.FindSubmatch(text); module != nil {
			names = append(names, programName(string(module[1])))
		}
	}
	return names
}

var moduleLine = regexp.MustCompile(`(?m)^module\s+"?([^\s"]+)`)

// programName returns the name that go install gives to the program of a package.
func programName(pkg string) string {
	pkg, _, _ = strings.Cut(pkg, "@")
	if _, err := strconv.Atoi(strings.TrimPrefix(path.Base(pkg), "v")); err == nil {
		pkg = path.Dir(pkg)
	}
	return cmp.Or(strings.Trim(path.Base(pkg), "./"), "node")
}
