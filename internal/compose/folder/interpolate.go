package folder

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/template"

	"raftlab/internal/compose/composefile"
	"raftlab/internal/compose/setting"
	"raftlab/internal/compose/xraftlab"
	"raftlab/internal/text/mask"
)

var (
	variableName = regexp.MustCompile(`\$\{?(\w+)`)
	onlyVariable = regexp.MustCompile(`^\$\{?(\w+)\}?$`)
)

// interpolate replaces the variables in x-raftlab, because docker-compose 1 does so only in the rest of the file. The values come from the
// shell, or from the file .env in the folder. Flags and commands also see the field `environment`. The shell of Prepare replaces its own.
func (f *Folder) interpolate() error {
	variables, unread := composefile.Variables(f.Dir, nil)
	var failed error
	substitute := func(what, text string, lookup template.Mapping) string {
		result, err := template.SubstituteWithOptions(text, lookup, template.WithoutLogging)
		if unread != nil && strings.Contains(text, "$") { // a file .env that compose does not need may have any form
			err = unread
		}
		if err != nil && failed == nil {
			failed = fmt.Errorf("%s in x-raftlab: %w", what, err)
		}
		return result
	}

	for _, name := range slices.Sorted(maps.Keys(f.Environment)) {
		f.Environment[name] = substitute("the variable "+name, f.Environment[name], variables.Resolve)
		mask.AddVariable(name, f.Environment[name])
	}
	maps.Copy(variables, f.Environment)

	for _, name := range slices.Sorted(maps.Keys(f.Flags)) {
		if only := onlyVariable.FindStringSubmatch(f.Flags[name]); only != nil && unread == nil {
			if _, set := variables[only[1]]; !set { // an empty field would select the default without a word
				return fmt.Errorf("%s in x-raftlab needs the environment variable %s, which is not set in the shell or in .env", name, only[1])
			}
		}
		f.Flags[name] = substitute("the field "+name, f.Flags[name], variables.Resolve)
		if slices.Contains(xraftlab.WordLists, name) {
			f.Flags[name] = strings.Join(composefile.Names(f.Flags[name]), ",")
		}
	}

	if f.HTTP != nil {
		err := f.HTTP.interpolate(func(what, text string) string { return substitute(what, text, variables.Resolve) })
		if err != nil {
			return cmp.Or(failed, err)
		}
	}

	inCommand := func(name string) (string, bool) {
		if strings.HasPrefix(name, "RAFTLAB_NODE") || strings.HasPrefix(name, "RAFTLAB_OTHER") { // known only when the command runs
			return "${" + name + "}", true
		}
		return variables.Resolve(name)
	}
	for _, name := range slices.Sorted(maps.Keys(f.Commands)) {
		var err error
		f.Commands[name], err = f.Commands[name].filled(inCommand, func(word string, lookup template.Mapping) string {
			return substitute("the command "+name, word, lookup)
		})
		if err != nil && failed == nil {
			failed = fmt.Errorf("the command %s in x-raftlab: %w", name, err)
		}
	}

	for _, name := range slices.Sorted(maps.Keys(f.Alternatives)) {
		for i, text := range f.Alternatives[name] {
			var err error
			f.Alternatives[name][i], err = setting.Parse(substitute("the alternatives for "+name, text, variables.Resolve))
			if err != nil && failed == nil {
				failed = fmt.Errorf("the alternatives for %s in x-raftlab: %w", name, err)
			}
			mask.AddCommand(f.Alternatives[name][i])
		}
	}

	mask.AddPasswordsIn(f.Prepare)
	unfilled := f.interpolateApplication(variables.Resolve, substitute)
	for _, named := range variableName.FindAllStringSubmatch(f.Prepare, -1) {
		if value, set := variables[named[1]]; set && value != os.Getenv(named[1]) {
			f.fromDotEnv = append(f.fromDotEnv, named[1]+"="+value)
		}
	}
	return cmp.Or(failed, unfilled)
}
