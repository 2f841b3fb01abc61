package launch

import (
	"context"
	"os"
	"path/filepath"

	"raftlab/chaos/internal/hunt/known"
	"raftlab/harness/cluster/compose"
	"raftlab/internal/compose/composefile"
	"raftlab/internal/compose/setting"
)

// This file has the settings that reach the project from outside its services: x-raftlab, and the lines `setting` of a schedule.

// knownFile returns the path that the field `known` of the folder names, or an empty string.
func (pr userProject) knownFile() string {
	file := pr.section.Values()[knownField]
	if file == "" || filepath.IsAbs(file) {
		return file
	}
	return filepath.Join(pr.section.Dir, file)
}

// knownFindings reads the file that the field `known` names, if any.
func (pr userProject) knownFindings() ([]known.Finding, error) {
	if pr.section == nil || pr.knownFile() == "" {
		return nil, nil
	}

	findings, err := known.Read(pr.knownFile())
	if err != nil {
		return nil, usage("known in x-raftlab: %w", err)
	}
	return findings, nil
}

// ignoredFields returns a sentence for each part of x-raftlab that has no effect on this run: a field that only virtual time applies,
// or a section that the lab has not read.
func (pr userProject) ignoredFields() (limits []string) {
	for _, file := range pr.unreadSections() {
		limits = append(limits, "the section x-raftlab of "+file+" had no effect, because the command describes the system")
	}
	for _, field := range []string{"node-args", "node-env"} {
		if f := pr.section; f != nil && f.Flags[field] != "" && !pr.isVirtual {
			limits = append(limits, "the nodes did not get the field "+field+" of x-raftlab, which is only for --backend virtual")
		}
	}
	return limits
}

// unreadSections returns the files in --compose that have a section x-raftlab, but are not files of --system.
func (pr userProject) unreadSections() (files []string) {
	f := pr.folder
	if f == nil || pr.Project != "" || pr.Compose == f.Values()["compose"] {
		return nil
	}
	own, _ := locateProject(optionsWithFiles(f.Values()["compose"])) // the folder is open already
	named, _ := locateProject(pr.options())                          // `fits` reports the error
	for _, file := range named.Files {
		found, _ := composefile.Extension([]string{file}, "x-raftlab")
		if found.Value != nil && !own.Contains(file) {
			files = append(files, file)
		}
	}
	return files
}

// addSettings writes a compose override file with the node settings to dir, and adds it to the options. `origin` names the schedule in
// errors.
func (pr userProject) addSettings(o *compose.Options, settings []string, origin, dir string) error {
	if len(settings) == 0 {
		return nil
	}
	source, override, err := pr.overrideFor(settings)
	if err != nil {
		return usage("%s has a `setting` line: %w", origin, err)
	}
	path := filepath.Join(dir, "settings.yaml")
	o.File = ""
	o.Files = append(source.Files, path)
	o.Env = source.Env
	return os.WriteFile(path, override, 0o600) // the commands may contain values of .env
}

// overrideFor returns the source of the project, and the text of one more compose file, which gives the settings to the nodes.
func (pr userProject) overrideFor(settings []string) (source composefile.Source, override []byte, err error) {
	source, err = locateProject(pr.options())
	if err != nil {
		return source, nil, err
	}
	project, err := source.LoadOr(context.Background(), func() (string, error) {
		return compose.Config(context.Background(), pr.options())
	})
	if err != nil {
		return source, nil, err
	}

	nodes, err := selectNodes(project, pr.Services)
	if err != nil {
		return source, nil, err
	}

	source.Env = project.Environment.Values() // with a list of files, compose would not read .env beside the variable COMPOSE_FILE
	variables, arguments := setting.Split(settings...)
	override, err = composefile.Override(source, project, nodes, variables, arguments)
	return source, override, err
}
