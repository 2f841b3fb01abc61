package folder

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/template"
	"go.yaml.in/yaml/v3"

	"raftlab/internal/compose/composefile"
	"raftlab/internal/compose/xraftlab"
	"raftlab/internal/text/suggest"
)

// This file refuses a section that is nearly right. Compose ignores each field that begins with x-, so a run would pass without the
// invariants of such a section.

// sectionSearch looks through the files of a project, and through those that they include.
type sectionSearch struct {
	fields    []string // that x-raftlab can have
	variables template.Mapping
	read      []string // absolute paths; files may include each other
}

// checkPlaces returns an error if the files have a section that the lab does not read.
func checkPlaces(files, flags []string) error {
	variables, _ := composefile.Variables(filepath.Dir(files[0]), nil) // the loader reports a wrong .env
	search := &sectionSearch{fields: slices.Concat(xraftlab.OwnNames(), flags), variables: variables.Resolve}
	for _, file := range files {
		search.isNew(file)
	}

	for _, file := range files {
		err := search.check(file, false)
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *sectionSearch) isNew(file string) bool {
	path, _ := filepath.Abs(file) // without a working directory, the file cannot be read either
	if slices.Contains(s.read, path) {
		return false
	}
	s.read = append(s.read, path)
	return true
}

func (s *sectionSearch) check(file string, included bool) error {
	documents, _ := composefile.Documents(file) // the loader reports a file that cannot be read
	used, _ := composefile.Extension([]string{file}, section)

	for _, top := range documents {
		err := s.checkMapping(top, "", func(key, value *yaml.Node) bool {
			return !included && key.Value == section && usedAt(used, value)
		})
		if err != nil && included {
			return fmt.Errorf("%s, %w of a file that is not included", file, err)
		}
		if err != nil {
			return fmt.Errorf("%s, %w", file, err)
		}

		for _, other := range s.includedBy(top, filepath.Dir(file)) {
			if !s.isNew(other) {
				continue
			}
			err := s.check(other, true)
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// usedAt reports whether the lab reads this value as the section. The key << can bring it from an anchor to the top level.
func usedAt(used composefile.Field, value *yaml.Node) bool {
	if value.Kind == yaml.AliasNode {
		value = value.Alias
	}
	return used.Value != nil && used.Value.Line == value.Line
}

// checkMapping searches a mapping and all that it contains. `path` is its place, such as volumes.data, and is empty at the top level.
func (s *sectionSearch) checkMapping(mapping *yaml.Node, path string, isUsed func(key, value *yaml.Node) bool) error {
	for i := 0; mapping.Kind == yaml.MappingNode && i+1 < len(mapping.Content); i += 2 {
		key := mapping.Content[i]
		value := mapping.Content[i+1]

		switch {
		case isUsed(key, value):
		case !s.meansSection(key.Value, value, path == ""):
			err := s.checkMapping(value, strings.TrimPrefix(path+"."+key.Value, "."), isUsed)
			if err != nil {
				return err
			}
		case path != "":
			return fmt.Errorf("line %d: %s has no effect below %s; move it to the top level", key.Line, key.Value, path)
		default:
			return fmt.Errorf("line %d: %s has no effect; the lab reads only x-raftlab at the top level", key.Line, key.Value)
		}
	}
	return nil
}

var noLetter = regexp.MustCompile(`[^a-z]`)

// meansSection reports whether the user has probably meant a field as the section. A service may be called raftlab, and an anchor x-raftlog.
func (s *sectionSearch) meansSection(name string, value *yaml.Node, atTop bool) bool {
	letters := noLetter.ReplaceAllString(strings.ToLower(name), "")
	if value.Kind == yaml.AliasNode {
		value = value.Alias
	}
	if value.Kind != yaml.MappingNode || !atTop && !strings.HasPrefix(letters, "x") {
		return false
	}
	if letters == "xraftlab" {
		return true
	}

	similar := len(letters) >= len("raftlab") && suggest.Words(letters, []string{"xraftlab"}) != nil
	hasField := slices.ContainsFunc(value.Content, func(key *yaml.Node) bool { return slices.Contains(s.fields, key.Value) })
	return similar && hasField && value.Anchor == ""
}

// includedBy returns the files in the field `include`: https://docs.docker.com/reference/compose-file/include/
func (s *sectionSearch) includedBy(top *yaml.Node, dir string) (files []string) {
	var fields struct{ Include []any }
	_ = top.Decode(&fields) // the loader reports a wrong form

	for _, entry := range fields.Include {
		if long, isLong := entry.(map[string]any); isLong {
			entry = long["path"]
		}
		paths, isList := entry.([]any)
		if !isList {
			paths = []any{entry}
		}

		for _, path := range paths {
			file, _ := template.SubstituteWithOptions(fmt.Sprint(path), s.variables, template.WithoutLogging)
			if !filepath.IsAbs(file) {
				file = filepath.Join(dir, file)
			}
			files = append(files, file)
		}
	}
	return files
}
