package launch

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/launch/dockerfile"
)

// Outline says what a hunt of an application will test, before anything starts. The hunt writes into the folder `out`.
func (p *Plan) Outline(ctx context.Context, out string) []string {
	known := p.shownBy(nil)
	copied, _ := p.Copy(ctx) // Resolve has reported a refusal
	lines := copied.Lines()

	var loads, invariants []string
	for _, load := range known.Load {
		command := strings.Join(strings.Fields(load.String()), " ")
		loads = append(loads, cmp.Or(load.Request, load.Service)+": "+humanize.Shorten(command, humanize.LineMax/2))
	}
	for _, invariant := range known.Invariants {
		invariants = append(invariants, humanize.Printable(invariant.Name))
	}
	none := "none, so no data is checked"
	if len(loads) > 0 {
		none = "none, so only the writes with RAFTLAB_ID are checked"
	}
	lines = append(lines,
		"load: "+cmp.Or(strings.Join(loads, "; "), "none"),
		"invariants: "+cmp.Or(strings.Join(invariants, "; "), none))
	if p.Probe != "" {
		lines = append(lines, "probes: "+p.Probe)
	}
	if p.Outside != "" {
		lines = append(lines, "outside: "+p.Outside)
	}
	if p.Virtual() {
		lines = append(lines, "containers: only for a failure without faults, which a private copy of the project tries again in real time")
	}

	for _, dir := range p.contextsWith(out) {
		lines = append(lines, fmt.Sprintf("warning: the build context %s contains %s, so each hunt may build the images again; "+
			"add this folder to .dockerignore", dir, out))
	}
	return lines
}

// contextsWith returns the build contexts that include a folder. Docker builds a step again if a file that it copies has changed.
func (p *Plan) contextsWith(folder string) (dirs []string) {
	project, unread := readFolder(p.adapter.folder, p.Profile)
	folder, err := filepath.Abs(folder)
	if unread != nil || err != nil { // the first run reports it
		return nil
	}

	for _, name := range project.ServiceNames() {
		build := project.Services[name].Build
		if build == nil {
			continue
		}
		// Such a file takes the place of .dockerignore (docs.docker.com/build/concepts/context, "Filename and location").
		_, missing := os.Stat(filepath.Join(build.Context, build.Dockerfile+".dockerignore"))
		if missing != nil && dockerfile.Sends(build.Context, folder) {
			dirs = fault.Union(dirs, []string{build.Context})
		}
	}
	return dirs
}
