package folder

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/dotenv"
	"github.com/compose-spec/compose-go/v2/template"

	"raftlab/harness/plaintext"
)

// interpolate replaces the variables in the environment and the commands of x-raftlab, because docker-compose 1 does so only in the rest
// of the file. The values come from the environment, or from the file .env in the folder.
func (f *Folder) interpolate() error {
	texts := slices.Collect(maps.Values(f.Environment))
	texts = append(texts, f.Flags["go"], f.Flags["go-old"])
	for _, command := range f.Commands {
		texts = append(texts, command...)
	}
	if !slices.ContainsFunc(texts, func(value string) bool { return strings.Contains(value, "$") }) {
		return nil // a file .env that compose does not need may have any form
	}
	path := filepath.Join(f.Dir, ".env")
	text, _ := plaintext.ReadFile(path) // without this file, there are no variables in it
	file, err := dotenv.UnmarshalWithLookup(text, os.LookupEnv)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	lookup := func(name string) (string, bool) {
		if value, set := os.LookupEnv(name); set {
			return value, true
		}
		value, set := file[name]
		return value, set
	}
	values := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(f.Environment)) {
		if values[name], err = template.SubstituteWithOptions(f.Environment[name], lookup, template.WithoutLogging); err != nil {
			return fmt.Errorf("the variable %s in x-raftlab: %w", name, err)
		}
	}
	f.Environment = values
	inCommand := func(name string) (string, bool) {
		if strings.HasPrefix(name, "RAFTLAB_NODE") || strings.HasPrefix(name, "RAFTLAB_OTHER") { // known only when the command runs
			return "${" + name + "}", true
		}
		if value, set := values[name]; set {
			return value, true
		}
		return lookup(name)
	}
	for _, name := range []string{"go", "go-old"} { // a variable can select the release
		if pkg, set := f.Flags[name]; set {
			if f.Flags[name], err = template.SubstituteWithOptions(pkg, inCommand, template.WithoutLogging); err != nil {
				return fmt.Errorf("the field %s in x-raftlab: %w", name, err)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(f.Commands)) {
		for i, word := range f.Commands[name] {
			if f.Commands[name][i], err = template.SubstituteWithOptions(word, inCommand, template.WithoutLogging); err != nil {
				return fmt.Errorf("the command %s in x-raftlab: %w", name, err)
			}
		}
	}
	return nil
}
