package parcel

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"raftlab/internal/compose/projectcopy"
	"raftlab/internal/text/mask"
)

// Project says which files a test has used. Paths that do not exist are skipped.
type Project struct {
	Dir string
	Out string // the folder of the runs

	Compose []string // with Client, a reader gets these even if they are committed
	Client  []string // the files of its source
	Used    []Use
	Private []string // files such as the secrets of Compose, which are only named
	// Opaque says that a command of the user has run on this machine. The lab does not see what it reads.
	Opaque bool

	Idle      []string          // the services that have not run
	Variables map[string]string // of the shell and of .env
}

// Use is a file or a folder that a test has used.
type Use struct {
	Path string
	Only []string // the paths below the folder that count; nil for all
}

// Sources is what a clone lacks to repeat a run. Each used file that differs from the commit is either copied or named.
type Sources struct {
	project   Project
	root      string // of the clone; the other paths are relative to it
	commit    string // empty without a repository
	isRefused bool   // by Git, so that any file may be ignored

	committed, changed, untracked, ignored, visited map[string]bool

	files   map[string]file
	linked  []string // see addLink
	deleted []string
	needed  map[string]string // the files that the receiver must supply, each with the reason
	unseen  []string          // differ from the commit, and an opaque command may have read them

	variables map[string]string // that the compose files name
	withheld  []string          // the variables that the receiver must supply
	secrets   mask.Set          // beside those of the process
	ofDotEnv  mask.Set          // the values of withheld
	inCommit  map[string]bool   // by the secret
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

// role is how a test has used a file.
type role int

const (
	defining role = iota // a compose file or the client
	input
	incidental // a part of a folder with the whole project, as in `COPY . /app`
	private
)

// Collect reads the files at once, because a user may begin with the fix while the hunt goes on.
func Collect(p Project) (*Sources, error) {
	s := &Sources{
		project: p, visited: map[string]bool{}, files: map[string]file{}, needed: map[string]string{},
		variables: map[string]string{}, inCommit: map[string]bool{},
	}
	s.root = cmp.Or(cloneOf(p.Dir), resolved(p.Dir))
	s.commit = git(s.root, "rev-parse", "HEAD")
	s.isRefused = gitRefuses(s.root)
	s.committed = gitPaths(s.root, "ls-tree", "-r", "--name-only", "HEAD")
	s.changed = gitPaths(s.root, "diff", "--name-only", "--no-renames", "HEAD", "--")
	s.untracked = gitPaths(s.root, "ls-files", "--others", "--exclude-standard")
	s.ignored = gitPaths(s.root, "ls-files", "--others", "--cached", "--ignored", "--exclude-standard", "--directory")

	for _, path := range p.Private {
		s.add(path, private)
	}
	for _, path := range p.Compose {
		if _, inside := s.nameOf(path); !inside {
			return nil, errors.New("the compose file " + path + " is outside the project's repository")
		}
		s.addCompose(path, filepath.Dir(p.Compose[0]))
	}
	for _, path := range p.Client {
		s.add(path, defining)
		s.addImports(path)
	}

	for _, r := range []role{input, incidental} { // a file with both roles is an input
		for _, use := range p.Used {
			hasProject := projectcopy.Within(resolved(p.Dir), resolved(use.Path))
			if hasProject == (r == incidental) {
				s.addAll(use, r)
			}
		}
	}
	for _, path := range s.linked {
		s.add(path, incidental)
	}
	s.noteOtherChanges()
	return s, nil
}

// nameOf returns the path within the clone. A link cannot lead out of it, or into another repository.
func (s *Sources) nameOf(path string) (name string, inside bool) {
	name, _ = filepath.Rel(s.root, resolved(path))
	isOfGit := slices.Contains(strings.Split(name, "/"), ".git")
	return name, path != "" && filepath.IsLocal(name) && !isOfGit && cmp.Or(cloneOf(path), s.root) == s.root
}

func (s *Sources) isInClone(name string) bool { return s.committed[name] && !s.changed[name] }

func (s *Sources) isIgnored(name string) bool {
	return filepath.IsLocal(name) && name != "." && (s.ignored[name] || s.isIgnored(filepath.Dir(name)))
}

// addAll adds a file, or those of a folder. A folder of which no file may be copied is named as a whole.
func (s *Sources) addAll(use Use, r role) {
	counts := map[string]bool{".": true}
	for _, path := range use.Only {
		below, _ := filepath.Rel(use.Path, path)
		for ; filepath.IsLocal(below) && !counts[below]; below = filepath.Dir(below) {
			counts[below] = true
		}
	}

	s.noteLink(use.Path)
	top := resolved(use.Path)
	_ = filepath.WalkDir(top, func(path string, entry fs.DirEntry, err error) error { // the function returns no error
		if err != nil {
			return nil
		}
		below, _ := filepath.Rel(top, path)
		isResult := !entry.Type().IsRegular() && projectcopy.IsResult(path)
		isUsed := (use.Only == nil || counts[below]) && entry.Name() != ".git" && !isResult

		if isUsed && entry.IsDir() {
			name, inside := s.nameOf(path)
			if projectcopy.Within(s.root, path) || inside && s.commit != "" && !s.isIgnored(name) {
				return nil
			}
		}
		if isUsed && entry.Type() == fs.ModeSymlink {
			s.addLink(path, top)
		} else if isUsed {
			s.add(path, r)
		}
		if entry.IsDir() {
			return fs.SkipDir
		}
		return nil
	})
}

// addLink adds a symbolic link in a used folder. A container cannot follow it out of that folder, so its target may be unused.
func (s *Sources) addLink(path, folder string) {
	s.noteLink(path)
	if !projectcopy.Within(resolved(path), folder) {
		s.linked = append(s.linked, path)
	}
}

// systemDirs have the files of which each machine has its own.
var systemDirs = []string{"/bin", "/dev", "/etc", "/lib", "/proc", "/run", "/sys", "/usr", "/var/lib", "/var/run"}

// add is the one place that decides whether a used file is copied.
func (s *Sources) add(path string, r role) {
	s.noteLink(path)
	name, inside := s.nameOf(path)
	info, err := os.Stat(path)
	isOfSystem := !inside && projectcopy.Within(resolved(path), systemDirs...)
	if err != nil || isOfSystem || s.visited[name] || s.isInClone(name) && r != defining {
		return
	}
	s.visited[name] = true

	text, isText := readText(path, info)
	isTracked := s.committed[name] || s.changed[name]
	isHidden := strings.Contains("/"+name, "/.") && filepath.Base(name) != ".dockerignore"
	why := ""
	switch {
	case !inside:
		name, _ = filepath.Rel(s.root, cmp.Or(cloneOf(path), resolved(path)))
		why = "outside the repository"
	case s.isRefused:
		why = "Git cannot read the repository, and may ignore it"
	case s.isIgnored(name):
		why = "Git ignores it"
	case s.commit == "" && r != defining:
		why = "without Git, it may be private"
	case r == private || hasPrivateKey(text):
		why = "it may hold a secret"
	case !isTracked && (r == incidental || r == input && isHidden):
		why = "Git does not track it"
	case info.IsDir(): // a link, which noteLink has judged
		return
	case !isText || len(s.files) >= filesMax:
		why = "binary, too large, or one of too many"
	}

	if why == "" {
		s.files[name] = file{text, 0o644 | info.Mode()&0o111}
	} else if !inside || !s.isInClone(name) {
		s.needed[name] = why
	}
}

// noteLink names a symbolic link that a clone lacks.
func (s *Sources) noteLink(path string) {
	_, err := os.Readlink(path)
	if err != nil {
		return
	}

	dir, inside := s.nameOf(filepath.Dir(path))
	name := filepath.Join(dir, filepath.Base(path))
	if inside && !s.isInClone(name) {
		s.needed[name] = "a symbolic link"
	}
}

func readText(path string, info fs.FileInfo) (text string, isText bool) {
	if !info.Mode().IsRegular() || info.Size() > fileBytesMax {
		return "", false
	}
	content, err := os.ReadFile(path)
	return string(content), err == nil && !slices.Contains(content, 0)
}

// noteOtherChanges finds the deleted files, and those that an opaque command may have read.
func (s *Sources) noteOtherChanges() {
	for _, name := range slices.Concat(slices.Sorted(maps.Keys(s.changed)), slices.Sorted(maps.Keys(s.untracked))) {
		path := filepath.Join(s.root, name)
		isNear := s.changed[name] || projectcopy.Within(path, resolved(s.project.Dir)) && !projectcopy.Within(path, resolved(s.project.Out))
		_, missing := os.Lstat(path)
		switch {
		case missing != nil:
			s.deleted = append(s.deleted, name)
		case s.project.Opaque && isNear && !s.visited[name] && s.needed[name] == "":
			s.unseen = append(s.unseen, name)
		}
	}
}
