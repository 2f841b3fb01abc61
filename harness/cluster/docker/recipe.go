package docker

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/buildkit/frontend/dockerfile/parser"
	"github.com/moby/patternmatcher"
	"github.com/moby/patternmatcher/ignorefile"
)

// This file turns raftd's Dockerfile into a build that needs neither a Go image nor BuildKit. The local Go has compiled the binaries, so a
// stage that runs `go build` shrinks to its FROM line, and COPY takes the binaries from the build context. Only the stages on which the
// last one still depends are built.

// recipe is a Dockerfile for the legacy builder, with its build context.
type recipe struct {
	text  string
	files map[string]file // by name
}

func (r recipe) build(ctx context.Context, e *engine, tag string) error {
	return e.build(ctx, tag, r.text, r.sortedFiles()...)
}

func (r recipe) sortedFiles() []file {
	return slices.SortedFunc(maps.Values(r.files), func(a, b file) int { return strings.Compare(a.name, b.name) })
}

// stage is a part of a Dockerfile, from one FROM to the next.
type stage struct {
	name, base   string // as written; the name may be empty
	compiles     bool
	instructions []*parser.Node
}

// recipeWriter is the state of newNodeRecipe.
type recipeWriter struct {
	recipe
	source   fs.FS
	compiled map[string][]byte // what the stages that compile would have written, by base name
	stages   []*stage
	written  map[*stage]string // the new name of each stage in `text`
}

// newNodeRecipe reads the file Dockerfile in `source`, and the files that it copies from there.
func newNodeRecipe(source fs.FS, raftd, agent []byte) (recipe, error) {
	dockerfile, err := fs.ReadFile(source, "Dockerfile")
	if err != nil {
		return recipe{}, err
	}
	parsed, err := parser.Parse(bytes.NewReader(dockerfile))
	if err != nil {
		return recipe{}, fmt.Errorf("the Dockerfile: %w", err)
	}

	w := &recipeWriter{source: source, written: map[*stage]string{}}
	w.compiled = map[string][]byte{"raftd": raftd, "raftlab-agent": agent, "data": nil}
	w.files = map[string]file{}
	w.text = fmt.Sprintf("# escape=%c\n", parsed.EscapeToken)
	for _, instruction := range parsed.AST.Children {
		w.read(instruction)
	}

	if len(w.stages) > 0 {
		_, err = w.write(len(w.stages) - 1)
	}
	if err == nil && w.files["out/raftd"].name == "" {
		err = errors.New("the last stage of the Dockerfile must copy a file named raftd from a stage that runs `go build`")
	}
	return w.recipe, err
}

// read adds an instruction to its stage.
func (w *recipeWriter) read(instruction *parser.Node) {
	switch words := wordsOf(instruction); {
	case strings.EqualFold(instruction.Value, "from") && len(words) > 0:
		next := &stage{base: words[0]}
		if len(words) == 3 { // BASE AS NAME
			next.name = words[2]
		}
		w.stages = append(w.stages, next)
	case len(w.stages) == 0: // an ARG for the FROM lines
		w.text += instruction.Original + "\n"
	default:
		last := w.stages[len(w.stages)-1]
		last.instructions = append(last.instructions, instruction)

		script := strings.Join(words, " ")
		for _, heredoc := range instruction.Heredocs {
			script += heredoc.Content
		}
		last.compiles = last.compiles || strings.EqualFold(instruction.Value, "run") && strings.Contains(script, "go build")
	}
}

func wordsOf(instruction *parser.Node) (words []string) {
	for word := instruction.Next; word != nil; word = word.Next {
		words = append(words, word.Value)
	}
	return words
}

// find returns the index of the stage before `limit` that has this name or number, or -1 for the name of an image.
func (w *recipeWriter) find(name string, limit int) int {
	for i, s := range w.stages[:limit] {
		if name == strconv.Itoa(i) || name != "" && strings.EqualFold(name, s.name) {
			return i
		}
	}
	return -1
}

// resolve writes the stage to which a name refers, and returns its new name. The name of an image stays.
func (w *recipeWriter) resolve(name string, limit int) (string, error) {
	index := w.find(name, limit)
	if index < 0 {
		return name, nil
	}
	return w.write(index)
}

// write adds a stage to the recipe, after those that it needs, and returns its new name.
func (w *recipeWriter) write(index int) (string, error) {
	s := w.stages[index]
	if w.written[s] != "" {
		return w.written[s], nil
	}
	w.written[s] = fmt.Sprintf("stage%d", index)

	base, err := w.resolve(s.base, index)
	if err != nil {
		return "", err
	}
	text := fmt.Sprintf("FROM %s AS %s\n", base, w.written[s])
	if s.compiles {
		w.text += text
		return w.written[s], nil
	}

	for _, instruction := range s.instructions {
		line := instruction.Original
		if len(instruction.Heredocs) > 0 {
			err = errors.New("the lab builds without BuildKit, so only a stage that runs `go build` can have a here-document")
		} else if strings.EqualFold(instruction.Value, "copy") {
			line, err = w.copyLine(instruction, index)
		}
		if err != nil {
			return "", fmt.Errorf("line %d of the Dockerfile: %w", instruction.StartLine, err)
		}
		text += line + "\n"
	}
	w.text += text
	return w.written[s], nil
}

// copyLine returns a COPY instruction without the flags of BuildKit, and adds its files to the build context.
func (w *recipeWriter) copyLine(instruction *parser.Node, index int) (_ string, err error) {
	line := []string{"COPY"}
	from := ""
	mode := int64(0o755) // also for a symbolic --chmod, such as +x
	for _, flag := range instruction.Flags {
		switch name, value, _ := strings.Cut(flag, "="); name {
		case "--from":
			from = value
		case "--chmod":
			if octal, err := strconv.ParseInt(value, 8, 64); err == nil {
				mode = octal
			}
		case "--link": // changes only the layers
		default:
			line = append(line, flag)
		}
	}

	words := wordsOf(instruction)
	sources := words[:max(0, len(words)-1)]
	origin := w.find(from, index)
	switch {
	case from == "":
		err = w.addSources(sources, mode)
	case origin >= 0 && w.stages[origin].compiles && slices.ContainsFunc(sources, w.isCompiled):
		w.addCompiled(sources, mode)
	default:
		from, err = w.resolve(from, index)
		line = append(line, "--from="+from)
	}

	list, _ := json.Marshal(words) // strings always have an encoding
	return strings.Join(append(line, string(list)), " "), err
}

func (w *recipeWriter) isCompiled(source string) bool {
	_, isKnown := w.compiled[path.Base(source)]
	return isKnown || strings.HasPrefix(path.Join("/", source)+"/", "/out/")
}

// addCompiled puts what `go build` would have written into the directory `out` of the build context, and points the sources there.
func (w *recipeWriter) addCompiled(sources []string, mode int64) {
	for i, source := range sources {
		pattern := path.Base(source)
		if pattern == "out" {
			pattern = "*"
		} else {
			sources[i] = "out/" + pattern
		}

		for name, content := range w.compiled {
			if matches, _ := path.Match(pattern, name); matches {
				w.add("out/"+name, content == nil, mode, content)
			}
		}
	}
}

// addSources puts files and directories of the source tree into the build context, unless .dockerignore excludes them.
func (w *recipeWriter) addSources(patterns []string, mode int64) error {
	list, _ := fs.ReadFile(w.source, ".dockerignore") // it is optional
	excluded, err := ignorefile.ReadAll(bytes.NewReader(list))
	if err != nil {
		return err
	}

	add := func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		isExcluded, err := patternmatcher.MatchesOrParentMatches(name, excluded)
		if isExcluded || err != nil {
			return err
		}

		var content []byte
		if !entry.IsDir() {
			content, err = fs.ReadFile(w.source, name)
		}
		w.add(name, entry.IsDir(), mode, content)
		return err
	}

	for _, pattern := range patterns {
		matches, _ := fs.Glob(w.source, path.Join(".", pattern)) // the builder reports a pattern that matches nothing
		for _, match := range matches {
			err = errors.Join(err, fs.WalkDir(w.source, match, add))
		}
	}
	return err
}

func (w *recipeWriter) add(name string, isDirectory bool, mode int64, content []byte) {
	if isDirectory {
		name += "/"
	}
	w.files[name] = file{name, mode, content}
}
