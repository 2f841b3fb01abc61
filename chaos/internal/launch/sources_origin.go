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
	"raftlab/internal/sets"
	"raftlab/internal/text/mask"
)

// This file says what the run of a folder has tested, for a reader on another machine.

// testedSource returns chaos.About.Origin. The runs of a hunt ask Git once, as they build once.
func (src sources) testedSource(temp string) (facts map[string]string) {
	if src.project.folder == nil {
		return nil
	}

	file, _ := buildOnce(temp, "origin.json", func(to string) error {
		text, _ := json.Marshal(src.readOrigin()) // strings always have an encoding
		return os.WriteFile(to, text, 0o600)
	})
	text, _ := os.ReadFile(file)
	if json.Unmarshal(text, &facts) != nil {
		return src.readOrigin()
	}
	return facts
}

func (src sources) readOrigin() map[string]string {
	f := src.project.folder
	project, err := readFolder(f, src.project.Profile)
	if err != nil { // only the installed Compose can read it
		return parcel.Commits(f.Dir)
	}

	facts := parcel.Commits(f.Dir, src.sourceDirs(project)...)
	note := func(service string, words []string) {
		var line []string
		for _, word := range words {
			line = append(line, humanize.Quoted(mask.Text(word)))
		}
		if len(line) > 0 && src.runsService(service) {
			facts[service+" runs"] = strings.Join(line, " ")
		}
	}
	for name, service := range project.Services {
		note(name, slices.Concat(strings.Fields(service.Image), service.Entrypoint, service.Command))
	}
	if src.virtual.lab != nil {
		for _, m := range src.virtual.lab.Machines {
			if m.Container == nil {
				note(m.Name, m.Args)
			}
		}
	}
	return facts
}

// localPackages returns the Go programs that are built from this machine's source.
func (src sources) localPackages() []string {
	fields := src.project.folder.Values() // in containers, the command `prepare` builds the same packages
	all := []string{cmp.Or(src.GoClient, fields["go-client"]), src.OldGo}
	nodes, _ := packagesOf(cmp.Or(src.Go, fields["go"]))
	for _, named := range nodes {
		all = append(all, named.pkg)
	}
	return slices.DeleteFunc(all, func(pkg string) bool { return !build.IsLocalImport(pkg) && !filepath.IsAbs(pkg) })
}

func (src sources) inFolder(path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(src.project.folder.Dir, path)
}

// sourceDirs returns the folders from which the project is built.
func (src sources) sourceDirs(project *types.Project) []string {
	dirs := sets.Map(src.localPackages(), src.inFolder)
	for _, service := range project.Services {
		if service.Build != nil {
			dirs = append(dirs, service.Build.Context)
		}
	}
	return dirs
}
