package launch

import (
	"cmp"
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
	"raftlab/chaos/internal/launch/images"
	"raftlab/chaos/internal/launch/machines"
	"raftlab/internal/compose/composefile"
	"raftlab/internal/compose/folder"
	"raftlab/internal/compose/projectcopy"
)

// This file reads a compose project as machines for virtual time. It changes no plan.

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
func readMachines(f *folder.Folder, s ProjectSettings, packages string, built map[string]images.Image) (machines.Result, error) {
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

	o, err := machineOptions(f, s, packages, project)
	if err != nil {
		return machines.Result{}, err
	}

	// With one package for all nodes, a run needs neither Docker nor a supervisor.
	o.OnlyNodes = packages != "" && !strings.Contains(packages, "=")
	o.Images = built
	result := machines.Read(project, o)
	for i, m := range result.Machines {
		result.Machines[i].Spare = slices.Contains(spare.services, m.Service)
	}
	result.Tools = tools
	result.Limits = append(result.Limits, projectcopy.Replaced(project)...)
	if f.Prepare != "" && packages != "" && !buildsUsualProgram(f) {
		result.Limits = append(result.Limits, "the command prepare did not run for the programs in `go`")
	}
	if len(f.Commands) > 0 && packages != "" {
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
func machineOptions(f *folder.Folder, s ProjectSettings, goPackages string, project *types.Project) (o machines.Options, err error) {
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

	all, err := packagesOf(goPackages)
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

// InVirtualTime says what --backend virtual would refuse in a folder, and what it would leave out.
func InVirtualTime(f *folder.Folder) (obstacles, limits []string) {
	s := Settings{Services: f.Flags["nodes"], Profile: f.Flags["profile"]}
	if text := f.Flags["port"]; text != "" {
		if err := (port{&s}).Set(text); err != nil {
			return []string{err.Error()}, nil
		}
	}

	result, err := readMachines(f, s.ProjectSettings, f.Flags["go"], nil)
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
