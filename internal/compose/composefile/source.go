// Package composefile is the one reader of compose files. Locate decides which files, profiles and variables make a project, and
// Source.Load reads them with compose-go, the loader of `docker compose`:
//
//	source, err := composefile.Locate([]string{dir}, nil, nil)
//	project, err := source.Load(ctx)
//
// The backend for containers passes the same files to the installed compose, so every backend tests the same project.
package composefile

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/consts"
	"github.com/compose-spec/compose-go/v2/types"
)

// DefaultNames are the names under which compose finds a file without the option --file. It prefers the first.
var DefaultNames = cli.DefaultFileNames

// Source is all that determines a project.
type Source struct {
	Files    []string // each overrides those before it
	Profiles []string // that the user has selected; without any, the variable COMPOSE_PROFILES selects them
	Env      []string // NAME=value; these variables have precedence over those of the shell and of .env

	listedIn string // the folder whose variable COMPOSE_FILE has listed the files; its .env counts too
}

// Locate returns the source of a project. `named` has the files of the options --file, or one folder.
//
// A folder means the files that `docker compose up` would use there: those in COMPOSE_FILE, or else the default file and its override
// file. One file with a default name means the same, unless COMPOSE_FILE describes a project without this file.
func Locate(named, profiles, env []string) (Source, error) {
	s := Source{Files: named, Profiles: profiles, Env: env}
	for _, file := range named {
		if _, err := os.Stat(file); err != nil {
			return s, err
		}
	}
	if len(named) != 1 {
		return s, nil
	}

	main := named[0]
	dir := filepath.Dir(main)
	if info, err := os.Stat(main); err == nil && info.IsDir() {
		dir = main
		main = ""
	} else if !slices.Contains(DefaultNames, filepath.Base(main)) {
		return s, nil
	}

	listed := listedFiles(dir, env)
	isMain := func(file string) bool { return sameFile(file, main) }
	if len(listed) > 0 && (main == "" || slices.ContainsFunc(listed, isMain)) {
		s.Files = listed
		s.listedIn = dir
		for _, file := range listed {
			if _, err := os.Stat(file); err != nil {
				return s, fmt.Errorf("%s: %w", consts.ComposeFilePath, err)
			}
		}
		return s, nil
	}

	if main == "" {
		found := Existing(dir, DefaultNames)
		if len(found) == 0 {
			return s, NoFileError{Dir: dir, Others: otherFiles(dir)}
		}
		main = found[0]
	}

	overrides := Existing(dir, cli.DefaultOverrideFileNames) // compose uses only the first: WithDefaultConfigPath in compose-go
	s.Files = append([]string{main}, overrides[:min(1, len(overrides))]...)
	return s, nil
}

// Existing returns the paths of those names that exist in dir.
func Existing(dir string, names []string) (paths []string) {
	for _, name := range names {
		if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
			paths = append(paths, filepath.Join(dir, name))
		}
	}
	return paths
}

// listedFiles returns the files in the variable COMPOSE_FILE. A variable of the shell that names no file of the folder is for another
// project, and does not count.
func listedFiles(dir string, env []string) (files []string) {
	variables, _ := Variables(dir, env) // Load reports a wrong .env
	list := variables[consts.ComposeFilePath]
	if list == "" {
		return nil
	}

	for file := range strings.SplitSeq(list, cmp.Or(variables[consts.ComposePathSeparator], string(os.PathListSeparator))) {
		if !filepath.IsAbs(file) {
			file = filepath.Join(dir, file)
		}
		files = append(files, file)
	}

	inFolder := func(file string) bool {
		_, err := os.Stat(file)
		relative, _ := filepath.Rel(absolute(dir), absolute(file))
		return err == nil && filepath.IsLocal(relative)
	}
	if list == os.Getenv(consts.ComposeFilePath) && !slices.ContainsFunc(files, inFolder) {
		return nil
	}
	return files
}

func absolute(path string) string {
	whole, err := filepath.Abs(path)
	if err != nil { // the working directory is gone, so the path cannot be opened either
		return path
	}
	return whole
}

func sameFile(a, b string) bool {
	first, errA := os.Stat(a)
	second, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(first, second)
}

// Contains reports whether a file is one of the project's files.
func (s Source) Contains(file string) bool {
	return slices.ContainsFunc(s.Files, func(own string) bool { return sameFile(own, file) })
}

// Listed reports whether the variable COMPOSE_FILE has selected the files.
func (s Source) Listed() bool { return s.listedIn != "" }

// Dir returns the folder in which the user would run docker compose.
func (s Source) Dir() string { return cmp.Or(s.listedIn, filepath.Dir(s.Files[0])) }

// Variables returns the variables of a project in dir: those in env, then those of the shell, then those of .env. If .env cannot be read,
// it returns the others, and an error.
func Variables(dir string, env []string) (types.Mapping, error) {
	o := &cli.ProjectOptions{WorkingDir: dir, Environment: types.NewMapping(env)}
	o.Environment.Merge(types.NewMapping(os.Environ()))

	var files []string
	for file := range strings.FieldsFuncSeq(o.Environment["COMPOSE_ENV_FILES"], func(r rune) bool { return r == ',' }) {
		if !filepath.IsAbs(file) {
			file = filepath.Join(dir, file)
		}
		files = append(files, file)
	}

	err := cli.WithEnvFiles(files...)(o)
	if err == nil {
		err = checkSize(o.EnvFiles...)
	}
	if err == nil {
		err = cli.WithDotEnv(o)
	}
	maskVariables(o.Environment)
	return o.Environment, err
}

// variables also reads .env beside the first file, which COMPOSE_FILE may name in another folder.
func (s Source) variables() (types.Mapping, error) {
	variables, err := Variables(s.Dir(), s.Env)
	first := filepath.Dir(s.Files[0])
	if err == nil && !sameFile(first, s.Dir()) {
		return Variables(first, variables.Values())
	}
	return variables, err
}

// Environ returns the variables that the installed compose needs beyond those of the shell, if it gets each file with --file.
func (s Source) Environ() []string {
	env := slices.Clone(s.Env)
	if s.listedIn != "" && !sameFile(s.listedIn, filepath.Dir(s.Files[0])) { // compose would read only .env beside the first file
		variables, _ := Variables(s.listedIn, s.Env) // Load reports a wrong .env
		env = variables.Values()
	}
	if len(s.Profiles) > 0 {
		env = append(env, consts.ComposeProfiles+"="+strings.Join(s.Profiles, ","))
	}
	return env
}
