package launch

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"raftlab/chaos/internal/generate/scope"
	"raftlab/harness/cluster/compose"
	"raftlab/internal/compose/composefile"
	"raftlab/internal/compose/setting"
)

// alternatives returns the groups of settings from which a hunt draws, or says why it cannot use those of x-raftlab.
func (p *Plan) alternatives() (groups [][]string, gaps []scope.Gap, err error) {
	f := p.adapter.folder
	if f == nil {
		return nil, nil, nil
	}

	for _, name := range slices.Sorted(maps.Keys(f.Alternatives)) {
		if len(f.Alternatives[name]) > 0 { // a variant removes a group with an empty list
			groups = append(groups, masked(f.Alternatives[name]))
		}
	}

	plain, err := p.plainSettings(slices.Concat(groups...))
	if err != nil {
		return nil, nil, usage("alternatives in x-raftlab: %w", err)
	}
	if len(groups) == 0 || p.Virtual() {
		return groups, nil, nil
	}

	if why := p.startedByOthers(); why != "" {
		return nil, []scope.Gap{{What: "the alternatives of x-raftlab", Why: why}}, nil
	}

	_, _, err = p.overrideFor(plain)
	if err != nil {
		return nil, nil, usage("alternatives in x-raftlab: %w", err)
	}
	return groups, nil, nil
}

// startedByOthers says why the lab cannot give settings to containers, or returns an empty string.
func (p *Plan) startedByOthers() (why string) {
	_, composed := p.backend.(composeBackend)
	if !composed || p.Application() {
		return "only the nodes of a compose file with a client, and nodes in virtual time, can get settings"
	}
	if p.Project != "" {
		return fmt.Sprintf("the project %s is already running, but settings only apply at startup; omit --project", p.Project)
	}
	return ""
}

// checkSettings refuses a schedule whose settings would not reach the nodes.
func (p *Plan) checkSettings() error {
	if len(p.Schedule.Settings) == 0 || p.Virtual() {
		return nil
	}
	if why := p.startedByOthers(); why != "" {
		return usage("%s has a `setting` line: %s", p.origin, why)
	}
	return nil
}

// overrideFor returns the source of the project, and the text of one more compose file, which gives the settings to the nodes.
func (p *Plan) overrideFor(settings []string) (source composefile.Source, override []byte, err error) {
	source, err = locateProject(p.composeOptions())
	if err != nil {
		return source, nil, err
	}
	project, err := source.LoadOr(context.Background(), func() (string, error) {
		return compose.Config(context.Background(), p.composeOptions())
	})
	if err != nil {
		return source, nil, err
	}

	nodes, err := selectNodes(project, p.Services)
	if err != nil {
		return source, nil, err
	}

	source.Env = project.Environment.Values() // with a list of files, compose would not read .env beside the variable COMPOSE_FILE
	variables, arguments := setting.Split(settings...)
	override, err = composefile.Override(source, project, nodes, variables, arguments)
	return source, override, err
}

// addSettings lets the options name one more compose file in dir, with the settings of the schedule.
func (p *Plan) addSettings(o *compose.Options, dir string) error {
	if len(p.Schedule.Settings) == 0 {
		return nil
	}
	source, override, err := p.overrideFor(p.nodeSettings())
	if err != nil {
		return usage("%s has a `setting` line: %w", p.origin, err)
	}
	path := filepath.Join(dir, "settings.yaml")
	o.File = ""
	o.Files = append(source.Files, path)
	o.Env = source.Env
	return os.WriteFile(path, override, 0o600) // the commands may contain values of .env
}
