package dockerfile

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/buildkit/frontend/dockerfile/instructions"
	"github.com/moby/patternmatcher"
	"github.com/moby/patternmatcher/ignorefile"
)

// buildContext is the directory from which COPY reads.
type buildContext struct {
	dir     string
	ignored *patternmatcher.PatternMatcher
	taken   []string // the files that `read` has returned
}

func openContext(dir string) (*buildContext, error) {
	text, err := os.ReadFile(filepath.Join(dir, ".dockerignore"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	patterns, err := ignorefile.ReadAll(bytes.NewReader(text))
	if err != nil {
		return nil, fmt.Errorf(".dockerignore: %w", err)
	}
	ignored, err := patternmatcher.New(patterns)
	if err != nil {
		return nil, fmt.Errorf(".dockerignore: %w", err)
	}
	return &buildContext{dir: filepath.Clean(dir), ignored: ignored}, nil
}

// glob returns the files of this machine that a source of COPY names.
func (c *buildContext) glob(source string) []string {
	found, _ := fs.Glob(os.DirFS(c.dir), path.Join(".", path.Clean("/"+source))) // an invalid pattern matches nothing
	for i, name := range found {
		found[i] = filepath.Join(c.dir, name)
	}
	return found
}

func (c *buildContext) ignores(file string) bool {
	relative, _ := filepath.Rel(c.dir, file)
	ignored, _ := c.ignored.MatchesOrParentMatches(relative) // New has checked the patterns
	return ignored
}

// copied is a file or directory of the context, or a here-document, at its place in the image.
type copied struct {
	target, origin string
	content        []byte // if there is no origin
}

// usualDirs exist in nearly every base image, so a file that is copied to one of them goes into it.
var usualDirs = []string{"/", "/etc", "/opt", "/root", "/srv", "/tmp", "/bin", "/usr/bin", "/usr/local/bin"}

func (i *Image) copy(c instructions.SourcesAndDest, find func(source string) []string) {
	dest := i.Path(c.DestPath)
	place := func(name string) string {
		if strings.HasSuffix(c.DestPath, "/") || dest == i.WorkDir || slices.Contains(usualDirs, dest) {
			return path.Join(dest, path.Base(name))
		}
		return dest
	}

	for _, source := range c.SourcePaths {
		for _, origin := range find(source) {
			if info, err := os.Stat(origin); err == nil && info.IsDir() { // COPY copies the content of a directory
				i.copies = append(i.copies, copied{target: dest, origin: origin})
			} else {
				i.copies = append(i.copies, copied{target: place(origin), origin: origin})
			}
		}
	}

	for _, document := range c.SourceContents {
		if !document.Expand || !strings.Contains(document.Data, "$") {
			i.copies = append(i.copies, copied{target: place(document.Path), content: []byte(document.Data)})
		}
	}
}

// copyFrom copies what an earlier stage has taken from the context.
func (i *Image) copyFrom(stage *Image, c instructions.SourcesAndDest) {
	i.copy(c, stage.glob)
	for _, source := range c.SourcePaths {
		for _, inner := range stage.copies {
			below, inside := strings.CutPrefix(inner.target, strings.TrimSuffix(path.Clean("/"+source), "/")+"/")
			if inside {
				inner.target = path.Join(i.Path(c.DestPath), below)
				i.copies = append(i.copies, inner)
			}
		}
	}
}

// glob is origins for a source of COPY, whose last element may be a pattern.
func (i *Image) glob(source string) (found []string) {
	source = path.Clean("/" + source)
	if !strings.ContainsAny(path.Base(source), "*?[") {
		return i.origins(source)
	}
	for _, dir := range i.origins(path.Dir(source)) {
		names, _ := fs.Glob(os.DirFS(dir), path.Base(source)) // an invalid pattern matches nothing
		for _, name := range names {
			found = append(found, filepath.Join(dir, name))
		}
	}
	for _, c := range i.copies {
		match, _ := path.Match(source, c.target)
		if match && c.origin != "" {
			found = append(found, c.origin)
		}
	}
	return found
}

// origins returns the file or directory of the context that is at a path of the image, or nothing.
func (i *Image) origins(name string) []string {
	for _, c := range slices.Backward(i.copies) {
		below, err := filepath.Rel(c.target, path.Clean("/"+name))
		if err != nil || !filepath.IsLocal(below) || c.origin == "" {
			continue
		}
		if _, err := os.Stat(filepath.Join(c.origin, below)); err == nil {
			return []string{filepath.Join(c.origin, below)}
		}
	}
	return nil
}

// Settings and certificates are small and few. More is source code or data, which would make each start of a process slow.
const (
	fileBytesMax = 1 << 20
	dirFilesMax  = 100
)

// Files returns the small files that COPY and ADD take from the context, by their paths in the image. Of a copy of the whole context, it
// returns only the files and directories in `named`. `partial` has the target of each copy of which it leaves out more than source code.
func (i *Image) Files(named []string) (files map[string][]byte, partial []string) {
	files = map[string][]byte{}
	for _, c := range i.copies {
		if c.origin == "" {
			files[c.target] = c.content
			continue
		}
		complete := i.context.read(c, files)
		if !complete {
			partial = append(partial, c.target)
		}
	}

	for _, name := range named {
		for _, origin := range i.origins(name) {
			i.context.read(copied{target: name, origin: origin}, files) // the copy that contains it is in `partial` if need be
		}
	}
	return files, slices.Compact(slices.Sorted(slices.Values(partial)))
}

// Taken returns the files of this machine whose contents Files has returned.
func (i *Image) Taken() []string {
	if i.context == nil {
		return nil
	}
	return i.context.taken
}

func (c *buildContext) read(from copied, files map[string][]byte) (complete bool) {
	if from.origin == c.dir {
		return false
	}

	var found []string
	complete = true
	_ = filepath.WalkDir(from.origin, func(file string, _ fs.DirEntry, _ error) error { // a build would lack such a file too
		info, err := os.Stat(file)
		switch {
		case err != nil || !info.Mode().IsRegular() || filepath.Ext(file) == ".go" || c.ignores(file):
		case info.Size() > fileBytesMax:
			complete = false
		case len(found) == dirFilesMax:
			found = nil
			complete = false
			return fs.SkipAll
		default:
			found = append(found, file)
		}
		return nil
	})

	for _, file := range found {
		below, _ := filepath.Rel(from.origin, file)
		content, err := os.ReadFile(file)
		if err != nil {
			complete = false
			continue
		}
		files[path.Join(from.target, filepath.ToSlash(below))] = content
		c.taken = append(c.taken, file)
	}
	return complete
}
