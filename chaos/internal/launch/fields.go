package launch

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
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

// This file merges x-raftlab with the command line. Each field is the default of the flag with its name, so a flag overrides it. A field
// that can have no effect is refused.

// huntFields lists the fields that a hunt takes as its own flags.
var huntFields = []string{"faults", "for", "seed", "out", knownField}

// knownField is the name of the field with the file of known findings, relative to the project's directory. It is the only field that
// `raftlab run` has no flag for.
var knownField = xraftlab.Known.Name

// over returns the merged flags: the fields of x-raftlab in `values`, overridden by the flags that the user has set. It changes `values`.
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
	all.KeepGoing = all.KeepGoing || f.KeepGoing // a hunt sets it without the flag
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

// SetHuntFields gives those flags of a hunt that the user has not set the values in x-raftlab.
func (p *Plan) SetHuntFields(flags *pflag.FlagSet) (HuntFields, error) {
	if p.project.section == nil {
		return HuntFields{}, nil
	}
	values := p.project.section.Values()
	maps.DeleteFunc(values, func(name, _ string) bool { return !slices.Contains(huntFields, name) || flags.Changed(name) })
	if values[knownField] != "" {
		values[knownField] = p.project.knownFile()
	}
	set := HuntFields{p.adapter, values}
	return set, set.Blame(setFields(flags, values, p.System))
}

// HuntFields are the fields of x-raftlab that Plan.SetHuntFields has given to the flags of a hunt.
type HuntFields struct {
	adapter adapter
	values  map[string]string
}

// Blame adds the place of the field to an error about one of these flags.
func (h HuntFields) Blame(err error) error {
	return h.adapter.nameField(err, func(flag string) bool { return h.values[flag] != "" })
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
