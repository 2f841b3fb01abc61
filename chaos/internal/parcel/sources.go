package parcel

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"raftlab/internal/mask"
)

// Project says where the files of a test are. Paths that do not exist are skipped.
type Project struct {
	Dir       string
	Out       string            // the folder of the runs
	Compose   []string          // the compose files
	Shown     []string          // the client and the Dockerfiles, which a reader gets even if they are committed
	Packages  []string          // the folders of the Go packages in its programs
	Variables map[string]string // of the shell and of .env
}

// Sources is what a clone lacks to repeat a run: the changed files, and the uncommitted ones that the test names. Any other uncommitted
// file may be private.
type Sources struct {
	project Project
	root    string // of the clone; the other paths are relative to it
	commit  string // empty without a repository

	committed, changed, ignored, visited map[string]bool

	files     map[string]file
	deleted   []string
	leftOut   []string
	variables map[string]string // that the compose files name
	secrets   mask.Set          // beside those of the process
}

type file struct {
	text string
	mode fs.FileMode
}

// These limits keep data out.
const (
	fileBytesMax = 1 << 20
	filesMax     = 300
)

// Collect reads the files at once, because a user may begin with the fix while the hunt goes on.
func Collect(p Project) (*Sources, error) {
	s := &Sources{project: p, visited: map[string]bool{}, files: map[string]file{}, variables: map[string]string{}}
	s.root = cmp.Or(cloneOf(p.Dir), resolved(p.Dir))
	s.commit = git(s.root, "rev-parse", "HEAD")
	s.committed = gitPaths(s.root, "ls-tree", "-r", "--name-only", "HEAD")
	s.changed = gitPaths(s.root, "diff", "--name-only", "--no-renames", "HEAD", "--")
	s.ignored = gitPaths(s.root, "ls-files", "--others", "--ignored", "--exclude-standard", "--directory")

	for _, path := range p.Compose {
		if _, inside := s.nameOf(path); !inside {
			return nil, errors.New("the compose file " + path + " is outside of the project's repository")
		}
	}
	for _, path := range slices.Concat(p.Compose, p.Shown) {
		s.addAll(path, true)
	}
	for _, dir := range p.Packages {
		s.addPackage(dir)
	}
	for _, name := range slices.Sorted(maps.Keys(s.changed)) {
		path := filepath.Join(s.root, name)
		if _, err := os.Lstat(path); err != nil {
			s.deleted = append(s.deleted, name)
		} else if filepath.Base(name) != ".env" {
			s.add(path, false)
		}
	}
	return s, nil
}

// nameOf returns the path within the clone. A link cannot lead out of it, or into another repository.
func (s *Sources) nameOf(path string) (name string, inside bool) {
	name, _ = filepath.Rel(s.root, resolved(path))
	isOfGit := slices.Contains(strings.Split(name, "/"), ".git")
	return name, path != "" && filepath.IsLocal(name) && !isOfGit && cmp.Or(cloneOf(path), s.root) == s.root
}

func (s *Sources) isInClone(name string) bool { return s.committed[name] && !s.changed[name] }

// addAll adds a file, or those of a folder that are neither hidden nor ignored. A folder with the whole project names no file.
func (s *Sources) addAll(path string, shown bool) {
	_, inside := s.nameOf(path)
	path = resolved(path)
	if !inside || filepath.IsLocal(relative(path, resolved(s.project.Dir))) {
		return
	}

	_ = filepath.WalkDir(path, func(inner string, entry fs.DirEntry, err error) error { // the function returns no error
		if err != nil {
			return nil
		}
		name, inside := s.nameOf(inner)
		isPrivate := s.ignored[name] || strings.HasPrefix(entry.Name(), ".")
		switch {
		case entry.IsDir() && (!inside || isPrivate && !(shown && inner == path) || inner == resolved(s.project.Out)):
			return fs.SkipDir
		case !entry.IsDir() && (!isPrivate || inner == path):
			s.add(inner, shown)
		}
		return nil
	})
}

func (s *Sources) addPackage(dir string) {
	name, inside := s.nameOf(dir)
	if !inside {
		return
	}

	entries, _ := os.ReadDir(dir) // the go command has just read it
	for _, entry := range entries {
		if filepath.Ext(entry.Name()) == ".go" && !strings.HasSuffix(entry.Name(), "_test.go") {
			s.add(filepath.Join(dir, entry.Name()), false)
		}
	}
	for ; filepath.IsLocal(name); name = filepath.Join(name, "..") {
		for _, module := range []string{"go.mod", "go.sum", "go.work"} {
			s.add(filepath.Join(s.root, name, module), false)
		}
	}
}

func (s *Sources) add(path string, shown bool) {
	name, inside := s.nameOf(path)
	info, err := os.Stat(path)
	if !inside || err != nil || !info.Mode().IsRegular() || s.visited[name] || s.isInClone(name) && !shown {
		return
	}
	s.visited[name] = true

	text, isText := readText(path, info)
	switch {
	case isText && len(s.files) < filesMax && !strings.Contains(text, "PRIVATE KEY-----"):
		s.files[name] = file{text, 0o644 | info.Mode()&0o111}
		s.follow(name, text)
	case !s.isInClone(name):
		s.leftOut = append(s.leftOut, name)
	}
}

func readText(path string, info fs.FileInfo) (text string, isText bool) {
	if info.Size() > fileBytesMax {
		return "", false
	}
	content, err := os.ReadFile(path)
	return string(content), err == nil && !slices.Contains(content, 0)
}

var (
	comment  = regexp.MustCompile(`(?m)(^|\s)(#|//) .*`)
	pathLike = regexp.MustCompile(`[\pL\pN_./-]+`)
	// variable matches ${NAME}, $NAME, and a NAME without a value, which the field `environment` takes from the shell.
	variable = regexp.MustCompile(`(?m)\$\{?(\w+)|(?:- |[\[,] ?)([A-Z]\w+) *(?:[\],]|$)|^ +([A-Z]\w+): *$`)
)

// ofMachine are variables of which each user has their own.
var ofMachine = []string{"HOME", "PWD", "PATH", "USER", "UID", "GID", "HOSTNAME", "TMPDIR", "GOPATH"}

// follow adds the files and the variables that a file names. A word may lack the extension, as in Python's import.
func (s *Sources) follow(name, text string) {
	extension := filepath.Ext(name)
	if slices.Contains([]string{".md", ".sum", ".gitignore", ".dockerignore"}, extension) {
		return
	}
	text = comment.ReplaceAllString(text, "")
	if extension == ".yml" || extension == ".yaml" {
		text += s.addVariables(text)
	}

	words := pathLike.FindAllString(text, -1)
	slices.Sort(words)
	for _, word := range slices.Compact(words) {
		paths := []string{filepath.Join(s.root, filepath.Dir(name), word), filepath.Join(s.project.Dir, word)}
		if filepath.IsAbs(word) {
			paths = []string{word}
		}
		for _, path := range append(paths, paths[0]+extension) {
			info, err := os.Stat(path)
			if err == nil && (!info.IsDir() || strings.Contains(word, "/")) {
				s.addAll(path, false)
			}
		}
	}
}

// addVariables returns their values, which may name further files.
func (s *Sources) addVariables(compose string) (values string) {
	names := []string{"COMPOSE_FILE", "COMPOSE_PROFILES"}
	for _, match := range variable.FindAllStringSubmatch(strings.ReplaceAll(compose, ",", ",,"), -1) { // two names share a comma
		names = append(names, cmp.Or(match[1:]...))
	}

	for _, name := range names {
		value, isSet := s.project.Variables[name]
		if isSet && !slices.Contains(ofMachine, name) {
			s.variables[name] = value
			values += "\n" + value
		}
	}
	return values
}
