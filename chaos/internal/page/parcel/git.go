package parcel

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

func gitCommand(dir string, args ...string) *exec.Cmd {
	return exec.Command("git", append([]string{"--no-optional-locks", "-C", dir}, args...)...)
}

// git returns nothing if Git or the repository is missing.
func git(dir string, args ...string) string {
	out, err := gitCommand(dir, args...).Output()
	if err != nil {
		return ""
	}
	return strings.TrimSuffix(string(out), "\n")
}

// gitRefuses reports whether Git runs, but cannot list the files of a repository. Its index may be broken, or it may belong to another
// user (safe.directory in git-config(1)).
func gitRefuses(root string) bool {
	return cloneOf(root) != "" && gitCommand(root, "ls-files").Run() != nil && git(root, "version") != ""
}

// gitPaths returns the paths that a command lists.
func gitPaths(root, command string, args ...string) map[string]bool {
	paths := map[string]bool{}
	for path := range strings.SplitSeq(git(root, append([]string{command, "-z"}, args...)...), "\x00") {
		if path != "" {
			paths[filepath.Clean(path)] = true
		}
	}
	return paths
}

// resolved returns an absolute path without links.
func resolved(path string) string {
	path, _ = filepath.Abs(path) // a run has a working directory
	target, err := filepath.EvalSymlinks(path)
	if err != nil {
		return path
	}
	return target
}

// cloneOf returns the root of the repository that has a path, or nothing.
func cloneOf(path string) string {
	for dir := resolved(path); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, ".git")); err == nil {
			return dir
		}
	}
	return ""
}

// Commits returns the commit of a project as "commit", and those of its sources in other repositories as "commit of ../store".
func Commits(project string, sources ...string) map[string]string {
	commits := map[string]string{}
	for _, dir := range append(sources, project) {
		root := cloneOf(dir)
		label := "commit"
		if root != cloneOf(project) {
			label += " of " + relative(resolved(project), root)
		}
		if root == "" || commits[label] != "" {
			continue
		}

		commit := git(root, "rev-parse", "HEAD")
		if git(root, "diff", "--name-only", "HEAD", "--") != "" {
			commit += " with changes"
		}
		if commit != "" {
			commits[label] = commit
		}
	}
	return commits
}

// relative returns a path such as ./server or ../store. Both arguments are absolute.
func relative(from, to string) string {
	path, _ := filepath.Rel(from, to)
	if path != "." && filepath.IsLocal(path) {
		return "./" + path
	}
	return path
}
