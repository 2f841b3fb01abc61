package projectcopy

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/moby/patternmatcher"
	"github.com/moby/patternmatcher/ignorefile"
)

// This file keeps the results of the lab out of builds. With `COPY . /app`, each run would otherwise test another image.
//
// The legacy builder takes its rules only from .dockerignore in the context (ReadDockerignore in docker/cli), and that file is the user's.
// So each builder gets a mirror of the context.

const ignoreSuffix = ".dockerignore"

// WithoutResults returns a build whose context has no results of the lab. That is `build` itself, or else one with a mirror below `temp`.
func WithoutResults(build *types.BuildConfig, temp string) (*types.BuildConfig, error) {
	c := readContext(build)
	if !c.hasResults {
		return build, nil
	}

	mirrored := *build
	mirrored.Context = filepath.Join(temp, fmt.Sprintf("context-%.6x", sha256.Sum256([]byte(c.dir+"\n"+c.dockerfile))))
	mirrored.Dockerfile = c.dockerfile
	err := os.Mkdir(mirrored.Context, 0o755)
	if errors.Is(err, fs.ErrExist) { // another service has the same build
		return &mirrored, nil
	}

	for i := 0; i < len(c.names) && err == nil; i++ {
		err = mirror(filepath.Join(c.dir, c.names[i]), filepath.Join(mirrored.Context, c.names[i]))
	}
	if err != nil {
		return nil, fmt.Errorf("copy the build context %s without the lab's results: %w; add their directory to .dockerignore", c.dir, err)
	}
	return &mirrored, nil
}

// Received returns the paths of the files and directories that a build receives from its context.
func Received(build *types.BuildConfig) (paths []string) {
	for _, name := range readContext(build).names {
		paths = append(paths, filepath.Join(build.Context, name))
	}
	return paths
}

// buildContext is the directory from which a build copies.
type buildContext struct {
	dir        string
	dockerfile string   // relative if it is in dir
	names      []string // relative, parents first; without the results, and without what the user's rules ignore
	hasResults bool     // that a builder would receive
}

// readContext leaves each error to the builder.
func readContext(build *types.BuildConfig) (c buildContext) {
	dir, err := filepath.EvalSymlinks(build.Context)
	if err != nil || !filepath.IsAbs(dir) { // a URL
		return c
	}
	c.dir = dir
	c.dockerfile = dockerfilePath(build)
	target, err := filepath.EvalSymlinks(c.dockerfile)
	if err == nil && Within(target, dir) && Within(c.dockerfile, build.Context) {
		c.dockerfile, _ = filepath.Rel(build.Context, c.dockerfile)
	}

	legacy := readRules(filepath.Join(dir, ignoreSuffix))
	buildKit := readRules(dockerfilePath(build) + ignoreSuffix)
	if buildKit == nil {
		buildKit = legacy
	}
	alwaysRead := []string{ignoreSuffix, c.dockerfile, c.dockerfile + ignoreSuffix, strings.TrimPrefix(target, dir+"/")}

	_ = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error { // the function returns no error
		name, _ := filepath.Rel(dir, path)
		if err != nil || name == "." {
			return nil
		}
		byLegacy := ignores(legacy, name, entry.IsDir())
		byBuildKit := ignores(buildKit, name, entry.IsDir())
		isAlwaysRead := slices.ContainsFunc(alwaysRead, func(file string) bool { return Within(file, name) })
		isIgnored := byBuildKit && (byLegacy || legacy == nil) && !isAlwaysRead

		switch {
		case !entry.Type().IsRegular() && IsResult(path):
			c.hasResults = c.hasResults || !byLegacy || !byBuildKit
		case !isIgnored:
			c.names = append(c.names, name)
			return nil
		}
		if entry.IsDir() {
			return fs.SkipDir
		}
		return nil
	})
	return c
}

// readRules returns nil if the file is missing or wrong.
func readRules(file string) *patternmatcher.PatternMatcher {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil
	}
	patterns, _ := ignorefile.ReadAll(bytes.NewReader(text))
	rules, _ := patternmatcher.New(patterns)
	return rules
}

// ignores reports whether the rules leave out a file, or all of a directory.
func ignores(rules *patternmatcher.PatternMatcher, name string, isDir bool) bool {
	if rules == nil {
		return false
	}

	mayKeepPart := func(p *patternmatcher.Pattern) bool {
		literal := p.String()[:strings.IndexAny(p.String()+"*", `*?[\`)]
		isPattern := literal != p.String()
		return p.Exclusion() && (strings.HasPrefix(literal, name+"/") || isPattern && strings.HasPrefix(name, literal))
	}
	matches, _ := rules.MatchesOrParentMatches(name) // New has checked the patterns
	return matches && !(isDir && slices.ContainsFunc(rules.Patterns(), mayKeepPart))
}

// runName matches the directories that harness.CreateRunDir makes, and the links to them.
var runName = regexp.MustCompile(`^(\d{8}-\d{6}-.+-\d+(\.\d+)?|latest(-\w+)?)$`)

// IsResult reports whether a path is a directory with only results of the lab, or a run in a directory that may have files of the user too.
func IsResult(path string) bool {
	if runName.MatchString(filepath.Base(path)) {
		return slices.ContainsFunc([]string{"latest/run.json", "latest-hunt"}, func(name string) bool {
			_, err := os.Lstat(filepath.Join(filepath.Dir(path), name))
			return err == nil
		})
	}

	rules, _ := os.ReadFile(filepath.Join(path, ".gitignore")) // see outdir.Make
	if string(rules) != "*\n" && filepath.Base(path) != "runs" {
		return false
	}
	entries, _ := os.ReadDir(path)
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		return e.IsDir() && runName.MatchString(e.Name()) && !strings.HasPrefix(e.Name(), "latest")
	})
}

// mirror makes a directory, a symbolic link or a file like the original. Within one file system, a file is only a hard link.
func mirror(from, to string) error {
	info, err := os.Lstat(from)
	switch {
	case errors.Is(err, fs.ErrNotExist): // such as the temporary file of an editor
		return nil
	case err != nil:
		return err
	case info.IsDir():
		return errors.Join(os.Mkdir(to, 0o700), os.Chmod(to, info.Mode()|0o700))
	case info.Mode().Type() == fs.ModeSymlink:
		target, err := os.Readlink(from)
		return errors.Join(err, os.Symlink(target, to))
	case !info.Mode().IsRegular():
		return nil
	}

	err = os.Link(from, to)
	if err != nil {
		return copyFile(from, to, info)
	}
	return nil
}

func copyFile(from, to string, info fs.FileInfo) error {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer source.Close()
	target, err := os.Create(to)
	if err != nil {
		return err
	}

	_, err = io.Copy(target, source)
	return errors.Join(err, target.Chmod(info.Mode()), target.Close(), os.Chtimes(to, info.ModTime(), info.ModTime()))
}
