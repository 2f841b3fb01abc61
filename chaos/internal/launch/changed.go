package launch

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"
)

// This file plans a stored run again with another system, so that a replay can test a fix. It returns new plans, and changes none.

// SameFolder reports whether both plans start the same variant of one folder, with the same programs.
func (p *Plan) SameFolder(other *Plan) bool {
	if p.adapter.folder == nil || other.adapter.folder == nil {
		return false
	}

	samePrograms := p.Image == other.Image && p.Binary == other.Binary && p.Mutant == other.Mutant
	return samePrograms && wholeName(p.System) == wholeName(other.System)
}

// wholeName returns the name of a system in a form that is equal for all spellings of its path.
func wholeName(system string) string {
	path, variant, _ := strings.Cut(system, ":")
	if absolute, err := filepath.Abs(path); err == nil && IsPath(path) {
		path = absolute
	}
	return path + ":" + variant
}

// With returns the plan of the same schedule file against another system, program or image. The keys of `changes` are names of flags.
// The fields of x-raftlab count as they are today.
func (p *Plan) With(changes map[string]string) (*Plan, error) {
	a, _ := findAdapter(typedSystem(changes["system"])) // the new plan reports an error
	built := []string{"mutant", "binary", "image", "baseline"}
	if changes["system"] != "" && wholeName(a.name) != wholeName(p.System) {
		built = append(built, "compose", "project", "client", "functions", "port", "profile", "go", "go-client", "client-commands", "leader-log", "exits", "harmless",
			"autopilot")
	}
	becomesFolder := a.folder != nil && p.adapter.folder == nil && !p.Virtual()
	if becomesFolder || changes["binary"]+changes["image"] != "" {
		built = append(built, "backend")
	}

	values := p.Invocation().ownFlags()
	maps.DeleteFunc(values, func(name, _ string) bool { return slices.Contains(built, name) })
	values["schedule"] = p.ScheduleFile
	values["out"] = p.Out
	maps.Copy(values, changes)

	f := NewFlags()
	f.Reused = true
	if err := setFields(f.Set, values, p.System); err != nil {
		return nil, err
	}
	return f.Plan()
}
