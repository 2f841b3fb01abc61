package parcel

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/template"
	"github.com/compose-spec/compose-go/v2/types"
	"go.yaml.in/yaml/v3"
)

// This file finds what a loaded project no longer shows: the files of `include` and `extends`, and the variables. The fields are those of
// https://docs.docker.com/reference/compose-file/.

type object = map[string]any

// addCompose adds a compose file whose paths are relative to dir.
func (s *Sources) addCompose(path, dir string) {
	name, _ := s.nameOf(path)
	text, err := os.ReadFile(path)
	if err != nil || s.visited[name] {
		return
	}
	s.add(path, defining)

	var content object
	_ = yaml.Unmarshal(text, &content) // the loader has accepted it
	services, _ := content["services"].(object)
	located := func(written string) string {
		other, _ := template.SubstituteWithOptions(written, types.Mapping(s.project.Variables).Resolve, template.WithoutLogging)
		if filepath.IsAbs(other) {
			return other
		}
		return filepath.Join(dir, other)
	}

	for _, other := range slices.Concat(at(content, "include"), at(content, "include", "path"), at(services, "*", "extends", "file")) {
		s.addCompose(located(other), filepath.Dir(located(other)))
	}
	for _, other := range at(content, "include", "env_file") {
		s.add(located(other), input)
	}

	// Compose also refuses a project that lacks a required variable of an idle service.
	all := template.ExtractVariables(content, nil)
	extended := slices.Concat(at(services, "*", "extends"), at(services, "*", "extends", "service"))
	for _, idle := range s.project.Idle {
		if !slices.Contains(extended, idle) {
			delete(services, idle)
		}
	}

	// The parser has copied each anchor to the places that use it.
	maps.DeleteFunc(content, func(key string, _ any) bool { return strings.HasPrefix(key, "x-") && key != "x-raftlab" })
	used := template.ExtractVariables(content, nil)
	for name, variable := range all {
		_, isUsed := used[name]
		if isUsed || variable.Required {
			s.addVariable(name, !isUsed)
		}
	}

	passedOn := slices.Concat(at(services, "*", "environment"), at(services, "*", "build", "args"), at(content, "configs", "*", "environment"))
	for _, name := range append(passedOn, "COMPOSE_FILE", "COMPOSE_PROFILES") {
		s.addVariable(name, false)
	}
	for _, name := range at(content, "secrets", "*", "environment") {
		s.addVariable(name, true)
	}
}

// at returns the strings, and the keys without a value, at a path of keys. A list stands for its elements, and * for each key.
func at(value any, path ...string) (found []string) {
	switch value := value.(type) {
	case string:
		if len(path) == 0 {
			return []string{value}
		}
	case []any:
		for _, element := range value {
			found = append(found, at(element, path...)...)
		}
	case object:
		for key, inner := range value {
			if len(path) == 0 && inner == nil {
				found = append(found, key)
			} else if len(path) > 0 && (path[0] == key || path[0] == "*") {
				found = append(found, at(inner, path[1:]...)...)
			}
		}
	}
	return found
}

// ofMachine are variables of which each user has their own.
var ofMachine = []string{"HOME", "PWD", "PATH", "USER", "UID", "GID", "HOSTNAME", "TMPDIR", "GOPATH"}

// addVariable keeps a value of the shell for the script. One of .env is kept only if Git tracks that file.
func (s *Sources) addVariable(name string, isPrivate bool) {
	value, isSet := s.project.Variables[name]
	if !isSet || slices.Contains(ofMachine, name) || slices.Contains(s.withheld, name) {
		return
	}

	_, isOfShell := os.LookupEnv(name)
	dotEnv, _ := s.nameOf(filepath.Join(s.project.Dir, ".env"))
	isOfDotEnv := !isOfShell && os.Getenv("COMPOSE_ENV_FILES") == ""
	isTracked := isOfDotEnv && s.changed[dotEnv] && !s.isIgnored(dotEnv)
	switch {
	case isOfDotEnv && s.isInClone(dotEnv):
	case !isPrivate && !hasPrivateKey(value) && (isOfShell || isTracked):
		s.variables[name] = value
	default:
		delete(s.variables, name)
		s.withheld = append(s.withheld, name)
		s.ofDotEnv.Add(value)
	}
}
