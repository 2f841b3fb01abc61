package launch

import (
	"cmp"
	"encoding/json"
	"go/build"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/page/parcel"
	"raftlab/internal/text/mask"
)

// This file says what the run of a folder has tested, for a reader on another machine.

// testedSource returns chaos.About.Origin. The runs of a hunt ask Git once, as they build once.
func (p *Plan) testedSource(temp string) (facts map[string]string) {
	if p.adapter.folder == nil {
		return nil
	}

	file, _ := buildOnce(temp, "origin.json", func(to string) error {
		text, _ := json.Marshal(p.readOrigin()) // strings always have an encoding
		return os.WriteFile(to, text, 0o600)
	})
	text, _ := os.ReadFile(file)
	if json.Unmarshal(text, &facts) != nil {
		return p.readOrigin()
	}
	return facts
}

func (p *Plan) readOrigin() map[string]string {
	f := p.adapter.folder
	project, err := readFolder(f, p.Profile)
	if err != nil { // only the installed Compose can read it
		return parcel.Commits(f.Dir)
	}

	facts := parcel.Commits(f.Dir, p.sourceDirs(project)...)
	note := func(service string, words []string) {
		var line []string
		for _, word := range words {
			line = append(line, humanize.Quoted(mask.Text(word)))
		}
		if len(line) > 0 && p.runsService(service) {
			facts[service+" runs"] = strings.Join(line, " ")
		}
	}
	for name, service := range project.Services {
		note(name, slices.Concat(strings.Fields(service.Image), service.Entrypoint, service.Command))
	}
	if p.lab != nil {
		for _, m := range p.lab.Machines {
			if m.Container == nil {
				note(m.Name, m.Args)
			}
		}
	}
	return facts
}

// localPackages returns the Go programs that are built from this machine's source.
func (p *Plan) localPackages() []string {
	fields := p.adapter.folder.Values() // in containers, the command `prepare` builds the same packages
	all := []string{cmp.Or(p.GoClient, fields["go-client"]), p.OldGo}
	nodes, _ := packagesOf(cmp.Or(p.Go, fields["go"]))
	for _, named := range nodes {
		all = append(all, named.pkg)
	}
	return slices.DeleteFunc(all, func(pkg string) bool { return !build.IsLocalImport(pkg) && !filepath.IsAbs(pkg) })
}

func (p *Plan) inFolder(path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(p.adapter.folder.Dir, path)
}

// sourceDirs returns the folders from which the project is built.
func (p *Plan) sourceDirs(project *types.Project) (dirs []string) {
	for _, pkg := range p.localPackages() {
		dirs = append(dirs, p.inFolder(pkg))
	}
	for _, service := range project.Services {
		if service.Build != nil {
			dirs = append(dirs, service.Build.Context)
		}
	}
	return dirs
}

// RunFlags returns the flags that repeat the run beside its schedule, by name.
func (p *Plan) RunFlags() map[string]string {
	flags := map[string]string{}
	for _, f := range p.unusualFlags() {
		flags[f.Name] = f.Value.String()
	}
	return flags
}
