package launch

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"raftlab/internal/compose/composefile"
	"raftlab/internal/compose/setting"
	"raftlab/internal/compose/xraftlab"
	"raftlab/internal/harness/control"
	"raftlab/internal/host/ownname"
)

// A field of x-raftlab is the default of the flag with its name. It takes effect, or it is refused, and the command line wins.

// huntFields lists the fields that a hunt takes as its own flags.
var huntFields = []string{"faults", "for", "seed", "out", knownField}

// knownField is the only field that is no flag of a run. It names a file from the folder of the project.
var knownField = xraftlab.Known.Name

// over returns the flags that result if the user's flags override the fields of a folder.
func (f Flags) over(values map[string]string) (Flags, error) {
	for _, name := range xraftlab.CommandOnly {
		if _, set := values[name]; set {
			return f, usage("--system %s: the field %s has no effect in x-raftlab; remove it and pass --%[2]s on the command line",
				f.System, name)
		}
	}
	if values["faults"] != "" && values["schedule"] != "" {
		return f, usage("--system %s: x-raftlab can have faults or schedule, but not both", f.System)
	}

	f.forCommand(values)
	declared, given := f.origins(values)
	variables := strings.Fields(values["node-env"])
	f.Set.VisitAll(func(flag *pflag.Flag) {
		if flag.Changed && !(flag.Name == "compose" && f.filesAreSystem()) {
			values[flag.Name] = flag.Value.String()
		}
	})
	values["system"] = f.System
	if f.given("node-env") { // the command line wins for each variable by itself
		typed := strings.Fields(f.NodeEnv)
		values["node-env"] = strings.Join(append(setting.Without(variables, typed...), typed...), " ")
	}

	all := NewFlags()
	if err := setFields(all.Set, values, f.System); err != nil {
		return f, err
	}
	all.Scenario = f.Scenario
	all.Reused = f.Reused
	all.Declared = declared
	all.Typed = given
	if f.Seed != "" { // a command can set it without the flag
		all.Seed = f.Seed
	}
	all.ScheduleFile = cmp.Or(f.ScheduleFile, all.ScheduleFile) // and each file of a folder
	return *all, nil
}

// forCommand removes the fields that are for another backend, or that would change the schedule that the command names.
func (f Flags) forCommand(values map[string]string) {
	f.forBackend(values)
	delete(values, knownField)
	if f.Scenario != "" || f.ScheduleFile != "" || f.Faults != "" {
		delete(values, "faults")
		delete(values, "schedule")
	}
	if f.ScheduleFile != "" { // the file has its seed
		delete(values, "seed")
	}
	if f.Faults == "" && values["faults"] == "" {
		delete(values, "for")
	}
}

// ignoredFields returns a limit for each field that would change the nodes, but that containers do not get, and for a section that the
// lab has not read.
func (p *Plan) ignoredFields() (limits []string) {
	for _, file := range p.unreadSections() {
		limits = append(limits, "the section x-raftlab of "+file+" had no effect, because the command describes the system")
	}
	for _, field := range []string{"node-args", "node-env"} {
		if f := p.section; f != nil && f.Flags[field] != "" && !p.Virtual() {
			limits = append(limits, "the nodes did not get the field "+field+" of x-raftlab, which is only for --backend virtual")
		}
	}
	return limits
}

// unreadSections returns the files in --compose that have a section x-raftlab, but are not files of --system.
func (p *Plan) unreadSections() (files []string) {
	f := p.adapter.folder
	if f == nil || p.Project != "" || p.Compose == f.Values()["compose"] {
		return nil
	}
	own, _ := locateProject(optionsWithFiles(f.Values()["compose"])) // the folder is open already
	named, _ := locateProject(p.composeOptions())                    // `fits` reports the error
	for _, file := range named.Files {
		found, _ := composefile.Extension([]string{file}, "x-raftlab")
		if found.Value != nil && !own.Contains(file) {
			files = append(files, file)
		}
	}
	return files
}

// SetHuntFields gives those flags of a hunt that the user has not set the values in x-raftlab.
func (p *Plan) SetHuntFields(flags *pflag.FlagSet) error {
	if p.section == nil {
		return nil
	}
	values := p.section.Values()
	maps.DeleteFunc(values, func(name, _ string) bool { return !slices.Contains(huntFields, name) || flags.Changed(name) })
	if values[knownField] != "" {
		values[knownField] = p.knownFile()
	}
	p.huntValues = values
	return p.NameHuntField(setFields(flags, values, p.System))
}

// knownFile returns the path that the field `known` of the folder names, or an empty string.
func (p *Plan) knownFile() string {
	file := p.section.Values()[knownField]
	if file == "" || filepath.IsAbs(file) {
		return file
	}
	return filepath.Join(p.section.Dir, file)
}

// NameHuntField adds the place of the field to an error about a flag that SetHuntFields has set.
func (p *Plan) NameHuntField(err error) error {
	return p.adapter.nameField(err, func(flag string) bool { return p.huntValues[flag] != "" })
}

// blamedFlag matches the flag with which an error, or its cause, begins.
var blamedFlag = regexp.MustCompile(`(?:^|: )--([a-z-]+)`)

// nameField adds the place of a field to an error about its flag, because the user has not typed this flag.
func (a adapter) nameField(err error, isField func(flag string) bool) error {
	if a.folder == nil || !errors.Is(err, control.ErrOption) {
		return err
	}

	for _, match := range blamedFlag.FindAllStringSubmatch(err.Error(), -1) {
		flag := match[1]
		if !isField(flag) {
			continue
		}
		if field := a.findField(flag); field.Value != nil {
			return fmt.Errorf("%w (--%s comes from the field %[2]s of x-raftlab in %s)", err, flag, field.Place())
		}
	}
	return err
}

// findField returns the field of the selected variant, or else that of the section.
func (a adapter) findField(name string) composefile.Field {
	source, _ := locateProject(optionsWithFiles(a.folder.Values()["compose"])) // the folder is open already
	section, _ := composefile.Extension(source.Files, "x-raftlab", "environment")

	_, variant, _ := strings.Cut(a.name, ":")
	if field := section.Get("variants").Get(variant).Get(name); field.Value != nil {
		return field
	}
	return section.Get(name)
}

func setFields(flags *pflag.FlagSet, values map[string]string, system string) error {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if err := flags.Set(name, values[name]); err != nil {
			return usage("--system %s: x-raftlab: %w", system, FlagError(ownname.Command()+" run", err))
		}
	}
	return nil
}
